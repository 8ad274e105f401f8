import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { QUEUE_ARGUMENTS } from '../../src/server/broker/core/queue/queue-arguments.ts'

it('every queue argument is listed in docs/reference/compatibility.md', () => {
  const page = readFileSync('docs/reference/compatibility.md', 'utf8')
  const missing = QUEUE_ARGUMENTS.filter(({ name }) => !page.includes(`\`${name}\``))
  expect(missing.map(({ name }) => name)).toEqual([])
})
