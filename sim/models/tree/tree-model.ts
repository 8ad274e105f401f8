import { below, chance, type Model, pick, type RandomSource, SURVIVABLE } from '../../simulator/index.ts'
import { ELECTION_TIMEOUT_MS, randomRaftSettings } from '../raft/raft-settings.ts'
import { SESSIONS, TreeCluster } from './tree-cluster.ts'
import { KEYS } from './tree-machine.ts'
import type { TreeSettings, TreeTypes } from './tree-types.ts'

/** Coordination servers that keep one tree by Raft, with clients that move their sessions from one to the other. */
export const treeModel: Model<TreeTypes> = {
  name: 'tree',
  about: 'coordination servers replicated by Raft: sessions, watches, ephemeral nodes, synced reads',
  nodes: [3, 3, 5],
  tickMs: 20,
  timeoutMs: ELECTION_TIMEOUT_MS,
  chaosMs: 10_000,
  recoveryMs: 15_000,
  transport: 'connections',
  spare: (nodes) => Math.floor((nodes - 1) / 2),
  messageTypes: ['AppendEntries', 'AppendEntriesAck', 'RequestVote', 'VoteGranted', 'snapshot'],
  profiles: {
    swarm: {
      about: 'swarm without clock drift and frozen clocks, since sessions depend on time',
      faults: SURVIVABLE.filter((kind) => kind !== 'frozen-clock' && kind !== 'drift'),
      demands: 'progress',
    },
  },
  counters: [
    'election',
    'entries truncated',
    'snapshot installed',
    'session moved',
    'session ended',
    'event',
    'row cut short',
  ],
  settings: randomSettings,
  operation: randomOperation,
  probe: { f: 'put', session: 0, key: KEYS[0]!, value: 'probe' },
  begin: (run) => new TreeCluster(run),
}

function randomSettings(random: RandomSource, nodes: number): TreeSettings {
  return {
    ...randomRaftSettings(random, nodes),
    founders: nodes,
    unrest: 0,
    sessionTickMs: pick(random, [50, 200]),
  }
}

/** Values are unique, so that a history shows which write each read saw. */
function randomOperation(random: RandomSource, number: number): TreeTypes['operation'] {
  if (chance(random, 0.01)) return { f: 'transfer', to: below(random, 3) }
  const session = below(random, SESSIONS)
  const key = pick(random, KEYS)
  const value = `v${number}`
  const f = pick(random, ['put', 'put', 'cas', 'get', 'get', 'look', 'look', 'row', 'row'] as const)
  if (chance(random, 0.04)) return { f: pick(random, ['hang up', 'hang up', 'leave'] as const), session }
  if (f === 'put') return { f, session, key, value }
  if (f === 'cas') return { f, session, key, value, version: 1 + below(random, 30) }
  return f === 'row' ? { f, session, count: 1 + below(random, 5) } : { f, session, key }
}
