import { sleep } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { postgresStatement } from '../../connection/index.ts'
import { poolObserver } from '../bypass/driver-pool.ts'
import { libsqlObserver, postgresJsObserver } from '../bypass/drizzle.ts'
import { releasing } from '../failed-transaction.ts'
import { behindSavepoint, TransactionEnded } from '../open-check.ts'
import type {
  BorrowedConnection,
  Interceptor,
  Method,
  Orm,
  PooledConnection,
  Query,
  TransactionOptions,
} from '../orm.ts'
import { checkPrivateMembers, replaceMethod } from '../private-members.ts'
import { overriding } from '../proxy/callbacks.ts'
import { driverProxy } from '../proxy/driver-proxy.ts'
import { hasMethods, unsupported } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'
import { corePoolOf, isMysqlPool } from './mysql2.ts'
import { isPgPool, type PgPool, whileOpen } from './pg.ts'
import { SQLITE_WRITE } from './sqlite.ts'

export interface Drizzle {
  readonly $client: object
  /** The tables that were given to `drizzle()`. */
  readonly _: {
    readonly schema?: Readonly<Record<string, { readonly dbName: string; readonly schema?: string }>>
  }
  /** Set by `withReplicas`. */
  readonly $primary?: Drizzle
  readonly session: {
    readonly client: { unsafe(text: string): Promise<unknown> }
    prepareQuery(
      query: { readonly sql: string },
      ...rest: unknown[]
    ): { execute(...values: unknown[]): Promise<unknown> }
  }
  execute(text: string): Promise<unknown>
  all(text: string): Promise<readonly object[]>
  transaction<Result>(work: (transaction: Drizzle) => Promise<Result>, config?: object): Promise<Result>
}

interface Connection {
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
  release(): void
}

interface LibsqlClient {
  executeMultiple(text: string): Promise<void>
  batch(statements: [string], mode: 'write'): Promise<[{ readonly rows: readonly object[] }]>
}

interface CorePool {
  getConnection(callback: (error: unknown, connection: Connection) => void): void
}

/** Drizzle's exported `entityKind`. */
const ENTITY_KIND = Symbol.for('drizzle:entityKind')
const DIALECTS: Readonly<Record<string, SqlDialect>> = {
  NodePgDatabase: 'postgres',
  PostgresJsDatabase: 'postgres',
  MySql2Database: 'mysql',
  LibSQLDatabase: 'sqlite',
}

export function isDrizzle(client: object): client is Drizzle {
  return hasMethods(client, 'transaction', 'select') && kindOf(primaryOf(client as Drizzle)) !== undefined
}

export function isOnPostgresJs(db: Drizzle): boolean {
  return kindOf(primaryOf(db)) === 'PostgresJsDatabase'
}

