import type { PostgresEngine } from '../../../engines/index.ts'
import type { LockStatements } from './statements.ts'

/** Each enqueue adds at most one row, and pays for the examination of ten. */
const ENTRIES_PER_SWEEP = 100
const ROWS_PER_SWEEP = 1_000
const ROWS_AT_START = 10_000

/**
 * Deletes the rows of locks that have not been used for a day. It walks the primary key in batches, so that no statement holds
 * up the renewals on the same connection for long. A batch that fails is repeated by the next sweep.
 */
export class Sweeper {
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements
  #entries = 0
  /** The last queue that was examined. */
  #cursor = ''

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#engine = engine
    this.#statements = statements
  }

  /** Sweeps on behalf of processes that end before they have reached a batch. */
  async start(): Promise<void> {
    await this.#engine.query(this.#statements.sweep, [ROWS_AT_START]).catch(() => {})
  }

  countEntry(): void {
    if (++this.#entries % ENTRIES_PER_SWEEP === 0) this.#sweep().catch(() => {})
  }

  async #sweep(): Promise<void> {
    const values = [this.#cursor, ROWS_PER_SWEEP]
    const [row] = await this.#engine.query<{ last: string; examined: string }>(
      this.#statements.sweepAfter,
      values,
    )
    this.#cursor = Number(row!.examined) < ROWS_PER_SWEEP ? '' : row!.last
  }
}
