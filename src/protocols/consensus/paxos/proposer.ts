import type { NodeId } from '../members.ts'
import { type Ballot, compareBallots } from './ballot.ts'
import type { Accepted } from './messages.ts'

/** A proposer's state for one ballot. */
export interface Attempt {
  readonly ballot: Ballot
  /** Undefined in phase 1: it depends on the promises. */
  readonly value: Uint8Array | undefined
  readonly promises: ReadonlyMap<NodeId, Accepted | undefined>
  /** Acceptors that have accepted the value in this ballot. Acceptances of other ballots do not count. */
  readonly acceptances: ReadonlySet<NodeId>
}

export function beginAttempt(ballot: Ballot): Attempt {
  return { ballot, value: undefined, promises: new Map(), acceptances: new Set() }
}

/** Any two majorities have a node in common. */
export function isMajority(count: number, acceptors: number): boolean {
  return 2 * count > acceptors
}

/**
 * The value that the proposer must use: the accepted value with the highest ballot among the promises, since it may
 * have been chosen. Undefined if no acceptor reported one; any value may then be proposed.
 */
export function highestAcceptedValue(promises: Iterable<Accepted | undefined>): Uint8Array | undefined {
  let highest: Accepted | undefined
  for (const accepted of promises) {
    if (accepted && (highest === undefined || compareBallots(accepted.ballot, highest.ballot) > 0))
      highest = accepted
  }
  return highest?.value
}
