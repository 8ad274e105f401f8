// Finds the damage that a careless edit leaves in a page, and that still renders without an error.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { GENERATED } from '../../scripts/docs/markdown.js'
import { pages } from './markdown.ts'

const HEADING = /^#+ /
const ITEM = /^(-|\d+\.) /
/** Names that keep their small letter at the start of an English sentence. */
const LOWER_CASE_NAME = /^(fenbu|etcd|npm|express|gRPC|grpc-js|typeorm-transactional)\b/

/** Each kind of damage, and whether a line has it, given the line before. */
const DAMAGE = {
  'no blank line after a heading': (_, previous) => HEADING.test(previous),
  'text runs into a table': (line, previous) => previous.startsWith('|') && !/^(\||<!--)/.test(line),
  'text runs into a list': (line, previous) =>
    (ITEM.test(previous) || previous.startsWith(' ')) && !ITEM.test(line) && !line.startsWith(' '),
  'begins in the middle of a sentence': (line, previous) =>
    /^$|\.$/.test(previous) && /^[a-z]\P{Script=Han}*$/u.test(line) && !LOWER_CASE_NAME.test(line),
  'repeats the line before': (line, previous) => line === previous,
}

function damageOf(markdown) {
  const withoutCode = markdown.replace(/^ *```[\s\S]*?^ *```$/gm, (block) => block.replace(/.+/g, ''))
  const lines = withoutCode.split('\n')
  return lines.flatMap((line, at) =>
    Object.entries(DAMAGE)
      .filter(([, isIn]) => line !== '' && isIn(line, lines[at - 1] ?? ''))
      .map(([kind]) => `${at + 1}: ${kind}`),
  )
}

it.each([
  ['no blank line after a heading', '## Streams\nA method can stream.'],
  ['text runs into a table', '| route | response |\nEach route answers.'],
  ['text runs into a list', '- Set a host.\nThe reference has more.'],
  ['begins in the middle of a sentence', 'The error is logged.\ndriver, is logged.'],
  ['repeats the line before', 'The error is logged.\nThe error is logged.'],
])('detects the damage "%s", except in code', (kind, markdown) => {
  expect(damageOf(markdown)).toEqual([`2: ${kind}`])
  expect(damageOf(`\`\`\`text\n${markdown}\n\`\`\``)).toEqual([])
})

it('no written page has damaged headings, tables, lists or paragraphs', () => {
  const found = pages().flatMap((page) => {
    const text = readFileSync(page, 'utf8')
    return text.startsWith(GENERATED) ? [] : damageOf(text).map((damage) => `${page}:${damage}`)
  })
  expect(found).toEqual([])
})
