import type { Members } from '../../consensus/index.ts'
import type { RaftOptions } from '../../consensus/raft/index.ts'
import { pick, type RandomSource } from '../../sim/index.ts'
import { memberOf } from '../replicated-log/node-ids.ts'

/** What differs from run to run. */
export interface RaftSettings {
  readonly nodes: number
  /** The first so many nodes found the group; the others may be asked to join. */
  readonly founders: number
  /** Entries after which a node takes a snapshot. */
  readonly snapshotAfter: number
  /** Share of the operations that change the members or hand over the leadership. */
  readonly unrest: number
  readonly options: RaftOptions
}

/** Small bounds, so that they are reached. */
export function drawRaftSettings(
  random: RandomSource,
  nodes: number,
  leaseClockDriftPercent: number,
): RaftSettings {
  const unrest = pick(random, [0, 0, 0.05, 0.2])
  return {
    nodes,
    founders: pick(random, [nodes, nodes, Math.min(nodes, 3), 1]),
    snapshotAfter: pick(random, [3, 10, 1000]),
    unrest,
    options: {
      electionTimeoutMs: ELECTION_TIMEOUT_MS,
      heartbeatMs: 50,
      // Without it a node that missed its removal may depose one leader after the other.
      preVote: unrest > 0 || leaseClockDriftPercent > 0 || pick(random, [true, false]),
      leaseClockDriftPercent,
      maxMessageBytes: pick(random, [1, 300, 100_000]),
      maxInflightMessages: pick(random, [1, 4, 64]),
      maxInflightBytes: pick(random, [500, 100_000]),
      maxUncommittedBytes: pick(random, [1_000, 100_000]),
      maxMemoryBytes: pick(random, [1, 800, 100_000]),
    },
  }
}

export const ELECTION_TIMEOUT_MS = 500

export function firstMembers({ founders }: RaftSettings): Members {
  return { voters: Array.from({ length: founders }, (_, node) => memberOf(node)), outgoing: [], learners: [] }
}

/** Plain Raft: loyalty to a leader is a matter of time, and the explorer has none. */
export const EXPLORED_RAFT_SETTINGS: RaftSettings = {
  nodes: 3,
  founders: 3,
  snapshotAfter: 1000,
  unrest: 0,
  options: { preVote: false, electionTimeoutMs: ELECTION_TIMEOUT_MS },
}
