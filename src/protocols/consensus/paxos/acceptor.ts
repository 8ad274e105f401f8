import { assert } from '../../../platform/base/index.ts'
import { type Ballot, compareBallots, NO_BALLOT } from './ballot.ts'
import type { Accepted } from './messages.ts'

/**
 * The durable state of an acceptor, written as one atomic record.
 *
 * Invariants:
 * - `promised` never decreases, and the accepted ballot is not above it.
 */
export interface AcceptorState {
  /** Highest ballot promised. The acceptor rejects lower ballots. */
  readonly promised: Ballot
  /** The accepted proposal with the highest ballot. */
  readonly accepted: Accepted | undefined
}

export const NOTHING_PROMISED: AcceptorState = { promised: NO_BALLOT, accepted: undefined }

/** True unless the acceptor has promised a higher ballot. */
export function admitsBallot({ promised }: AcceptorState, ballot: Ballot): boolean {
  return compareBallots(ballot, promised) >= 0
}

export function promise(state: AcceptorState, ballot: Ballot): AcceptorState {
  assert(admitsBallot(state, ballot), 'the ballot is not below the promised one')
  return { ...state, promised: ballot }
}

/** Accepts a proposal. This implies a promise for its ballot, even if the acceptor missed the Prepare. */
export function accept(state: AcceptorState, ballot: Ballot, value: Uint8Array): AcceptorState {
  assert(admitsBallot(state, ballot), 'the ballot is not below the promised one')
  return { promised: ballot, accepted: { ballot, value } }
}
