import { isFenbuError, sleep, withTimeout } from '../../base/index.ts'
import type { FencedLease } from '../lease.ts'
import type { LockWorld } from '../world.ts'
import type { WaitLimit } from './wait-limit.ts'

const CAMPAIGN_RETRY_MS = 500
/** A minute of them in a row: an engine that starts up refuses for a while, one that took a right away for ever. */
const REFUSALS_MAX = 120

/** What an election needs of the locks. */
export interface LeaderLock {
  readonly ttlMs: number
  /** For one election. */
  waitLimit(): WaitLimit
  acquire(waitLimit: WaitLimit): Promise<FencedLease>
}

/** One process that wants an office until its work is done. */
export class Candidate {
  readonly #lock: LeaderLock
  readonly #world: LockWorld
  /** None until the engine has let it stand once: a wrong password or a missing driver is told at once. */
  #refusalsLeft = 0
  readonly #resigned = new AbortController()
  /** The work of the present term, or of the last. */
  #working: Promise<unknown> | undefined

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
        // Noted before it begins: its first line may close the locks.
        const working = Promise.resolve().then(() => {
          term.signal.throwIfAborted()
          return work(term)
        })
        this.#working = working
        const result = await working
        if (term.isHeld()) return result
      } catch (error) {
        // What fails because its term is over is begun again by whoever is elected next.
        if (term.isHeld()) throw error
      } finally {
        await lease.close()
      }
    }
  }

  /**
   * Ends the term, and waits for its work. Work that goes on regardless, or itself waits for this, gets the time that a
   * frozen leader gets.
   */
  async resign(reason: Error): Promise<void> {
    this.#resigned.abort(reason)
    const ended = Promise.allSettled([this.#working]).then(() => {})
    await withTimeout(this.#world.timers, this.#lock.ttlMs, ended, () => {})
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
    return (
      isFenbuError(error, 'LOCK_UNREACHABLE') &&
      (isConnectionFailure(error.cause) || this.#refusalsLeft-- > 0)
    )
  }
}

function isConnectionFailure(cause: unknown): boolean {
  return isFenbuError(cause) && (cause.code === 'ENGINE_UNREACHABLE' || cause.outcome === 'unknown')
}

/** Over for the work as soon as it is told to stop, while the lock keeps successors out until it has. */
function termUntil(stops: readonly AbortSignal[], lease: FencedLease): FencedLease {
  const signal = AbortSignal.any([lease.signal, ...stops])
  return {
    name: lease.name,
    token: lease.token,
    signal,
    isHeld: () => !signal.aborted && lease.isHeld(),
    remainingMs: () => (signal.aborted ? 0 : lease.remainingMs()),
    close: () => lease.close(),
    [Symbol.asyncDispose]: () => lease.close(),
  }
}
