// Each known defect begins with its effect and has a workaround, in both languages. The first page stays short.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { anchorsOf } from './markdown.ts'

/** Each effect, and its Chinese name. */
const EFFECTS = { 'wrong result': '结果错误', access: '越权访问', stall: '阻塞', slowdown: '性能下降' }

const LANGUAGES = [
  {
    directory: 'docs/reference',
    commonHeading: 'Common defects',
    productionHeading: 'For production',
    effectLine: /^\*\*Effect:\*\* (.+)$/,
    workaroundLine: /^\*\*Workaround:\*\* \S/m,
    guideLine: /^\*\*Guide:\*\* \[.*\]\((.*)#/m,
  },
  {
    directory: 'docs/zh-CN/reference',
    commonHeading: '常见缺陷',
    productionHeading: '生产环境配置',
    effectLine: /^\*\*影响\*\*：(.+)$/,
    workaroundLine: /^\*\*规避方法\*\*：\S/m,
    guideLine: /^\*\*指南\*\*：\[.*\]\((.*)#/m,
  },
]

const read = (page) => readFileSync(page, 'utf8')
const anchorOf = (title) => [...anchorsOf(`# ${title}`)][0]

/** The `##` sections of a page. */
function sectionsOf(page) {
  const [, ...sections] = read(page).split(/^## /m)
  return sections.map((text) => ({ heading: text.split('\n')[0], text }))
}

function entriesOf(name, { directory, effectLine, workaroundLine, guideLine }) {
  return sectionsOf(`${directory}/${name}.md`).flatMap(({ heading, text }) => {
    const [, ...entries] = text.split(/^### /m)
    return entries.map((entry) => {
      const [title, firstParagraph] = entry.split('\n\n')
      return {
        heading,
        title,
        effect: effectLine.exec(firstParagraph)?.[1],
        hasWorkaround: workaroundLine.test(entry),
        guide: guideLine.exec(entry)?.[1],
      }
    })
  })
}

const [english, chinese] = LANGUAGES.map((language) => [
  ...entriesOf('known-defects', language),
  ...entriesOf('less-common-defects', language),
])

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

it('the page has at most 1,400 words, which take about five minutes to read', () => {
  const text = read('docs/reference/known-defects.md').replace(/<a id=.*?<\/a>|\]\([^)]*\)/g, '')
  expect(text.split(/\s+/).filter((word) => /\w/.test(word)).length).toBeLessThanOrEqual(1_400)
})

describe.each(LANGUAGES)('$directory/known-defects.md', (language) => {
  const { directory, commonHeading, productionHeading } = language
  const [first, ...modules] = sectionsOf(`${directory}/known-defects.md`)
  const common = entriesOf('known-defects', language)

  it('begins with at most ten common defects', () => {
    expect(first.heading).toBe(commonHeading)
    expect(new Set(common.map(({ heading }) => heading))).toEqual(new Set([commonHeading]))
    expect(common.length).toBeLessThanOrEqual(10)
  })

  it.each(common)('has "$title" in the production list of its guide', ({ title, guide }) => {
    const production = sectionsOf(join(directory, guide)).find(({ heading }) => heading === productionHeading)
    expect(production.text).toContain(`known-defects.md#${anchorOf(title)})`)
  })

  it('lists each less common defect under its module, with its effect', () => {
    const item = /^- <a id="(.*?)"><\/a>\[(.*)\]\(less-common-defects\.md#\1\) ?[(（](.*)[)）]$/gm
    const listed = modules.flatMap(({ heading, text }) =>
      [...text.matchAll(item)].map(([, anchor, title, effect]) => ({ heading, title, anchor, effect })),
    )
    const described = entriesOf('less-common-defects', language).map(({ heading, title, effect }) => ({
      heading,
      title,
      anchor: anchorOf(title),
      effect,
    }))
    expect(listed).toEqual(described)
  })
})
