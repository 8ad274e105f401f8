import {
  type BackgroundTask,
  runWithTimeout,
  type TaskReporter,
  type TaskWorld,
} from '../../platform/base/index.ts'
import { indexed, type TableDefinition } from '../../platform/sql/index.ts'
import type { Session, TableDatabase, TableSql } from '../../platform/sql/internal.ts'
import {
  admitted,
  closeTask,
  ensureTables,
  IN_PROBLEM_LIST,
  inContext,
  isNested,
  OWN_CHECKOUT,
  RUN_TIMEOUT_MS,
  tableIn,
  txError,
} from '../../platform/sql/internal.ts'
import { checkNotHeld } from '../run/propagation.ts'
import { createSweep } from './sweep.ts'

export interface TableColumns {
  readonly name: string
  /** Its module in `fenbu schema`. */
  readonly module: string
  /** The primary key columns and the other columns. All hold text. */
  readonly key: readonly string[]
  readonly values: readonly string[]
}

interface Definition extends TableColumns {
  readonly retentionMs: number
}

/** Interval of the sweep, in ms. */
const SWEEP_MS = 60_000

/**
 * One of fenbu's own tables. It is created on first use. From then on a background task deletes the rows that are older
 * than the retention period, so a row may outlive that period.
 */
export class ExpiringTable {
  readonly #database: TableDatabase
  readonly #definition: Definition
  readonly #world: TaskWorld
  readonly #sweep: BackgroundTask
  #opened: Promise<void> | undefined
  #isOpen = false

  constructor(
    database: TableDatabase,
    definition: Definition,
    world: TaskWorld,
    reporter: TaskReporter = IN_PROBLEM_LIST,
  ) {
    this.#database = database
    this.#definition = definition
    this.#world = world
    // The admission must not take the sweep for a query that a transaction waits for.
    const removeBatch = (session: Session): Promise<boolean> =>
      inContext(OWN_CHECKOUT, () => this.#removeBatch(session))
    this.#sweep = createSweep(database, world, { intervalMs: SWEEP_MS, reporter, removeBatch })
  }

  /** Its qualified name, for statements. */
  get name(): string {
    return tableIn(this.#database, this.#definition.name)
  }

  /** The failure of the last sweep, if any, as an entry of a problem list. */
  get problems(): readonly (readonly [what: string, why: unknown])[] {
    const { problem } = this.#sweep
    const what = `expired rows of ${this.#definition.name} in ${this.#database.name} pile up`
    return problem === undefined ? [] : [[what, problem]]
  }

  /** Creates the table and starts the sweep, once. Must be called before a transaction uses the database. */
  async open(): Promise<void> {
    checkNotHeld(this.#database)
    if (this.#isOpen) return

    const { name, pool } = this.#database
    const opened = (): Promise<void> => (this.#opened ??= this.#open())
    // Without a permit, nested work on a pool that is too small would wait here instead of being refused.
    await (pool && isNested() ? admitted(pool, name, opened) : opened())
  }

  /** Creates the table if it is absent. */
  create(signal: AbortSignal): Promise<void> {
    return this.#ensure({ signal })
  }

  /** Stops the sweep. */
  close(): Promise<void> {
    return closeTask(this.#world.timers, this.#sweep)
  }

  async #open(): Promise<void> {
    const timedOut = (): Error =>
      txError(
        'TX_UNAVAILABLE',
        `${this.name} was not opened: no answer from ${this.#database.name} within ${RUN_TIMEOUT_MS} ms`,
      )
    try {
      await runWithTimeout(this.#world.timers, { timeoutMs: RUN_TIMEOUT_MS, timedOut }, (signal) =>
        this.create(signal),
      )
    } catch (error) {
      this.#opened = undefined
      throw error
    }
    this.#isOpen = true
    this.#sweep.wake()
  }

  #ensure(options: { session: Session } | { signal: AbortSignal }): Promise<void> {
    const table = definitionOf(this.#definition, this.#database.dialect.tables!)
    return ensureTables(this.#database, this.#definition.module, [table], options)
  }

  /** Also recreates a table that was dropped, as by the reset of a development database. */
  async #removeBatch(session: Session): Promise<boolean> {
    const { key, retentionMs } = this.#definition
    const { removeExpired, nowMs } = this.#database.dialect.tables!
    await this.#ensure({ session })
    return removeExpired(session, this.name, { key, column: 'made_ms', before: `${nowMs} - ${retentionMs}` })
  }
}

export function definitionOf({ name, key, values }: TableColumns, sql: TableSql): TableDefinition {
  const columns = [
    ...key.map((column) => `${column} ${sql.types.key}`),
    ...values.map((column) => `${column} ${sql.types.text}`),
    `made_ms bigint not null default (${sql.nowMs})`,
  ]
  return indexed(sql.dialect, name, columns.join(', '), 'made_ms', {
    keys: [`primary key (${key.join(', ')})`],
  })
}
