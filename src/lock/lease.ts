import type { AsyncClosable } from '../platform/base/index.ts'
import { type FencingToken, lockError } from './core/index.ts'

/**
 * A held lock. It is renewed automatically until it is closed, or until no renewal has succeeded for `ttlMs`.
 *
 * A process can be paused between any two instructions, also right after `isHeld()`. Work that must never run twice
 * needs a `FencedLease`, and a resource that checks its token.
 */
export interface Lease extends AsyncClosable {
  /** Name of the lock. */
  readonly name: string
  /**
   * Aborts when the lease ends: with `LOCK_LOST` at the local deadline, which precedes the engine's, or with
   * `LOCK_RELEASED` on `close()`. Pass it to all the work that the lock protects. As with any signal of Node, the
   * error of a listener is an uncaught exception.
   */
  readonly signal: AbortSignal
  /** Checks the clocks now, so it is correct even if a blocked event loop has delayed the signal. */
  isHeld(): boolean
  /** Remaining validity without a further renewal, in ms; 0 once the lease has ended. */
  remainingMs(): number
  /**
   * Releases the lock to the next waiter. It waits for an unreachable engine only until the lease would have been lost,
   * and not at all if it was. Safe to call twice.
   */
  close(): Promise<void>
}

/** An exclusive lock with a fencing token, which the protected resource can check. */
export interface FencedLease extends Lease {
  readonly token: FencingToken
}

/**
 * Narrows a lease to a `FencedLease`, for code whose engine is unknown at compile time. Throws `LOCK_NOT_FENCED` if the
 * lease has no token.
 */
export function fenced(lease: Lease): FencedLease {
  if ((lease as Partial<FencedLease> | undefined)?.token === undefined)
    throw lockError(
      'LOCK_NOT_FENCED',
      `the lease of ${lease?.name} has no fencing token: its engine issues none, or the lock is not exclusive`,
    )
  return lease as FencedLease
}
