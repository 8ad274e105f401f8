import type { Members } from '../../../src/protocols/consensus/index.ts'
import type { RaftOptions } from '../../../src/protocols/consensus/raft/index.ts'
import { type Profile, pick, type RandomSource } from '../../simulator/index.ts'
import { randomLimits } from '../replicated-log/log-profiles.ts'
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

export function randomRaftSettings(random: RandomSource, nodes: number, profile?: Profile): RaftSettings {
  const unrest = pick(random, [0, 0, 0.05, 0.2])
  return {
    nodes,
    founders: pick(random, [nodes, nodes, Math.min(nodes, 3), 1]),
    snapshotAfter: pick(random, [3, 10, 1000]),
    unrest,
    options: {
      electionTimeoutMs: ELECTION_TIMEOUT_MS,
      heartbeatMs: 50,
      // Without PreVote, a node that missed its removal may keep deposing leaders, and slow disks split the votes.
      preVote: unrest > 0 || profile?.lasting !== undefined || pick(random, [true, false]),
      ...randomLimits(random, profile),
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
