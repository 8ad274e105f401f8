import type { TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../protocols/consensus/index.ts'
import type { PostgresClient } from '../../../sql/connection/index.ts'
import { openPostgres } from '../../../sql/connection/postgres/index.ts'
import { Migration, type SessionSource } from '../../../sql/index.ts'
import { checkSchemaOption, selectJson } from '../../../sql/internal.ts'
import { selectOnPrimary } from '../../resource/postgres/primary.ts'
import type {
  CommitRecord,
  CoordinatorInfo,
  CoordinatorLease,
  DecisionLog,
  DecisionLogView,
} from '../decision-log.ts'
import { newCoordinatorId } from '../epochs.ts'
import type { SagaLog } from '../saga-log.ts'
import { type Query, returningSagaTable } from '../saga-table.ts'
import { type LeaseRows, SqlLease } from '../sql-lease.ts'
import { SqlSagaLog } from '../sql-saga-log.ts'
import { ConnectionPool } from './connection-pool.ts'
import {
  checkNoLogLeftBehind,
  inSchema,
  type LogEngine,
  type LogQueries,
  readingOnPrimary,
} from './log-schema.ts'
import { withPoolerAdvice } from './pooler-advice.ts'
import * as statements from './statements.ts'

/** The options of `connect` that only a PostgreSQL log has. */
export interface PostgresLogSetup {
  readonly createTables?: boolean
  readonly schema?: string | undefined
}

interface CoordinatorRow {
  readonly name: string
  readonly epoch: string
}

/** The decision log in two PostgreSQL tables. Row locks fence the writes, and the server's clock times the leases. */
export class PostgresDecisionLog implements DecisionLog {
  readonly sagas: SagaLog
  answers = 0
  readonly #engine: LogEngine
  /** For the check at the start, which decides nothing. On a standby, the `acquire` that follows it fails. */
  readonly #view: PostgresLogView
  /** Separate connections, so that saga writes do not delay decisions. */
  readonly #sagaPool: ConnectionPool
  readonly #databases: readonly string[]
  readonly #leaseMs: number

  private constructor(
    engine: LogEngine,
    sagaPool: ConnectionPool,
    databases: readonly string[],
    leaseMs: number,
  ) {
    this.sagas = sagasOf(readingOnPrimary(sagaPool), leaseMs)
    const primary = readingOnPrimary(engine)
    const counted = <Rows>(rows: Rows): Rows => {
      this.answers++
      return rows
    }
    this.#engine = {
      query: async (...statement) => counted(await primary.query(...statement)),
      repeat: async (...statement) => counted(await primary.repeat(...statement)),
      close: () => engine.close(),
    }
    this.#view = new PostgresLogView(engine)
    this.#sagaPool = sagaPool
    this.#databases = databases
    this.#leaseMs = leaseMs
  }

  /** Opens the log for a process that has these databases. Creates the tables if needed. */
  static async open(
    to: string | PostgresClient,
    databases: readonly string[],
    leaseMs: number,
    setup: PostgresLogSetup = {},
  ): Promise<PostgresDecisionLog> {
    const { schema } = setup
    const engine = await openEngine(to, schema, databases, (opened) => createTables(opened, setup))
    try {
      return new PostgresDecisionLog(engine, await ConnectionPool.open(to, schema), databases, leaseMs)
    } catch (error) {
      await engine.close()
      throw error
    }
  }

  async acquire(): Promise<CoordinatorLease> {
    const values = [this.#databases, this.#leaseMs]
    const [reused] = await this.#engine.query<CoordinatorRow>(statements.ACQUIRE_ANY, values)
    if (reused) return this.#leaseOf(reused)

    const [created] = await this.#engine.query<CoordinatorRow>(statements.CREATE_COORDINATOR, [
      ...values,
      newCoordinatorId(),
    ])
    return this.#leaseOf(created!)
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const values = [this.#databases, this.#leaseMs, names, own]
    const rows = await this.#engine.repeat<CoordinatorRow>(
      'fenbu_acquire',
      statements.ACQUIRE_EXPIRED,
      values,
    )
    return Promise.all(rows.map((row) => this.#leaseOf(row)))
  }

  coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    return this.#view.coordinators(databases)
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    const rows = await this.#engine.repeat<{ name: string }>('fenbu_known', statements.KNOWN, [names])
    return rows.map(({ name }) => name)
  }

  async close(): Promise<void> {
    await Promise.all([this.#engine.close(), this.#sagaPool.close()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Reads the decisions after the lease is acquired, when the previous owner can add no more. */
  async #leaseOf({ name, epoch }: CoordinatorRow): Promise<CoordinatorLease> {
    const records = await new PostgresLogView(this.#engine).decided(name)
    return new SqlLease(leaseRowsOf(this.#engine, name, Number(epoch), this.#leaseMs), records)
  }
}

/** Access to the same tables without a lease. */
export class PostgresLogView implements DecisionLogView {
  readonly sagas: SagaLog
  readonly #engine: LogEngine

  constructor(engine: LogEngine) {
    this.sagas = sagasOf(engine, 0)
    this.#engine = engine
  }

  static async open(
    to: string | PostgresClient,
    schema: string | undefined,
    databases: readonly string[] | undefined,
  ): Promise<PostgresLogView> {
    checkSchemaOption('the decision log', schema, true)
    const engine = await openEngine(to, schema, databases)
    try {
      // Not `readingOnPrimary`, because an operator's role may only be allowed to read.
      await selectOnPrimary(engine, 'select')
      return new PostgresLogView(engine)
    } catch (error) {
      await engine.close()
      throw error
    }
  }

  coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    return selectJson<CoordinatorInfo>(this.#engine, statements.COORDINATORS, [databases])
  }

  async forgetIdentity(database: string, gone: readonly string[]): Promise<void> {
    await this.#engine.query(statements.FORGET_IDENTITY, [database, gone])
  }

  async decided(coordinator: string): Promise<readonly CommitRecord[]> {
    const rows = await selectJson<{ transaction: TransactionId; databases: NodeId[] }>(
      this.#engine,
      statements.DECIDED,
      [coordinator],
    )
    return rows.map(({ transaction, databases }) => ({
      type: 'commit',
      transaction,
      participants: databases,
    }))
  }

  async committed(transactions: readonly string[]): Promise<readonly string[]> {
    const rows = await this.#engine.query<{ transaction: string }>(statements.DECIDED_OF, [transactions])
    return rows.map(({ transaction }) => transaction)
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

async function openEngine(
  to: string | PostgresClient,
  schema: string | undefined,
  databases: readonly string[] | undefined,
  prepare?: (engine: LogEngine) => Promise<void>,
): Promise<LogEngine> {
  const engine = await openPostgres(to)
  try {
    if (databases) await checkNoLogLeftBehind(engine, schema, databases)
    await prepare?.(engine)
    return inSchema(withPoolerAdvice(engine), schema)
  } catch (error) {
    await engine.close()
    throw error
  }
}

async function createTables(
  engine: LogEngine,
  { createTables = true, schema }: PostgresLogSetup,
): Promise<void> {
  const use: SessionSource = (work) => work(engine)
  await new Migration({
    dialect: 'postgres',
    module: 'log',
    tables: statements.LOG_TABLES.map((table) => ({ ...table, schema: schema && `"${schema}"` })),
    createsTables: createTables,
    read: use,
    change: use,
  }).run()
}

function sagasOf(connections: LogQueries, leaseMs: number): SagaLog {
  const query: Query = (text, values, { name, byIndex = false } = {}) =>
    name ? connections.repeat(name, text, values) : connections.query(text, values, { byIndex })
  return new SqlSagaLog(returningSagaTable(query, statements.SAGA_SQL), leaseMs)
}

function leaseRowsOf(engine: LogEngine, name: string, epoch: number, leaseMs: number): LeaseRows {
  /** The last batch, to recognise a retry. */
  let lastDecided: string | undefined
  return {
    name,
    epoch,
    async decide(commits) {
      const transactions = commits.map(({ transaction }) => transaction).join(' ')
      const databases = commits.map(({ participants }) => participants.join()).join(' ')
      const values = [name, epoch, transactions, databases]

      // A retry needs another statement, because the failed attempt may have inserted the rows.
      if (transactions === lastDecided)
        return (await engine.query(statements.DECIDE_AGAIN, values)).length > 0

      lastDecided = transactions
      return (await engine.repeat('fenbu_decide', statements.DECIDE, values)).length > 0
    },
    async forget(transactions) {
      const values = [name, epoch, transactions.join(' ')]
      return (await engine.query(statements.FORGET, values, { byIndex: true })).length > 0
    },
    async renew() {
      // It may overtake queued writes, because each checks the epoch itself. A later release does not overtake it.
      const rows = await engine.repeat('fenbu_renew', statements.RENEW, [name, leaseMs, epoch], {
        isRenewal: true,
      })
      return rows.length > 0
    },
    async release(isFinished) {
      await engine.query(statements.RELEASE, [name, epoch, isFinished])
    },
  }
}
