import type { SqlDialect } from '../../../platform/engines/index.ts'
import { typeOrmObserver } from '../bypass/typeorm.ts'
import { releasing } from '../failed-transaction.ts'
import { behindSavepoint, TransactionEnded } from '../open-check.ts'
import type { BorrowedConnection, Orm, PooledConnection, Query, TransactionOptions } from '../orm.ts'
import { checkPrivateMembers } from '../private-members.ts'
import { overriding } from '../proxy/callbacks.ts'
import { driverProxy } from '../proxy/driver-proxy.ts'
import { hasMethods, unsupported } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'
import { CHECKED_COMMIT, pgInsert } from './pg.ts'
import { type SqliteHandle, sqliteOrm, whenIdle } from './sqlite.ts'

export interface DataSource extends Transactor {
  readonly options: { readonly type: string }
  readonly isInitialized: boolean
  createQueryRunner(): QueryRunner
}

interface Transactor {
  transaction<Result>(work: (manager: object) => Promise<Result>): Promise<Result>
  transaction<Result>(isolation: string, work: (manager: object) => Promise<Result>): Promise<Result>
}

interface QueryRunner {
  readonly manager: Transactor
  readonly isTransactionActive: boolean
  readonly isReleased: boolean
  connect(): Promise<object>
  release(): Promise<void>
  startTransaction(): Promise<void>
  rollbackTransaction(): Promise<void>
  query(
    text: string,
    values: unknown[],
    isStructured: true,
  ): Promise<{ readonly records?: readonly object[]; readonly raw?: unknown }>
}

const DIALECTS: Readonly<Record<string, SqlDialect>> = {
  postgres: 'postgres',
  mysql: 'mysql',
  mariadb: 'mysql',
  'better-sqlite3': 'sqlite',
}

export function isDataSource(client: object): client is DataSource {
  return hasMethods(client, 'createQueryRunner', 'transaction', 'initialize')
}

export async function typeOrm(where: string, source: DataSource): Promise<Orm> {
  const { type } = source.options
  const dialect = DIALECTS[type]
  if (dialect === undefined)
    throw unsupported(where, `TypeORM of the type ${type}`, `use one of ${Object.keys(DIALECTS).join(', ')}`)
  if (!source.isInitialized)
    throw unsupported(where, 'a DataSource that is not initialized', 'await its initialize() first')
  if (dialect === 'sqlite') return onSqlite(source)
  checkPrivateMembers('TypeORM', { 'a QueryRunner.query that calls connect': await usesConnect(source) })

  return {
    name: 'TypeORM',
    dialect,
    async queryIn(transaction) {
      const runner = runnerOf(transaction)
      return runner.isTransactionActive === true ? queryOf(runner, dialect) : undefined
    },
    insertIn: async (transaction) =>
      (dialect === 'mysql' ? mysqlInsertOf : pgInsertOf)(runnerOf(transaction)),
    async transaction(work, options = {}) {
      const runner = source.createQueryRunner()
      const begun = (manager: object): ReturnType<typeof work> =>
        options.guard ? intercepted(runner, dialect, options, () => work(manager)) : work(manager)
      return releasing(dialect, await connectionOf(runner), options, () =>
        options.isolation
          ? runner.manager.transaction(options.isolation.toUpperCase(), begun)
          : runner.manager.transaction(begun),
      )
    },
    take: () => borrow(source),
    borrow: () => borrow(source),
    checkout: [source, 'createQueryRunner'],
    observer: typeOrmObserver(source),
  }
}

function queryOf(runner: QueryRunner, dialect: SqlDialect): Query {
  return async (text, values) => {
    const { records = [], raw } = await runner.query(text, [...values], true)
    return dialect === 'mysql' && records.length === 0 ? mysqlRowsOf(raw) : records
  }
}

/** `query` drops the rows of a message with several statements. */
function pgInsertOf(runner: QueryRunner): Query {
  return async (text, values) => {
    const insert = pgInsert(await runner.connect())
    if (runner.isTransactionActive && !runner.isReleased) return insert(text, values)
    throw new TransactionEnded()
  }
}

async function mysqlInsertOf(runner: QueryRunner): Promise<Query | undefined> {
  const checked = behindSavepoint(await runner.connect())
  return checked && queryOf(overriding(runner, { connect: async () => checked }), 'mysql')
}

/** Whether the statements of a query runner follow a replaced `connect`. If they do, this one is never sent. */
async function usesConnect(source: DataSource): Promise<boolean> {
  let isCalled = false
  const connect = (): Promise<never> => {
    isCalled = true
    return Promise.reject(new Error('no connection'))
  }
  const runner = Object.assign(source.createQueryRunner(), { connect })
  await runner.query('select 1', [], true).catch(() => {})
  await runner.release()
  return isCalled
}

/** A transaction is an `EntityManager`, or its `QueryRunner`. */
function runnerOf(transaction: object): QueryRunner {
  return (transaction as { queryRunner?: QueryRunner }).queryRunner ?? (transaction as QueryRunner)
}

/** A query runner gets the connection of every statement from `connect`. */
async function intercepted<Result>(
  runner: QueryRunner,
  dialect: SqlDialect,
  options: TransactionOptions,
  work: () => Promise<Result>,
): Promise<Result> {
  const connection = await runner.connect()
  const proxy = driverProxy(dialect, connection, options)
  runner.connect = async () => proxy
  try {
    const result = await work()
    // Subscribers may send statements before and after the commit.
    const committing = dialect === 'postgres' ? withCheckedCommit(connection) : connection
    runner.connect = async () => committing
    return result
  } catch (error) {
    // TypeORM would release an open transaction if a subscriber fails, or if a nested transaction was abandoned.
    await runner.rollbackTransaction().catch(() => {})
    if (runner.isTransactionActive) await runner.query('ROLLBACK', [], true).catch(() => {})
    throw error
  }
}

function withCheckedCommit(connection: object): object {
  const client = connection as { query(statement: unknown, ...rest: unknown[]): unknown }
  const query: typeof client.query = (statement, ...rest) =>
    statement === 'COMMIT' ? client.query(CHECKED_COMMIT) : client.query(statement, ...rest)
  return overriding(client, { query })
}

/** All users of an SQLite source share one query runner, on which a second transaction would become a savepoint. */
async function onSqlite(source: DataSource): Promise<Orm> {
  const shared = source.createQueryRunner()
  const database = (await shared.connect()) as SqliteHandle
  const driver = sqliteOrm(database)
  const reopening = async (error: unknown): Promise<never> => {
    // After SQLite has rolled back, TypeORM's ROLLBACK would fail, and its runner would stay in the transaction for ever.
    if (!(await driver.queryIn(database))) database.exec('begin')
    throw error
  }
  return {
    ...driver,
    name: 'TypeORM',
    queryIn: async (transaction) =>
      runnerOf(transaction).isTransactionActive === true ? driver.queryIn(database) : undefined,
    transaction: (work) =>
      whenIdle(
        () => shared.isTransactionActive,
        () => source.transaction((manager) => work(manager).catch(reopening)),
      ),
  }
}

async function connectionOf(runner: QueryRunner): Promise<PooledConnection> {
  const release = (): void => void runner.release()
  try {
    return { connection: await runner.connect(), release }
  } catch (error) {
    release()
    throw error
  }
}

async function borrow(source: DataSource): Promise<BorrowedConnection> {
  return {
    ...(await connectionOf(source.createQueryRunner())),
    async bind(proxy) {
      const runner = Object.assign(source.createQueryRunner(), { connect: async () => proxy })
      await runner.startTransaction()
      return runner.manager
    },
  }
}
