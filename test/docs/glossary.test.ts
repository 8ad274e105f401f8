import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

it('the glossary lists each term once, in alphabetical order', () => {
  const rows = [
    ...readFileSync('docs/reference/glossary.md', 'utf8').matchAll(/^\| (.+?) \| (.+?) \| (.+?) \|$/gm),
  ]
  const words = rows.slice(1).map(([, word = '']) => word.toLowerCase().replaceAll('-', ' '))
  expect(words.length).toBeGreaterThan(40)
  expect(words).toEqual([...new Set(words)].sort())
})
