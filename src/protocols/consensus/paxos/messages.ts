import type { Ballot } from './ballot.ts'

/** A value that an acceptor has accepted, with the ballot in which it was proposed. */
export interface Accepted {
  readonly ballot: Ballot
  readonly value: Uint8Array
}

/**
 * Messages between proposers and acceptors. One with a `claim` is sent only after the state that it reports is durable.
 */
export type PaxosMessage =
  /** Prepare (phase 1a): asks the acceptor to reject lower ballots and to report its last accepted proposal. */
  | { readonly type: 'prepare'; readonly ballot: Ballot }
  /** Promise (phase 1b). */
  | {
      readonly type: 'promise'
      readonly ballot: Ballot
      readonly accepted: Accepted | undefined
      readonly claim: 'durable'
    }
  /** Accept (phase 2a). */
  | { readonly type: 'accept'; readonly ballot: Ballot; readonly value: Uint8Array }
  /** Accepted (phase 2b). */
  | { readonly type: 'accepted'; readonly ballot: Ballot; readonly claim: 'durable' }
  /** Negative answer to Prepare or Accept: the acceptor has promised a higher ballot. */
  | { readonly type: 'refuse'; readonly ballot: Ballot; readonly promised: Ballot }
  /** Notifies learners that a majority has accepted the value. */
  | { readonly type: 'chosen'; readonly value: Uint8Array }
