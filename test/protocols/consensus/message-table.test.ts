import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { MULTI_PAXOS_MESSAGES } from '../../../src/protocols/consensus/multi-paxos/index.ts'
import { RAFT_MESSAGES } from '../../../src/protocols/consensus/raft/index.ts'
import { ZAB_MESSAGES } from '../../../src/protocols/consensus/zab/index.ts'

test.each([
  ['raft', RAFT_MESSAGES],
  ['zab', ZAB_MESSAGES],
  ['multi-paxos', MULTI_PAXOS_MESSAGES],
])('docs/internals/%s.md has every message with its fields, and marks the durable ones', (page, messages) => {
  const rows = readFileSync(`docs/internals/${page}.md`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| `'))
  for (const [type, spec] of Object.entries(messages)) {
    const row = rows.find((line) => line.split('|')[1]!.includes(`\`${type}\``))
    expect(row, type).toBeDefined()
    for (const field of Object.keys(spec.fields))
      if (field !== 'term' && field !== 'epoch') expect(row, type).toContain(`\`${field}\``)
    expect(row!.split('|')[1]!.includes('!'), type).toBe('claim' in spec)
  }
})
