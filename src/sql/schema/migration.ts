import { backoffMs, isFenbuError, shownError, sleep } from '../../platform/base/index.ts'
import { engineError, type SqlDialect } from '../../platform/engines/index.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { classifySqlError } from '../connection/index.ts'
import { warningOfWait } from '../lock-wait.ts'
import type { StatementSession } from '../session.ts'
import {
  CATALOG_READERS,
  type FoundTable,
  type PlacedTable,
  type Privilege,
  qualifiedName,
} from './catalog.ts'
import { DDL } from './ddl.ts'
import { migrateCommand, missingTable } from './definitions.ts'
import { lacksPrivilege } from './privileges.ts'

/** Lends a session outside of any transaction. */
export type SessionSource = <Result>(work: (session: StatementSession) => Promise<Result>) => Promise<Result>

export interface MigrationOptions {
  readonly dialect: SqlDialect
  /** The module's name in `fenbu schema`, for the command in an error. */
  readonly module: string | undefined
  readonly tables: readonly PlacedTable[]
  /** False if a missing or outdated table is an error. */
  readonly createsTables: boolean
  /** The privileges that the role needs, by the name of the table. */
  readonly privileges?: Readonly<Record<string, readonly Privilege[]>> | undefined
  /** Time after which no further attempt starts while a table is in use, in ms. */
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** Lends a session for the catalog, whose statements commit by themselves. */
  readonly read: SessionSource
  /** Lends a session for DDL. On MySQL it has one connection, or else `avoidsSettings`. */
  readonly change: SessionSource
}

export interface TablePlan {
  readonly table: PlacedTable
  readonly state: 'current' | 'missing' | 'outdated'
  /** The definitions of the columns that an existing table lacks. */
  readonly columns: readonly string[]
  readonly found: FoundTable
}

/** The default of `waitMs`. */
export const MIGRATION_WAIT_MS = 20_000
/** The pause after a lock timeout, in which the writers that have queued catch up. */
const BACKOFF_MS = 1_000
const BACKOFF_MS_MAX = 4_000

const HOLDER = 'an open or prepared transaction that has used the table'

/**
 * Brings tables to their definitions, at the start of a module and in `fenbu schema migrate`.
 *
 * It removes no data, and it plans each step from the catalog. So it continues after a crash, and when a step fails because another process
 * has just taken it, the next plan no longer has that step. It holds no connection and no lock between two attempts.
 */
export class Migration {
  readonly #options: MigrationOptions

  constructor(options: MigrationOptions) {
    this.#options = options
  }

  /** Compares each table with its definition, in one statement. */
  async plan(): Promise<readonly TablePlan[]> {
    const { dialect, tables, createsTables, read } = this.#options
    const catalog = await read((session) => CATALOG_READERS[dialect](session, tables))
    return tables.map((table, at) => {
      const found = catalog[at]!
      if (found.columns.length === 0) return { table, found, state: 'missing', columns: [] }

      const added = (table.upgrades ?? []).flatMap(({ columns }) => columns)
      const columns = added.filter((column) => !found.columns.includes(column.split(' ')[0]!))
      const isOutdated = columns.length > 0 || (createsTables && lacksIndex(table, found))
      return { table, found, state: isOutdated ? 'outdated' : 'current', columns }
    })
  }

