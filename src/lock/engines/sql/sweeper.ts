import { BackgroundTask } from '../../../platform/base/index.ts'
import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import type { LockRows } from './lock-rows.ts'

/** Each enqueue adds at most one row, and a batch covers ten times as many. */
const ENTRIES_PER_SWEEP = 500
/** Deadline of a batch, in ms. It includes the wait behind other statements, each of which has a timeout of its own. */
const SWEEP_TIMEOUT_MS = 30_000
const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 60_000

/**
 * Deletes the rows of locks that have not been used for a day. It works in batches, so that no statement holds
 * up the others on the same connection for long.
 */
export class Sweeper {
  readonly #rows: LockRows
  readonly #task: BackgroundTask
  #entries = 0
  #isStarting = false

  constructor(rows: LockRows) {
    this.#rows = rows
    this.#task = new BackgroundTask(nodeTaskWorld, {
      run: (signal) => this.#sweep(signal),
      timeoutMs: SWEEP_TIMEOUT_MS,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: new TaskLog(`sweep of unused locks in ${rows.url}`),
    })
  }

  /** Sweeps on behalf of processes that end before they have reached a batch. */
  start(): void {
    this.#isStarting = true
    this.#task.wake()
  }

  countEntry(): void {
    if (++this.#entries % ENTRIES_PER_SWEEP === 0) this.#task.wake()
  }

  close(): Promise<void> {
    return this.#task.finish()
  }

  #sweep(signal: AbortSignal): Promise<void> {
    const isFirst = this.#isStarting
    this.#isStarting = false
    return this.#rows.sweep(isFirst, signal)
  }
}
