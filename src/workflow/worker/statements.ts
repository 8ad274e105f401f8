import { backoffMs } from '../../platform/base/index.ts'
import { hasRelatives, type Write } from '../core/index.ts'
import { withDeadline } from '../store/database.ts'
import type { RunStore } from '../store/run-store.ts'
import type { RunWriter } from './run-writer.ts'

/** Statements on a run. They are safe to repeat, because each write expects a stamp that it replaces. */
export type Statement<Result> = (store: RunStore, signal: AbortSignal) => Promise<Result>

/** A statement is late after a sixth of the lease, which for a renewal leaves half of it. */
const LATE_SHARE = 1 / 6
const LATE_MS_MIN = 100
/** Bounds on the time limit of any other attempt, in ms. */
const ATTEMPT_MS_MIN = 2_000
const ATTEMPT_MS_MAX = 120_000
/** Of this many attempts, the first uses the pool. The worker's connection gets two, because the first may find it silent. */
const ATTEMPTS_PER_ROUND = 3

/**
 * Chooses the connection and the time limit for each statement of one execution.
 *
 * Statements use the application's pool, and writes share batches there. One that is late or fails there is given up, and the
 * execution uses the worker's own connection until a write is answered. If that fails too, both are tried in turn.
 */
export class Statements {
  readonly #pooled: RunStore
  readonly #own: RunStore | undefined
  readonly #writer: RunWriter
  readonly #leaseMs: number
  /** Number of failed statements since the last write that was answered. */
  #failures = 0
  /** The writes among them. A read was answered between any two, so the write is slow, and the database is not silent. */
  #failedWrites = 0

  constructor(pooled: RunStore, own: RunStore | undefined, writer: RunWriter, leaseMs: number) {
    this.#writer = writer
    this.#pooled = pooled
    this.#own = own
    this.#leaseMs = leaseMs
  }

  get failures(): number {
    return this.#failures
  }

  /** A write that follows a failure is sent alone, so that a row which keeps failing delays no other. */
  async write(write: Write, leaseEndMs: number, abandoned: AbortController): Promise<boolean> {
    const isBatched = this.#failures === 0 && !hasRelatives(write) && !this.#isUrgent(leaseEndMs)
    try {
      const isWritten = await (isBatched
        ? this.#writer.write(write)
        : this.send(
            (store, limit) => store.replace(write, limit, this.#leaseMs),
            leaseEndMs,
            abandoned.signal,
          ))
      this.#failures = 0
      this.#failedWrites = 0
      return isWritten
    } catch (error) {
      if (isBatched) this.#failures++
      this.#failedWrites++
      throw error
    }
  }

  async send<Result>(statement: Statement<Result>, leaseEndMs: number, signal: AbortSignal): Promise<Result> {
    const { store, timeoutMs } = this.#route(leaseEndMs)
    try {
      return await withDeadline('storing a run', (limit) => statement(store, limit), timeoutMs, signal)
    } catch (error) {
      this.#failures++
      throw error
    }
  }

  #route(leaseEndMs: number): { readonly store: RunStore; readonly timeoutMs: number } {
    const firstMs = firstAttemptMs(this.#leaseMs, this.#own !== undefined)
    if (this.#own === undefined) return { store: this.#pooled, timeoutMs: limitOf(firstMs, this.#failures) }

    if (this.#failures > 0) {
      const store = this.#failures % ATTEMPTS_PER_ROUND === 0 ? this.#pooled : this.#own
      return { store, timeoutMs: limitOf(firstMs, Math.max(0, this.#failedWrites - 1)) }
    }
    return this.#isUrgent(leaseEndMs)
      ? { store: this.#own, timeoutMs: limitOf(firstMs, 0) }
      : { store: this.#pooled, timeoutMs: firstMs }
  }

  /** After slow reads or a blocked event loop, no time is left to wait for the pool. */
  #isUrgent(leaseEndMs: number): boolean {
    return this.#own !== undefined && leaseEndMs - this.#pooled.clock.nowMs() < this.#leaseMs / 2
  }
}

/** The time limit of a statement's first attempt, which uses the pool. */
export function firstAttemptMs(leaseMs: number, hasOwnConnection: boolean): number {
  return hasOwnConnection ? Math.max(LATE_MS_MIN, Math.ceil(leaseMs * LATE_SHARE)) : limitOf(leaseMs / 2, 0)
}

function limitOf(firstMs: number, doublings: number): number {
  return backoffMs(Math.max(ATTEMPT_MS_MIN, Math.ceil(firstMs)), ATTEMPT_MS_MAX, doublings)
}