export function drizzleOrm(where: string, given: Drizzle): Orm {
  const db = primaryOf(given)
  const kind = kindOf(db)!
  const dialect = DIALECTS[kind]
  if (dialect === undefined)
    throw unsupported(
      where,
      `Drizzle's ${kind}`,
      'pass a database of drizzle-orm/node-postgres, postgres-js, mysql2 or libsql, whose transactions can await',
    )
  const checkout = checkoutOf(db.$client)
  if (checkout === undefined && (kind === 'NodePgDatabase' || kind === 'MySql2Database'))
    throw unsupported(where, 'Drizzle on a single connection', 'give drizzle() a pool')
  if (kind === 'PostgresJsDatabase')
    checkPrivateMembers('Drizzle', {
      'session.prepareQuery': hasMethods(db.session, 'prepareQuery'),
      'session.client.unsafe': hasMethods(db.session?.client, 'unsafe'),
    })
  if (checkout)
    checkPrivateMembers('Drizzle', {
      'a transaction() that takes its connection at once': takesAtOnce(db, checkout),
    })

  const observerOf = dialect === 'sqlite' ? libsqlObserver : postgresJsObserver
  return {
    name: 'Drizzle',
    dialect,
    checkout,
    observer: checkout ? poolObserver(checkout) : observerOf(db.$client),
    queryIn: async (transaction) =>
      kindOf(transaction) !== undefined && hasMethods(transaction, 'rollback')
        ? queryOf(transaction as Drizzle, dialect)
        : undefined,
    insertIn: async (transaction) => (dialect === 'mysql' ? mysqlInsertOf : insertOf)(transaction as Drizzle),
    // The client of libsql closes a transaction that has ended, also if SQLite has rolled it back.
    noticesRollback: dialect === 'sqlite',
    refusesAfterEnd: dialect === 'sqlite',
    transaction(work, options = {}) {
      const { isolation } = options
      const config = isolation && { isolationLevel: isolation }
      if (dialect === 'sqlite') return db.transaction(work, config)
      if (!checkout) return onPostgresJs(db, config, options, work)
      return onOwnConnection(dialect, checkout, options, () => db.transaction(work, config))
    },
    // A transaction of the relay would make a BEGIN of the application fail with SQLITE_BUSY.
    queryAlone:
      dialect === 'sqlite'
        ? async (text) => (SQLITE_DDL.test(text) ? queryOnLibsql(db, text) : db.all(text))
        : undefined,
    ...(dialect === 'sqlite' && { queryInOneMessage: (text) => queryOnLibsql(db, text) }),
    // After the server has closed the connection of a stalled transaction, later ones of postgres-js 3 can hang.
    ...(isOnPostgresJs(db) && {
      crashesOnDisconnect: true,
      withConnection: (work) => work(queryOf(db, dialect)),
    }),
    take: checkout && (() => take(dialect, checkout)),
    borrow: checkout && (() => borrow(db, dialect, checkout)),
  }
}

function queryOf(db: Drizzle, dialect: SqlDialect): Query {
  if (dialect === 'sqlite') return async (text) => db.all(text)
  return async (text, values) => {
    // Parameters need Drizzle's `sql` tag.
    const result = await db.execute(postgresStatement(text, values))
    if (dialect === 'mysql') return mysqlRowsOf((result as unknown[])[0])
    const rows = (result as { rows?: unknown }).rows ?? result
    return Array.isArray(rows) ? rows : []
  }
}

/** A migration repeats these after SQLITE_BUSY. */
const SQLITE_DDL = /^(?:create|alter) /

/** See `SQLITE_WRITE`. A batch prepares its BEGIN, so the lock is tried before it. */
async function queryOnLibsql(db: Drizzle, text: string): Promise<readonly object[]> {
  if (!SQLITE_WRITE.test(text)) return db.all(text)

  const client = db.$client as LibsqlClient
  await client.executeMultiple('begin immediate; rollback')
  const [{ rows }] = await client.batch([text], 'write')
  return rows
}

/** The driver returns a list of results. The last has the rows, or is the list of rows; postgres-js omits an empty one. */
function insertOf(transaction: Drizzle): Query {
  return async (text, values) => {
    const last = ((await transaction.execute(whileOpen(text, values))) as object[]).at(-1)
    return ((last as { rows?: unknown } | undefined)?.rows ?? last ?? []) as object[]
  }
}

function mysqlInsertOf(transaction: Drizzle): Query | undefined {
  const { session } = transaction
  const client = behindSavepoint(session.client)
  return client && queryOf(overriding(transaction, { session: overriding(session, { client }) }), 'mysql')
}

/**
 * Runs Drizzle's transaction on a connection that fenbu takes and releases. Drizzle would keep it for ever if BEGIN fails, and
 * does not listen to its `error` event.
 */
async function onOwnConnection<Result>(
  dialect: Exclude<SqlDialect, 'sqlite'>,
  checkout: Method,
  options: TransactionOptions,
  transact: () => Promise<Result>,
): Promise<Result> {
  const taken = await take(dialect, checkout)
  const { connection } = taken
  const ignore = (): void => {}
  connection.on('error', ignore)
  const release = (): void => {
    taken.release()
    connection.off('error', ignore)
  }
  return releasing(dialect, { connection, release }, options, () =>
    lending(checkout, driverProxy(dialect, connection, options), transact),
  )
}

/**
 * When its connection closes, postgres-js rejects the transaction at once. It would still send the callback's statements and
 * its own ROLLBACK, which throws an uncaught error or reaches the next user of the reopened connection. So the statements are
 * refused then, and the callback never settles.
 */
