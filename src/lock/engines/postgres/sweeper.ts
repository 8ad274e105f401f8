import { BackgroundTask } from '../../../platform/base/index.ts'
import { nodeTaskWorld } from '../../../platform/engines/index.ts'
import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import type { LockStatements } from './statements.ts'

/** Each enqueue adds at most one row, and pays for the examination of ten. */
const ENTRIES_PER_SWEEP = 500
const ROWS_PER_SWEEP = 5_000
const ROWS_AT_START = 10_000
/** Deadline of a batch, in ms. It includes the wait behind other statements, each of which has a timeout of its own. */
const SWEEP_TIMEOUT_MS = 30_000
const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 60_000

/**
 * Deletes the rows of locks that have not been used for a day. It walks the primary key in batches, so that no statement holds
 * up the others on the same connection for long.
 */
export class Sweeper {
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements
  readonly #task: BackgroundTask
  #entries = 0
  #isStarting = false
  /** The last queue that was examined. */
  #cursor = ''

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#engine = engine
    this.#statements = statements
    this.#task = new BackgroundTask(nodeTaskWorld, {
      run: (signal) => this.#sweep(signal),
      timeoutMs: SWEEP_TIMEOUT_MS,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: new TaskLog(`sweep of unused locks in ${engine.url}`),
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

  async #sweep(signal: AbortSignal): Promise<void> {
    if (this.#isStarting) {
      this.#isStarting = false
      await this.#engine.query(this.#statements.sweep, [ROWS_AT_START], { signal })
      return
    }
    const [row] = await this.#engine.query<{ last: string; examined: string }>(
      this.#statements.sweepAfter,
      [this.#cursor, ROWS_PER_SWEEP],
      { signal },
    )
    this.#cursor = Number(row!.examined) < ROWS_PER_SWEEP ? '' : row!.last
  }
}
