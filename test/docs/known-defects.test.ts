// Each known defect begins with its effect and has a workaround, in both languages.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

/** Each effect, and its Chinese name. */
const EFFECTS = { 'wrong result': '结果错误', access: '越权访问', stall: '阻塞', slowdown: '性能下降' }

function entriesOf(page, effectLine, workaroundLine) {
  const sections = readFileSync(page, 'utf8').split(/^(?=#+ )/m)
  return sections
    .filter((section) => section.startsWith('### '))
    .map((section) => {
      const [title, firstParagraph] = section.split('\n\n')
      return {
        title,
        effect: effectLine.exec(firstParagraph)?.[1],
        hasWorkaround: workaroundLine.test(section),
      }
    })
}

const english = entriesOf(
  'docs/reference/known-defects.md',
  /^\*\*Effect:\*\* (.+)$/,
  /^\*\*Workaround:\*\* \S/m,
)
const chinese = entriesOf(
  'docs/zh-CN/reference/known-defects.md',
  /^\*\*影响\*\*：(.+)$/,
  /^\*\*规避方法\*\*：\S/m,
)

it('each known defect names one of the four effects', () => {
  expect(english).not.toEqual([])
  expect(english.filter(({ effect }) => !Object.hasOwn(EFFECTS, effect))).toEqual([])
})

it('each known defect has the same effect in Chinese', () => {
  expect(chinese).toHaveLength(english.length)
  expect(chinese.filter(({ effect }, index) => effect !== EFFECTS[english[index].effect])).toEqual([])
})

it('each known defect has a workaround in both languages', () => {
  expect([...english, ...chinese].filter(({ hasWorkaround }) => !hasWorkaround)).toEqual([])
})
