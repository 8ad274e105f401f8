import {
  type BackgroundTask,
  runWithTimeout,
  type TaskReporter,
  type TaskWorld,
} from '../platform/base/index.ts'
import { indexed, lacksPrivilege, type TableDefinition } from '../sql/index.ts'
import {
  admitted,
  checkNotHeld,
  closeTask,
  createSweep,
  ensureTables,
  findTable,
  IN_PROBLEM_LIST,
  isNested,
  RUN_TIMEOUT_MS,
  type Session,
  type TableDatabase,
  type TableSql,
  tableIn,
  txError,
} from '../sql/internal.ts'

export interface TableColumns {
  readonly name: string
  /** Its module in `fenbu schema`. */
  readonly module: string
  /** The primary key columns and the other columns. All hold text. */
  readonly key: readonly string[]
  readonly values: readonly string[]
  /** As in `TableDefinition`, with only the names of the columns. */
  readonly since?: string
  readonly upgrades?: TableDefinition['upgrades']
}

interface Definition extends TableColumns {
  readonly retentionMs: number
}

/** Interval of the sweep, in ms. */
const SWEEP_MS = 60_000
/** Delay of the first sweep after `startSweep`, in ms. The transaction that has called it has usually ended by then. */
const FIRST_SWEEP_MS = 1_000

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
    const removeBatch = (session: Session): Promise<boolean> => this.#removeBatch(session)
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

  /** Like `create`, with a time limit of its own. */
  async createInTime(): Promise<void> {
    const timedOut = (): Error =>
      txError(
        'TX_UNAVAILABLE',
        `${this.name} was not opened: no answer from ${this.#database.name} within ${RUN_TIMEOUT_MS} ms`,
      )
    await runWithTimeout(this.#world.timers, { timeoutMs: RUN_TIMEOUT_MS, timedOut }, (signal) =>
      this.create(signal),
    )
  }

  /** Adds the missing columns if the table exists, so that a failure stops the start of the process and not its first use. */
  async upgrade(): Promise<void> {
    const { name, upgrades = [] } = this.#definition
    // A role without access to the schema cannot have used the table.
    const columns = await findTable(this.#database, name).then(
      (found) => found.columns,
      (error): readonly string[] | Promise<never> => (lacksPrivilege(error) ? [] : Promise.reject(error)),
    )
    const isOutdated = upgrades.some((upgrade) => upgrade.columns.some((each) => !columns.includes(each)))
    if (columns.length > 0 && isOutdated) await this.#ensure({})
  }

  /** Replaces `open` for a caller that has just written to the table. */
  startSweep(): void {
    if (!this.#isOpen) this.#sweep.schedule(FIRST_SWEEP_MS)
    this.#isOpen = true
  }

  /** Stops the sweep. */
  close(): Promise<void> {
    return closeTask(this.#world.timers, this.#sweep)
  }

  async #open(): Promise<void> {
    try {
      await this.createInTime()
    } catch (error) {
      this.#opened = undefined
      throw error
    }
    this.#isOpen = true
    this.#sweep.wake()
  }

  #ensure(options: { session?: Session; signal?: AbortSignal }): Promise<void> {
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

export function definitionOf(table: TableColumns, sql: TableSql): TableDefinition {
  const { name, key, values, since, upgrades = [] } = table
  const textColumn = (column: string): string => `${column} ${sql.types.text}`
  const columns = [
    ...key.map((column) => `${column} ${sql.types.key}`),
    ...values.map(textColumn),
    `made_ms bigint not null default (${sql.nowMs})`,
  ]
  const definition = indexed(sql.dialect, name, columns.join(', '), 'made_ms', {
    keys: [`primary key (${key.join(', ')})`],
    upgrades: upgrades.map((upgrade) => ({ ...upgrade, columns: upgrade.columns.map(textColumn) })),
  })
  return since === undefined ? definition : { ...definition, since }
}
