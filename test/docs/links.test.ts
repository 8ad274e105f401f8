import { existsSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { linkedFiles, pages } from './markdown.ts'

it.each(pages())('%s links only to files that exist', (page) => {
  expect(linkedFiles(page).filter((target) => !existsSync(target))).toEqual([])
})

it('every page of the manual is reachable from its index', () => {
  const manual = pages().filter((page) => page.startsWith('docs/'))
  const reached = new Set(['docs/README.md'])
  for (const page of reached)
    for (const target of linkedFiles(page)) if (manual.includes(target)) reached.add(target)
  expect(manual.filter((page) => !reached.has(page))).toEqual([])
})

it('ARCHITECTURE.md names only paths that exist', () => {
  const paths = readFileSync('ARCHITECTURE.md', 'utf8').match(/(?<=`)(src|test|docs|scripts)\/[^`]+/g)!
  expect(paths.filter((path) => !existsSync(path))).toEqual([])
})
