import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

const MARK =
  'is frozen: it keeps working and wrong results are corrected, but it gets no new cases or options.'

/** For each feature that CONTRIBUTING.md lists, its public declarations and those that implement it. */
const DECLARATIONS = {
  '`lastAgent`': [
    ['src/transaction/options.ts', 'readonly lastAgent?: string'],
    ['src/transaction/log/postgres/last-agent.ts', 'export class PostgresLastAgent'],
  ],
  'the durable RPC key log of one instance': [
    ['src/rpc/server/deduplication/log-store.ts', 'export async function openDedupeLog'],
    ['src/rpc/server/deduplication/log-store.ts', 'class LogDedupeStore'],
  ],
  'the call modes `failback`, `failsafe` and `forking`': [
    ['src/rpc/client/policy-options.ts', 'export type ServiceMode'],
    ['src/rpc/client/policy-options.ts', 'readonly mode?: ServiceMode'],
    ['src/governance/core/modes/failback.ts', 'export function failbackStep'],
    ['src/governance/core/modes/failsafe.ts', 'export function failsafeStep'],
    ['src/governance/core/modes/forking.ts', 'export function forkingWidth'],
  ],
  'the byte map': [
    ['src/kv/client/kv-client.ts', 'export function connect'],
    ['src/kv/client/kv-client.ts', 'export class KvClient'],
    ['src/server/data-sets/core/map-machine.ts', 'export class MapMachine'],
  ],
  'SQL Server': [
    ['src/dal/dialect.ts', 'export function dialect'],
    ['src/dal/engines/mssql.ts', 'export const mssql'],
  ],
  'sharding and rebalancing of SQLite files': [
    ['src/dal/dialect.ts', 'export function sharded'],
    ['src/dal/shards/shards.ts', 'export async function shards'],
    ['src/dal/sharding/move/sqlite.ts', 'export const sqliteMoves'],
  ],
  'clusters on ZAB and Multi-Paxos': [
    ['src/server/cluster-options.ts', 'readonly consensus?: ConsensusName'],
    ['src/server/consensus-protocols.ts', 'export const CONSENSUS_PROTOCOLS'],
  ],
}

describe('frozen features', () => {
  it.each(Object.entries(DECLARATIONS))('the doc comments of %s carry the mark', (_, declarations) => {
    for (const [file, declaration] of declarations)
      expect(docCommentOf(file, declaration), `${declaration} in ${file}`).toContain(MARK)
  })

  it('CONTRIBUTING.md lists the same features, and gives the mark', () => {
    const section = read('CONTRIBUTING.md').split('\n## Frozen features\n')[1].split('\n## ')[0]
    const listed = [...section.matchAll(/^- (.+)$/gm)].map(([, feature]) => feature)

    expect(listed).toEqual(Object.keys(DECLARATIONS))
    expect(section.replaceAll('\n', ' ')).toContain(MARK)
  })
})

/** The doc comment directly above the first occurrence of `declaration`, as one line. Empty if there is none. */
function docCommentOf(file, declaration) {
  const source = read(file)
  expect(source, file).toContain(declaration)

  const before = source.slice(0, source.indexOf(declaration)).trimEnd()
  if (!before.endsWith('*/')) return ''
  return before.slice(before.lastIndexOf('/**')).replaceAll(/\n *\* ?/g, ' ')
}

function read(path) {
  return readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
}
