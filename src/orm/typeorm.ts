import type { SqlDialect } from '../engines/index.ts'
import { interceptedConnection } from './intercepted-connection.ts'
import { TransactionEnded } from './open-check.ts'
import type { BorrowedConnection, Orm, TransactionOptions } from './orm.ts'
import { pgInsert } from './pg.ts'
import { hasMethods, unsupported } from './shape.ts'
import { type SqliteHandle, sqliteOrm, whenIdle } from './sqlite.ts'

export interface DataSource {
  readonly options: { readonly type: string }
  readonly isInitialized: boolean
  createQueryRunner(): QueryRunner
  transaction<Result>(work: (manager: object) => Promise<Result>): Promise<Result>
  transaction<Result>(isolation: string, work: (manager: object) => Promise<Result>): Promise<Result>
}

interface QueryRunner {
  readonly manager: object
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
  ): Promise<{ readonly records?: readonly object[] }>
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
  return {
    name: 'TypeORM',
    dialect,
    async queryIn(transaction) {
      const runner = runnerOf(transaction)
      if (runner.isTransactionActive !== true) return undefined
      return async (text, values) => (await runner.query(text, [...values], true)).records ?? []
    },
    // `query` drops the rows of a message with several statements.
    insertIn: async (transaction) => async (text, values) => {
      const runner = runnerOf(transaction)
      const insert = pgInsert(await runner.connect())
      if (runner.isTransactionActive && !runner.isReleased) return insert(text, values)
      throw new TransactionEnded()
    },
    transaction(work, options = {}) {
      const begun = (manager: object): ReturnType<typeof work> =>
        options.intercept
          ? intercepted(runnerOf(manager), dialect, options, () => work(manager))
          : work(manager)
      return options.isolation
        ? source.transaction(options.isolation.toUpperCase(), begun)
        : source.transaction(begun)
    },
    take: () => borrow(source),
    borrow: () => borrow(source),
    checkout: [source, 'createQueryRunner'],
  }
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
  const { connect } = runner
  const proxy = interceptedConnection(
    await runner.connect(),
    dialect === 'mysql' ? 'callbacks' : 'promises',
    options,
  )
  runner.connect = async () => proxy
  try {
    const result = await work()
    // Subscribers may send statements before and after the commit.
    runner.connect = connect
    return result
  } catch (error) {
    // TypeORM would release an open transaction if a subscriber fails, or if a nested transaction was abandoned.
    await runner.rollbackTransaction().catch(() => {})
    if (runner.isTransactionActive) await runner.query('ROLLBACK', [], true).catch(() => {})
    throw error
  }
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

async function borrow(source: DataSource): Promise<BorrowedConnection> {
  const owner = source.createQueryRunner()
  return {
    connection: await owner.connect(),
    release: () => void owner.release(),
    async bind(proxy) {
      const runner = Object.assign(source.createQueryRunner(), { connect: async () => proxy })
      await runner.startTransaction()
      return runner.manager
    },
  }
}
