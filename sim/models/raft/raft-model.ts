import { below, chance, type ExploredModel, type RandomSource } from '../../simulator/index.ts'
import { LOG_PROFILES } from '../replicated-log/log-profiles.ts'
import type { LogOperation } from '../replicated-log/log-types.ts'
import { randomMapOperation } from '../replicated-log/map-machine.ts'
import { RaftCluster, type RaftTypes } from './raft-cluster.ts'
import { fingerprintData } from './raft-fingerprints.ts'
import {
  ELECTION_TIMEOUT_MS,
  EXPLORED_RAFT_SETTINGS,
  type RaftSettings,
  randomRaftSettings,
} from './raft-settings.ts'

/** Groups of up to five nodes that keep a map by Raft. */
export const raftModel: ExploredModel<RaftTypes> = {
  name: 'raft',
  about: 'a map replicated by Raft: elections, snapshots, membership changes',
  nodes: [3, 3, 5],
  tickMs: 20,
  timeoutMs: ELECTION_TIMEOUT_MS,
  chaosMs: 10_000,
  recoveryMs: 10_000,
  messageTypes: ['AppendEntries', 'AppendEntriesAck', 'RequestVote', 'VoteGranted', 'snapshot'],
  profiles: LOG_PROFILES,
  // With membership changes, any single node may become the only voter.
  spare: (nodes, { unrest, founders }) =>
    unrest === 0 && founders === nodes ? Math.floor((nodes - 1) / 2) : 0,
  counters: [
    'election',
    'voters changed',
    'entries truncated',
    'snapshot installed',
    'entries read back',
    'unknown outcome',
  ],
  settings: randomRaftSettings,
  operation: randomOperation,
  probe: { f: 'put', key: 'probe', value: 'probe' },
  begin: (run) => new RaftCluster(run),
  fingerprintData,
  exploration: {
    nodes: 3,
    settings: EXPLORED_RAFT_SETTINGS,
    operations: [{ f: 'put', key: 'a', value: 'x' }],
    bounds: { operations: 1, waits: 1, crashes: 0, copies: 0, breaks: 0 },
    interchangeable: true,
    goals: ['election'],
  },
}

function randomOperation(
  random: RandomSource,
  number: number,
  { nodes, unrest }: RaftSettings,
): LogOperation {
  return chance(random, unrest) ? randomUnrest(random, nodes) : randomMapOperation(random, number)
}

function randomUnrest(random: RandomSource, nodes: number): LogOperation {
  if (chance(random, 0.3)) return { f: 'transfer', to: below(random, nodes) }
  const all = Array.from({ length: nodes }, (_, node) => node)
  const voters = all.filter(() => chance(random, 0.6))
  return {
    f: 'members',
    voters,
    learners: all.filter((node) => !voters.includes(node) && chance(random, 0.5)),
  }
}
