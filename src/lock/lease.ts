import type { AsyncClosable } from '../base/index.ts'
import { type FencingToken, lockError } from './core/index.ts'

/**
 * A lock that is held, for as long as this side can be sure of it. It is kept by itself until it is closed, or until
 * the engine was silent for too long.
 *
 * A process can be frozen between any two of its instructions, also between `isHeld()` and what follows. What must
 * never happen twice needs a `FencedLease` and somebody who checks its token.
 */
export interface Lease extends AsyncClosable {
  /** Of the lock. */
  readonly name: string
  /**
   * Aborts when the lease is over: at this side's own deadline, which is before the engine gives the lock to another
   * (`LOCK_LOST`), or when it is closed (`LOCK_RELEASED`). Hand it to everything that the lock protects.
   */
  readonly signal: AbortSignal
  /** Compares the clocks now: right also where the event loop was too busy for the signal. */
  isHeld(): boolean
  /** How long the lease lasts if nothing more is heard of the engine, ms; 0 once it is over. */
  remainingMs(): number
  /** Releases the lock; the next in the queue gets it. Closing twice is fine, also after the lease was lost. */
  close(): Promise<void>
}

/** An exclusive lock with a token that whatever it protects can check. */
export interface FencedLease extends Lease {
  readonly token: FencingToken
}

/**
 * The same lease with its token, for code that does not know the engine when it is compiled. Throws `LOCK_NOT_FENCED`
 * if there is none.
 */
export function fenced(lease: Lease): FencedLease {
  if ((lease as Partial<FencedLease> | undefined)?.token === undefined)
    throw lockError(
      'LOCK_NOT_FENCED',
      `the lease of ${lease?.name} has no fencing token: its engine gives none, or it is not exclusive`,
    )
  return lease as FencedLease
}
