import { type Clock, shownError, type TaskReporter } from '../platform/base/index.ts'
import { driverErrorOf, isReadOnlyError } from './clients/internal.ts'
import { classifySqlError } from './connection/index.ts'
import { txError } from './errors.ts'
import { type TableDatabase, withSession } from './table-database.ts'

/** Least time between two checks of a writable server, and of a read-only one, in ms. */
const INTERVAL_MS = 5_000
const RETRY_MS = 1_000
/** Bounds on the checks that follow at once when a server is first found read-only: their number, and their time in ms. */
const REPLACED_MAX = 32
const REPLACING_MS = 1_000

/**
 * Notices that the connections of a relay or a worker lead to a read-only server.
 *
 * A demoted MySQL primary keeps its connections, and answers polls with its old rows. A process that only polls
 * would never write, and so would never learn of it. Each refused check destroys its connection, so that the pool
 * opens a new one. The owner calls `run` before its polls, which costs no further connection.
 */
export class WritableCheck {
  /** Set while the server is read-only. The owner then claims no work, which a privileged account still could. */
  problem: Error | undefined
  readonly #database: TableDatabase
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #reporter: TaskReporter
  #checkedMs: number
  #failures = 0

  constructor(database: TableDatabase, clock: Pick<Clock, 'monotonicMs'>, reporter: TaskReporter) {
    this.#database = database
    this.#clock = clock
    this.#reporter = reporter
    this.#checkedMs = clock.monotonicMs()
  }

  get isDue(): boolean {
    const intervalMs = this.problem ? RETRY_MS : INTERVAL_MS
    const isNeeded = this.#database.dialect.tables?.checkWritable !== undefined
    return isNeeded && this.#clock.monotonicMs() - this.#checkedMs >= intervalMs
  }

  /** Sets or clears `problem`. Fails only if `signal` aborts. */
  async run(table: string, signal: AbortSignal): Promise<void> {
    const wasWritable = !this.problem
    this.#checkedMs = this.#clock.monotonicMs()
    await this.#check(table, signal)

    // The other connections of the pool probably lead to the same server.
    const untilMs = this.#clock.monotonicMs() + REPLACING_MS
    for (let replaced = 1; wasWritable && replaced < REPLACED_MAX; replaced++) {
      if (!this.problem || this.#clock.monotonicMs() >= untilMs) break
      await this.#check(table, signal)
    }
  }

  async #check(table: string, signal: AbortSignal): Promise<void> {
    const { tables } = this.#database.dialect
    try {
      await withSession(this.#database, async (session) => tables?.checkWritable?.(session, table), signal)
    } catch (error) {
      signal.throwIfAborted()
      if (isReadOnlyError('mysql', error)) return this.#report(driverErrorOf(error))

      // A table lock, as of a backup, hides the answer. An account without a write privilege is denied the
      // check, and the poll that follows reports any other failure.
      if (classifySqlError('mysql', driverErrorOf(error)) === 'lock-timeout') return
    }

    if (this.problem) this.#reporter.recovered()
    this.problem = undefined
    this.#failures = 0
  }

  #report(refusal: unknown): void {
    const text = `the server of ${this.#database.name} is read-only (${shownError(refusal)}): point the address of the pool at the primary; with Prisma or Kysely, also close the pool's connections`
    this.problem = txError('TX_UNAVAILABLE', text)
    this.#reporter.failed(this.problem, ++this.#failures)
  }
}
