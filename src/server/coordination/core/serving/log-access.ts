import type { ProposalEnd } from '../../../../protocols/consensus/index.ts'

/**
 * The outcome of a proposal.
 * - `returned`: not accepted, but a retry may succeed soon, under a new leader.
 * - `over`: either applied by now or never will be.
 * - `rejected`: not accepted, and a retry would not help.
 */
export type EntryEnd = ProposalEnd | { readonly type: 'returned' | 'over' }

/** The coordinator's interface to the replicated log. */
export interface LogAccess {
  /** Maximum size of a proposal's data. */
  readonly maxEntryBytes: number
  /** Increases with every change of leader. */
  readonly epoch: number
  /** The epoch in which this server leads. Undefined while it is not the leader. */
  readonly leaderEpoch: number | undefined
  /**
   * Proposes an entry, with no retry. `ended` is called once; for a committed entry, after it was applied. Returns
   * false, without calling `ended`, if the log cannot accept it now but may later.
   */
  propose(data: Uint8Array, ended: (end: EntryEnd) => void): boolean
  /**
   * Proposes a decision that this server made as the leader. It is dropped if that epoch has ended, and no outcome is
   * reported.
   */
  proposeAsLeader(leaderEpoch: number, data: Uint8Array): void
  /**
   * Calls `ready` once everything committed so far is applied here, or with the reason why that cannot be established.
   */
  barrier(ready: (failure?: string) => void): void
  /**
   * Sends unlogged data to the leader. `confirmed` is called once the leader has received it, a majority has confirmed
   * the leadership, and everything committed by then is applied here. It is not called on failure.
   */
  reportToLeader(data: Uint8Array, confirmed: () => void): void
}