async function onPostgresJs<Result>(
  db: Drizzle,
  config: object | undefined,
  options: TransactionOptions,
  work: (transaction: object) => Promise<Result>,
): Promise<Result> {
  let hasEnded = false
  const begun = async (own: Drizzle): Promise<Result> => {
    const guard = options.guard?.((text) => own.session.client.unsafe(text))
    interceptSession(own, (text, proceed) => {
      const unlessEnded = (): Promise<unknown> =>
        hasEnded ? Promise.reject(new TransactionEnded()) : proceed()
      return guard ? guard.send(text, unlessEnded) : unlessEnded()
    })
    try {
      return await work(own)
    } catch (error) {
      // A socket reports its error before its close.
      await sleep(nodeTimers, 1)
      throw error
    } finally {
      if (hasEnded) await new Promise(() => {})
    }
  }
  try {
    return await db.transaction(begun, config)
  } finally {
    hasEnded = true
  }
}

/** Each transaction has a session of its own, and so has each nested one. */
function interceptSession(transaction: Drizzle, interceptor: Interceptor): Drizzle {
  const { session } = transaction
  const [prepare, nest] = [session.prepareQuery.bind(session), transaction.transaction.bind(transaction)]
  session.prepareQuery = (query, ...rest) => {
    const prepared = prepare(query, ...rest)
    const execute = prepared.execute.bind(prepared)
    prepared.execute = (...values) => interceptor(query.sql, () => execute(...values))
    return prepared
  }
  transaction.transaction = (work) => nest((nested) => work(interceptSession(nested, interceptor)))
  return transaction
}

async function take(
  dialect: SqlDialect,
  [pool]: Method,
): Promise<PooledConnection & { readonly connection: Connection }> {
  const connection =
    dialect === 'postgres'
      ? await (pool as PgPool).connect()
      : await new Promise<Connection>((resolve, reject) =>
          (pool as CorePool).getConnection((error, taken) => (error ? reject(error) : resolve(taken))),
        )
  return { connection, release: () => connection.release() }
}

async function borrow(db: Drizzle, dialect: SqlDialect, checkout: Method): Promise<BorrowedConnection> {
  return {
    ...(await take(dialect, checkout)),
    bind: (proxy) =>
      new Promise((resolve, reject) => {
        const keepOpen = (transaction: Drizzle): Promise<never> => new Promise(() => resolve(transaction))
        lending(checkout, proxy, () => db.transaction(keepOpen)).catch(reject)
      }),
  }
}

/**
 * Drizzle cannot be given a connection, but `transaction` asks the pool for one before it returns. The pool's method is
 * replaced for the duration of that synchronous call.
 */
function lending<Result>(
  checkout: Method,
  connection: object,
  transact: () => Promise<Result>,
): Promise<Result> {
  const restore = replaceMethod(checkout, ([callback]) =>
    typeof callback === 'function' ? callback(null, connection) : Promise.resolve(connection),
  )
  try {
    return transact()
  } finally {
    restore()
  }
}

/** Whether `lending` works. If it does, this transaction waits for ever for its connection, and sends nothing. */
function takesAtOnce(db: Drizzle, checkout: Method): boolean {
  let isTaken = false
  const restore = replaceMethod(checkout, () => {
    isTaken = true
    return new Promise(() => {})
  })
  try {
    db.transaction(async () => {}).catch(() => {})
  } finally {
    restore()
  }
  return isTaken
}

/** The method with which Drizzle takes a connection. Undefined if the client is no pool of `pg` or `mysql2`. */
export function checkoutOf(pool: Drizzle['$client']): Method | undefined {
  if (isPgPool(pool)) return [pool, 'connect']
  return isMysqlPool(pool) ? [corePoolOf(pool), 'getConnection'] : undefined
}

function primaryOf(db: Drizzle): Drizzle {
  return db.$primary ?? db
}

function kindOf(value: object): string | undefined {
  return (value.constructor as { [ENTITY_KIND]?: string } | undefined)?.[ENTITY_KIND]
}
