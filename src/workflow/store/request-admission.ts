import { abortable, abortableWait, type Clock, onAbort, type Timers } from '../../platform/base/index.ts'
import type { PoolSettings } from '../../sql/internal.ts'
import { workflowError } from '../core/index.ts'

/** Statements that may wait in the pool for each of its connections, so that its other users do not crowd them out. */
const PERMITS_PER_CONNECTION = 5
/** The default size of most pools, for a client that does not show its own. */
const POOL_SIZE_ASSUMED = 10
/** Under overload, a request is refused if it has waited for this share of its time limit. */
const WAIT_SHARE_MAX = 2 / 3

/** A call of the application, such as `start` or `signal`. Its signal aborts at its time limit. */
export interface Request {
  readonly where: string
  readonly signal: AbortSignal
  /** On the monotonic clock. */
  readonly startMs: number
  readonly timeoutMs: number
  /** True once a statement of it was admitted. */
  hasBegun: boolean
}

/**
 * Admits the statements of requests to the application's pool.
 *
 * An overloaded pool gives each statement its connection just before its request times out, so none finishes. The excess
 * therefore waits here. Once a request has timed out, those that have waited too long are refused, and the others have time to
 * finish. A permit covers one statement or transaction, so a request that waits for a locked run delays no other.
 */
export class RequestAdmission {
  readonly #world: { readonly clock: Pick<Clock, 'monotonicMs'>; readonly timers: Timers }
  readonly #poolWaitMs: number | undefined
  /** The functions that give a waiter its permit. Requests that have begun go first. */
  readonly #continuing = new Set<() => void>()
  readonly #new = new Set<() => void>()
  #free: number
  #overloadedUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    world: { readonly clock: Pick<Clock, 'monotonicMs'>; readonly timers: Timers },
    pool: PoolSettings,
  ) {
    this.#world = world
    this.#poolWaitMs = pool.waitMs
    this.#free = PERMITS_PER_CONNECTION * (pool.size ?? POOL_SIZE_ASSUMED)
  }

  /** Runs one statement or transaction. Rejects with the reason of the request's signal, or with `WORKFLOW_UNAVAILABLE`. */
  async run<Result>(request: Request, work: () => Promise<Result>): Promise<Result> {
    const removeListener = onAbort(request.signal, () => this.#noteOverload(request))
    try {
      await this.#acquire(request)
      try {
        this.#checkWait(request)
        request.hasBegun = true
        // A statement on a silent connection must not keep its permit.
        return await abortable(work(), request.signal)
      } finally {
        this.#release()
      }
    } finally {
      removeListener()
    }
  }

  #acquire({ where, signal, hasBegun }: Request): Promise<void> {
    return abortableWait<void>(signal, (resolve, reject) => {
      if (this.#free > 0) {
        this.#free--
        resolve()
        return () => {}
      }

      // The pool's own limit on the wait for a connection applies here too.
      const waitMs = hasBegun ? undefined : this.#poolWaitMs
      const timer =
        waitMs === undefined
          ? undefined
          : this.#world.timers.after(waitMs, () => reject(overloaded(where, waitMs)))
      const queue = hasBegun ? this.#continuing : this.#new
      const grant = (): void => resolve()
      queue.add(grant)
      return () => {
        timer?.cancel()
        queue.delete(grant)
      }
    })
  }

  #release(): void {
    const [grant] = this.#continuing.size > 0 ? this.#continuing : this.#new
    if (grant === undefined) this.#free++
    else grant()
  }

  /** The wait includes that of a signal behind the earlier signals to its run. */
  #checkWait(request: Request): void {
    const nowMs = this.#world.clock.monotonicMs()
    const waitedMs = nowMs - request.startMs
    if (request.hasBegun || nowMs >= this.#overloadedUntilMs || waitedMs < WAIT_SHARE_MAX * request.timeoutMs)
      return

    this.#noteOverload(request)
    throw overloaded(request.where, waitedMs)
  }

  #noteOverload({ timeoutMs }: Request): void {
    this.#overloadedUntilMs = this.#world.clock.monotonicMs() + timeoutMs
  }
}

function overloaded(where: string, waitedMs: number): Error {
  const text = `${where}: the call has waited ${Math.round(waitedMs)} ms behind other calls for the database: repeat it later, or raise the size of the pool`
  return workflowError('WORKFLOW_UNAVAILABLE', text)
}
