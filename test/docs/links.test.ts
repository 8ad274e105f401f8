import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { anchorsOf, linkedFiles, links, pages } from './markdown.ts'

it.each(pages())('%s links only to files that exist', (page) => {
  expect(linkedFiles(page).filter((target) => !existsSync(target))).toEqual([])
})

const anchors = new Map(pages().map((page) => [page, anchorsOf(readFileSync(page, 'utf8'))]))

it.each(pages())('%s links only to anchors that exist', (page) => {
  const missing = links(page).filter(({ file, anchor }) => anchor && !anchors.get(file)?.has(anchor))
  expect(missing).toEqual([])
})

it('derives anchors from headings as GitHub does', () => {
  const markdown = [
    '# XA: two-phase commit',
    '## `fenbu mq` and [max_bytes](limits.md)',
    '## CP 数据集（默认）',
    '## Limits',
    '```sh',
    '# a comment',
    '```',
    '### Limits',
    '| <a id="property-ttl"></a> `ttl` |',
  ].join('\n')
  expect([...anchorsOf(markdown)]).toEqual([
    'xa-two-phase-commit',
    'fenbu-mq-and-max_bytes',
    'cp-数据集默认',
    'limits',
    'limits-1',
    'property-ttl',
  ])
})

it('every page of the manual is reachable from its index', () => {
  const manual = pages().filter((page) => page.startsWith('docs/'))
  const reached = new Set(['docs/README.md'])
  for (const page of reached)
    for (const target of linkedFiles(page)) if (manual.includes(target)) reached.add(target)
  expect(manual.filter((page) => !reached.has(page))).toEqual([])
})

/** A path in backticks, unless it is a pattern. */
const PATH = /(?<=`)(src|sim|test|docs|scripts|bench|examples|web)\/[^`\s*]*(?=`)/g
const IN_THE_READERS_PROJECT = ['src/main.ts']

it("the pages name only paths that exist, from the repository's root or from their own folder", () => {
  const missing = pages().flatMap((page) =>
    (readFileSync(page, 'utf8').match(PATH) ?? [])
      .filter((path) => !IN_THE_READERS_PROJECT.includes(path))
      .filter((path) => !existsSync(path) && !existsSync(join(dirname(page), path)))
      .map((path) => `${page}: ${path}`),
  )
  expect(missing).toEqual([])
})
