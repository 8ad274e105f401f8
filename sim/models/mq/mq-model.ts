import { below, chance, type Model, pick, type RandomSource, SURVIVABLE } from '../../simulator/index.ts'
import { ELECTION_TIMEOUT_MS, randomRaftSettings } from '../raft/raft-settings.ts'
import { MqCluster } from './mq-cluster.ts'
import type { MqOperation, MqSettings, MqTypes } from './mq-types.ts'

/** One broker, or three replicated by Raft, with publishers and consumers that reconnect. */
export const mqModel: Model<MqTypes> = {
  name: 'mq',
  about: 'a message broker, alone or replicated by Raft: confirms, order, duplicates, dead letters',
  nodes: [1, 3, 3],
  tickMs: 20,
  timeoutMs: ELECTION_TIMEOUT_MS,
  chaosMs: 10_000,
  recoveryMs: 10_000,
  spare: (nodes) => Math.floor((nodes - 1) / 2),
  messageTypes: ['AppendEntries', 'AppendEntriesAck', 'RequestVote', 'VoteGranted', 'snapshot'],
  profiles: {
    swarm: {
      about: 'swarm without frozen clocks, since the serving broker relies on its lease',
      faults: SURVIVABLE.filter((kind) => kind !== 'frozen-clock'),
      demands: 'progress',
    },
  },
  counters: [
    'election',
    'entries truncated',
    'snapshot installed',
    'unknown outcome',
    'redelivery',
    'dead letter',
  ],
  settings: randomSettings,
  operation: randomOperation,
  probe: { f: 'drain' },
  begin: (run) => new MqCluster(run),
}

function randomSettings(random: RandomSource, nodes: number): MqSettings {
  const raft = randomRaftSettings(random, nodes)
  return {
    ...raft,
    founders: nodes,
    unrest: 0,
    options: { ...raft.options, preVote: true, maxUncommittedBytes: 100_000 },
    maxEntryBytes: pick(random, [400, 100_000]),
    isQuorum: chance(random, 0.5),
    isTransactional: chance(random, 0.3),
  }
}

function randomOperation(random: RandomSource, number: number): MqOperation {
  if (chance(random, 0.5)) return { f: 'publish', number, bytes: pick(random, [10, 10, 10, 1000]) }
  if (chance(random, 0.05)) return { f: 'reconnect' }
  if (chance(random, 0.02)) return { f: 'transfer', to: below(random, 3) }
  const settling = pick(random, [
    'acknowledge',
    'acknowledge',
    'acknowledge',
    'requeue',
    'reject',
    'keep',
  ] as const)
  return { f: 'take', count: 1 + below(random, 3), settling }
}
