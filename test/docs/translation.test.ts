import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { codeBlocks, linkedFiles, pages, withoutComments } from './markdown.ts'

const englishOf = (page: string) => page.replace('docs/zh-CN/', 'docs/').replace('.zh-CN.md', '.md')
const twins = pages()
  .filter((page) => page.includes('zh-CN'))
  .map((page) => [englishOf(page), page] as const)

const outline = (page: string) =>
  [...readFileSync(page, 'utf8').matchAll(/^(#+) /gm)].map(([, marks]) => marks)
/** The labels of a diagram are translated, so only its kind and its number of lines are compared. */
const shapeOf = (diagram: string) => `${diagram.split('\n')[0]}, ${diagram.split('\n').length} lines`
const code = (page: string) =>
  codeBlocks(page).map(({ language, code }) =>
    language === 'mermaid' ? shapeOf(code) : withoutComments(code),
  )
const tableRows = (page: string) => readFileSync(page, 'utf8').match(/^\|.*\|$/gm)?.length ?? 0

describe.each(twins)('%s and %s', (english, chinese) => {
  it('link to each other', () => {
    expect(linkedFiles(english)).toContain(chinese)
    expect(linkedFiles(chinese)).toContain(english)
  })

  it('have the same outline', () => {
    expect(outline(chinese)).toEqual(outline(english))
  })

  it('show the same code, apart from comments', () => {
    expect(code(chinese)).toEqual(code(english))
  })

  it('have the same number of table rows', () => {
    expect(tableRows(chinese)).toBe(tableRows(english))
  })
})
