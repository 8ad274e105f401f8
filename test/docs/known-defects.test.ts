// Each known defect stands once, begins with its effect and has a workaround, in both languages.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

/** Each effect, and its Chinese name. */
const EFFECTS = { 'wrong result': '结果错误', stall: '阻塞', slowdown: '性能下降' }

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

function entriesOf(page, effectLine, workaroundLine) {
  const [, ...entries] = readFileSync(page, 'utf8').split(/^### /m)
  return entries.map((entry) => {
    const [title, firstParagraph] = entry.split('\n\n')
    return { title, effect: effectLine.exec(firstParagraph)?.[1], hasWorkaround: workaroundLine.test(entry) }
  })
}

it('each known defect names one of the three effects', () => {
  expect(english).not.toEqual([])
  expect(english.filter(({ effect }) => !Object.hasOwn(EFFECTS, effect))).toEqual([])
})

it('each known defect has the same effect in Chinese', () => {
  expect(chinese.map(({ effect }) => effect)).toEqual(english.map(({ effect }) => EFFECTS[effect]))
})

it('each known defect has a workaround in both languages', () => {
  expect([...english, ...chinese].filter(({ hasWorkaround }) => !hasWorkaround)).toEqual([])
})

it('no known defect is listed twice', () => {
  const titles = [...english, ...chinese].map(({ title }) => title)
  expect(titles).toEqual([...new Set(titles)])
})
