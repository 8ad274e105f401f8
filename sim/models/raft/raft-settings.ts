import type { Members } from '../../../src/consensus/index.ts'
import type { RaftOptions } from '../../../src/consensus/raft/index.ts'
import { pick, type RandomSource } from '../../simulator/index.ts'
import { memberOf } from '../replicated-log/node-ids.ts'

/** The random settings of a Raft run. */
export interface RaftSettings {
  readonly nodes: number
  /** Number of initial members; the other nodes may be added later. */
  readonly founders: number
  /** Entries after which a node takes a snapshot. */
  readonly snapshotAfter: number
  /** Share of the operations that are membership changes or leadership transfers. */
  readonly unrest: number
  readonly options: RaftOptions
}

/** Uses small limits, so that runs reach them. */
export function randomRaftSettings(random: RandomSource, nodes: number): RaftSettings {
  const unrest = pick(random, [0, 0, 0.05, 0.2])
  return {
    nodes,
    founders: pick(random, [nodes, nodes, Math.min(nodes, 3), 1]),
    snapshotAfter: pick(random, [3, 10, 1000]),
    unrest,
    options: {
      electionTimeoutMs: ELECTION_TIMEOUT_MS,
      heartbeatMs: 50,
      // Without PreVote, a node that missed its removal may keep deposing leaders.
      preVote: unrest > 0 || pick(random, [true, false]),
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

/** Plain Raft: leader stickiness depends on time, which the explorer abstracts away. */
export const EXPLORED_RAFT_SETTINGS: RaftSettings = {
  nodes: 3,
  founders: 3,
  snapshotAfter: 1000,
  unrest: 0,
  options: { preVote: false, electionTimeoutMs: ELECTION_TIMEOUT_MS },
}
