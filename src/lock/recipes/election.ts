import {
  describeError,
  isFenbuError,
  LinkedSignal,
  lastValue,
  sleep,
  subscribed,
  withTimeout,
} from '../../platform/base/index.ts'
import { loggable, warn, warnOfDrainTimeout } from '../../platform/telemetry/index.ts'
import type { FencedLease } from '../lease.ts'
import type { LockWorld } from '../world.ts'
import type { WaitLimit } from './wait-limit.ts'

const CAMPAIGN_RETRY_MS = 500
/** One minute of consecutive refusals. A starting engine refuses briefly; a revoked permission is permanent. */
const REFUSALS_MAX = 120

/** The exclusive lock whose holder is the leader. */
export interface LeaderLock {
  /** Names the election in a message. */
  readonly what: string
  readonly ttlMs: number
  /** True for the refusal of a server that is read-only, as during maintenance. */
  awaitsPrimary(error: unknown): boolean
  /** Creates the wait limit of one campaign. */
  waitLimit(): WaitLimit
  acquire(waitLimit: WaitLimit): Promise<FencedLease>
}

/** One participant in a leader election. It campaigns again after each lost term, until its work completes. */
export class Candidate {
  readonly #lock: LeaderLock
  readonly #world: LockWorld
  /**
   * 0 until the engine has accepted this candidate once, so that a missing permission or driver fails at once.
   */
  #refusalsLeft = 0
  readonly #resigned = new AbortController()
  /** The work of the current or last term. */
  #working: Promise<unknown> | undefined
  #resigning: Promise<void> | undefined

  constructor(leaderLock: LeaderLock, world: LockWorld) {
    this.#lock = leaderLock
    this.#world = world
  }

  async lead<Result>(
    work: (term: FencedLease) => Promise<Result>,
    stop: AbortSignal | undefined,
  ): Promise<Result> {
    const stops = stop ? [stop, this.#resigned.signal] : [this.#resigned.signal]
    for (;;) {
      const lease = await this.#campaign()
      this.#refusalsLeft = REFUSALS_MAX
      const term = termUntil(stops, lease)
      try {
        // Recorded before it starts, because the work may call `close()` synchronously.
        const working = Promise.resolve().then(() => {
          term.signal.throwIfAborted()
          return subscribed(work(term), (observable) => lastValue(observable, term.signal))
        })
        this.#working = working
        const result = await working
        if (term.isHeld()) return result
      } catch (error) {
        // A failure after the term has ended is ignored: the next leader runs the work again.
        if (term.isHeld()) throw error
      } finally {
        await lease.close()
      }
    }
  }

  /**
   * Ends the term and waits for its work. Work that ignores its signal, or that itself waits for this call, gets
   * `timeoutMs`, by default `ttlMs` like a paused leader. A second call shares the wait of the first.
   */
  resign(reason: Error, timeoutMs: number = this.#lock.ttlMs): Promise<void> {
    this.#resigned.abort(reason)
    const ended = Promise.allSettled([this.#working]).then(() => {})
    this.#resigning ??= withTimeout(this.#world.timers, timeoutMs, ended, () =>
      warnOfDrainTimeout(
        `the work of a leader (${this.#lock.what})`,
        timeoutMs,
        'its lock is released: let the work stop when its signal aborts',
      ),
    )
    return this.#resigning
  }

  async #campaign(): Promise<FencedLease> {
    const waitLimit = this.#lock.waitLimit()
    try {
      for (;;) {
        try {
          return await this.#lock.acquire(waitLimit)
        } catch (error) {
          if (waitLimit.queued) this.#refusalsLeft = REFUSALS_MAX
          if (waitLimit.timeoutMs === 0 || !this.#isRetriable(error)) throw error
        }
        waitLimit.queued = false
        await waitLimit.await(sleep(this.#world.timers, CAMPAIGN_RETRY_MS))
      }
    } finally {
      waitLimit.end()
    }
  }

  #isRetriable(error: unknown): boolean {
    if (isFenbuError(error, 'LOCK_LOST')) return true
    if (!isFenbuError(error, 'LOCK_UNREACHABLE')) return false
    if (isConnectionFailure(error.cause)) return true
    if (this.#refusalsLeft === 0) return false
    if (--this.#refusalsLeft > 0 || !this.#lock.awaitsPrimary(error.cause)) return true

    // Maintenance ends by itself, so the candidate reports it instead of giving up.
    warn(`the election waits for a writable server: ${describeError(error)}`, { type: 'FenbuElection' })
    this.#refusalsLeft = REFUSALS_MAX
    return true
  }
}

function isConnectionFailure(cause: unknown): boolean {
  return isFenbuError(cause) && (cause.code === 'ENGINE_UNREACHABLE' || cause.outcome === 'unknown')
}

/**
 * A view of the lease that ends as soon as a stop signal aborts. The lock itself stays held until the work has stopped.
 */
function termUntil(stops: readonly AbortSignal[], lease: FencedLease): FencedLease {
  // The end of the lease unlinks it.
  const { signal } = new LinkedSignal([lease.signal, ...stops])
  const term: FencedLease = {
    name: lease.name,
    token: lease.token,
    signal,
    isHeld: () => !signal.aborted && lease.isHeld(),
    remainingMs: () => (signal.aborted ? 0 : lease.remainingMs()),
    close: () => lease.close(),
    [Symbol.asyncDispose]: () => lease.close(),
  }
  return loggable(term, term.token)
}
