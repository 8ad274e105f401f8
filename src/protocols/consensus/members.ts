import type { Brand } from '../../platform/base/index.ts'

export type NodeId = Brand<string, 'NodeId'>

/** One node of a consensus group. */
export interface Member {
  readonly id: NodeId
  /** Network address of the node. It is replicated in the log, but only the host interprets it. */
  readonly address: string
}

/**
 * A membership configuration. A non-empty `outgoing` means joint consensus (Raft thesis §4.3): a decision needs a
 * majority of `voters` and a majority of `outgoing`. `learners` receive all entries but do not vote.
 */
export interface Members {
  readonly voters: readonly Member[]
  readonly outgoing: readonly Member[]
  readonly learners: readonly Member[]
}

export const NO_MEMBERS: Members = { voters: [], outgoing: [], learners: [] }