  /** Returns the plan, or fails with `ENGINE_TABLE_MISSING` if the catalog shows that `run` would. It changes nothing. */
  async check(): Promise<readonly TablePlan[]> {
    const { module, tables, createsTables, privileges } = this.#options
    const plans = await this.plan().catch((error) => Promise.reject(this.#explained(tables[0]!, error)))
    for (const { table, state, found } of plans) {
      const name = qualifiedName(table)
      if (state !== 'current' && !createsTables) throw missingTable(name, module)
      if (state !== 'current' && !found.mayChange) {
        const right = state === 'missing' ? 'may not create it' : 'does not own it'
        throw this.#refusal(table, `the role ${right} (permission denied); as a role that may`)
      }

      const denied = found.denied.filter((each) => privileges?.[table.name]?.includes(each)).join(', ')
      if (denied !== '') {
        const text = `the role lacks privileges on the table ${name}; as its owner, run: grant ${denied} on ${name} to ROLE`
        throw engineError('ENGINE_TABLE_MISSING', text)
      }
    }
    return plans
  }

  /** Creates the missing tables and adds the missing columns. Returns the plan from before. Fails like `check`. */
  async run(): Promise<readonly TablePlan[]> {
    const plans = await this.check()

    // Upgrades come first, because they need more rights, and may time out.
    for (const plan of plans.filter(({ state }) => state === 'outdated'))
      await warningOfWait(this.#complete(plan), `the migration of ${plan.table.name}`, HOLDER)
    for (const plan of plans.filter(({ state }) => state === 'missing')) await this.#complete(plan)
    return plans
  }

  async #complete(first: TablePlan): Promise<void> {
    const { dialect, signal, waitMs = MIGRATION_WAIT_MS } = this.#options
    const { table } = first
    const untilMs = nodeClock.monotonicMs() + waitMs
    const replan = async (): Promise<TablePlan> => (await this.plan()).find((plan) => plan.table === table)!

    for (let plan = first, timeouts = 0; plan.state !== 'current'; ) {
      const before = plan
      const [outcome] = await Promise.allSettled([this.#apply(plan)])
      if (outcome.status === 'fulfilled') {
        // The table may be that of an earlier release, whose process has created it first.
        if (!table.upgrades?.length) return
        plan = await replan()
        // A replica that answers the catalog query may lag.
        if (isSameStep(plan, before)) return
        continue
      }

      const { reason } = outcome
      const isBusy = isBusyError(dialect, reason)
      if (isBusy && nodeClock.monotonicMs() < untilMs) {
        const pauseMs = backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, timeouts++, Math.random())
        await sleep(nodeTimers, pauseMs, signal)
        plan = await replan()
        continue
      }

      plan = await replan().catch(() => before)
      if (!isSameStep(plan, before)) continue
      if (!isBusy) throw this.#explained(table, reason)
      const why = `${HOLDER} has blocked the change for ${waitMs} ms. End that transaction (fenbu tx list shows the prepared ones), or pause the consumers whose transactions overlap, and start again. To migrate beforehand`
      throw this.#refusal(table, why, reason)
    }
  }

  #apply({ table, columns }: TablePlan): Promise<void> {
    const { dialect, tables, change } = this.#options
    return change(async (session) => {
      if (columns.length === 0) return DDL[dialect].create(session, table, tables[0]!.name)
      const indexes = (table.upgrades ?? [])
        .filter((upgrade) => upgrade.columns.some((column) => columns.includes(column)))
        .flatMap((upgrade) => upgrade.indexes ?? [])
      if (await DDL[dialect].addColumns(session, qualifiedName(table), { columns, indexes })) return
      throw this.#refusal(
        table,
        'with sessionSettings: false, MySQL cannot limit the wait for its lock. Once',
      )
    })
  }

  #explained(table: PlacedTable, error: unknown): unknown {
    if (isFenbuError(error, 'ENGINE_TABLE_MISSING')) return error
    if (lacksPrivilege(error)) {
      const why = `the role lacks a privilege (${shownError(error)}). If the table is current, grant the role its privileges on it. Otherwise, as a role that may create and alter it`
      return this.#refusal(table, why, error)
    }
    if (classifySqlError(this.#options.dialect, driverErrorIn(error)) !== 'read-only') return error
    return this.#refusal(table, `the database is read-only (${shownError(error)}); on the primary`, error)
  }

  #refusal(table: PlacedTable, why: string, cause?: unknown): Error {
    const name = qualifiedName(table)
    const text = `the table ${name} is missing or outdated, and ${why}, run: ${migrateCommand(name, this.#options.module)}`
    return engineError('ENGINE_TABLE_MISSING', text, cause === undefined ? {} : { cause })
  }
}

/** True if a process has crashed between the creation of the table and that of an index. */
function lacksIndex({ create }: PlacedTable, { indexes }: FoundTable): boolean {
  const wanted = create.flatMap((text) => /^create index if not exists (\w+)/.exec(text)?.[1] ?? [])
  return indexes !== undefined && wanted.some((name) => !indexes.includes(name))
}

function isSameStep(one: TablePlan, other: TablePlan): boolean {
  return one.state === other.state && one.columns.length === other.columns.length
}

/** An SQLite file that has a prepared branch refuses a change of its schema with `TX_CONFLICT`. */
function isBusyError(dialect: SqlDialect, error: unknown): boolean {
  const kind = classifySqlError(dialect, driverErrorIn(error))
  return kind === 'lock-timeout' || kind === 'deadlock' || isFenbuError(error, 'TX_CONFLICT')
}

function driverErrorIn(error: unknown): unknown {
  return isFenbuError(error) ? driverErrorIn(error.cause) : error
}
