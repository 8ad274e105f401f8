import { LinkedSignal, runWithTimeout, sleep } from '../../platform/base/index.ts'
import { nodeTimers, peerTimers } from '../../platform/engines/index.ts'
import { atHeadOfQueue, hasWaiters } from '../../platform/sql/internal.ts'
import { retryDelayMsMax, workflowError } from '../core/index.ts'
import type { RunStore } from '../store/run-store.ts'
import { warnOfLeaseClient } from '../warnings.ts'

/** Statements on a run. Two copies may be in flight, because each write expects a stamp that only one of them finds. */
export type Statement<Result> = (store: RunStore, signal: AbortSignal) => Promise<Result>

/** A statement is late after a sixth of the lease, which for a renewal leaves half of it. */
const LATE_SHARE = 1 / 6
/** Least time that a copy through `leaseClient` gets, in ms. */
const COPY_MS_MIN = 1_000

/**
 * Keeps a lease from expiring while the statements of its run wait behind the application's queries, or on a silent connection.
 *
 * A late statement is sent again: from the head of the pool's queue if there is one, and through `leaseClient`. The first answer
 * counts, and the other copies are aborted.
 */
export class LateStatements {
  readonly #store: RunStore
  readonly #leaseStore: RunStore | undefined
  readonly #leaseMs: number

  constructor(store: RunStore, leaseStore: RunStore | undefined, leaseMs: number) {
    this.#store = store
    this.#leaseStore = leaseStore
    this.#leaseMs = leaseMs
  }

  /** Fails like the first copy, once no other is in flight. */
  async send<Result>(
    statement: Statement<Result>,
    leaseEndMs: number,
    deadline: AbortSignal,
  ): Promise<Result> {
    // The statements that follow a late one, such as the read after a conflict, must not wait another sixth each.
    const untilHalfMs = leaseEndMs - this.#store.clock.nowMs() - this.#leaseMs / 2
    const lateMs = Math.ceil(Math.max(0, Math.min(untilHalfMs, this.#leaseMs * LATE_SHARE)))

    const copies = new LinkedSignal([deadline])
    const { signal } = copies
    const { checkout } = this.#store.database.local.orm
    const throughPool = (): Promise<Result> => statement(this.#store, signal)
    const first = lateMs === 0 ? atHeadOfQueue(checkout, throughPool) : throughPool()

    let hasFailed = false
    const others: Promise<Result>[] = []
    const answered = new Promise<Result>((resolve, reject) => {
      const timer = peerTimers.after(lateMs, () => {
        if (lateMs > 0 && hasWaiters(checkout)) others.push(atHeadOfQueue(checkout, throughPool))
        if (this.#leaseStore)
          others.push(this.#sendBeside(this.#leaseStore, statement, signal, () => hasFailed))
        for (const other of others) other.then(resolve, () => {})
      })
      first.then(
        (result) => {
          timer.cancel()
          resolve(result)
        },
        (error) => {
          timer.cancel()
          hasFailed = true
          void Promise.allSettled(others).then(() => reject(error))
        },
      )
    })

    try {
      return await answered
    } finally {
      if (others.length === 0) copies.unlink()
      else copies.abort(workflowError('WORKFLOW_INTERRUPTED', 'another copy of the statement was answered'))
    }
  }

  /** After a failover, the idle connections of `leaseClient` are silent or broken too. Each failed attempt closes one of them. */
  async #sendBeside<Result>(
    leaseStore: RunStore,
    statement: Statement<Result>,
    signal: AbortSignal,
    hasFirstFailed: () => boolean,
  ): Promise<Result> {
    const timeoutMs = Math.max(COPY_MS_MIN, Math.ceil((this.#leaseMs * LATE_SHARE) / 2))
    const timedOut = (): Error => workflowError('WORKFLOW_UNAVAILABLE', `no answer within ${timeoutMs} ms`)
    for (;;) {
      try {
        return await runWithTimeout(peerTimers, { timeoutMs, timedOut, signal }, (limited) =>
          statement(leaseStore, limited),
        )
      } catch (error) {
        if (signal.aborted || hasFirstFailed()) throw error
        warnOfLeaseClient(error)
      }
      await sleep(nodeTimers, retryDelayMsMax(this.#leaseMs) / 4, signal)
    }
  }
}
