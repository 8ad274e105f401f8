import { expect, it } from 'vitest'
import { codeBlocks, pages } from './markdown.ts'

/** The site shows at least this many columns of code in a window of 1,280 pixels or more. */
const COLUMNS = 80

/** The site wraps commands and output, and draws diagrams. */
const NOT_PROGRAMS = ['', 'text', 'sh', 'bash', 'mermaid']

/** Chinese characters and their punctuation, which take two columns each. */
const FULL_WIDTH = /[\p{Script=Han}\u3000-\u303f\uff01-\uff60]/gu

const columnsOf = (line) => line.replace(FULL_WIDTH, '..').length

it('counts two columns for a Chinese character', () => {
  expect(columnsOf('// 加锁，重试。')).toBe(15)
})

it(`no program in the documentation is wider than ${COLUMNS} columns`, () => {
  const tooWide = pages()
    .flatMap((page) => codeBlocks(page))
    .filter(({ language }) => !NOT_PROGRAMS.includes(language))
    .flatMap(({ page, line, code }) =>
      code.split('\n').flatMap((text, at) => (columnsOf(text) > COLUMNS ? `${page}:${line + 1 + at}` : [])),
    )
  expect(tooWide).toEqual([])
})
