import type { SqlDialect } from '../../../platform/engines/index.ts'
import { MYSQL_RESTORE_IDLE_LIMIT, mysqlIdleLimit } from '../../connection/index.ts'
import { sequelizeObserver } from '../bypass/sequelize.ts'
import { behindSavepoint } from '../open-check.ts'
import type { Orm, PooledConnection, Query } from '../orm.ts'
import { checkPrivateMembers } from '../private-members.ts'
import { overriding } from '../proxy/callbacks.ts'
import type { Guard } from '../proxy/guard.ts'
import { hasMethods, unsupported } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'

export interface Sequelize {
  readonly options: { readonly dialectOptions?: { readonly prependSearchPath?: boolean } }
  /** Not public. */
  readonly dialect?: { readonly Query?: { readonly prototype: Partial<Statement> } }
  readonly connectionManager: {
    getConnection(options: { readonly type: 'write' }): Promise<object>
    releaseConnection(connection: object): unknown
  }
  getDialect(): string
  addHook(type: 'beforeQuery', hook: (options: object, statement: Statement) => void): unknown
  removeHook(type: 'beforeQuery', hook: (options: object, statement: Statement) => void): unknown
  query(text: string, options: object): Promise<readonly [rows: unknown, metadata: unknown]>
  transaction<Result>(options: object, work: (transaction: object) => Promise<Result>): Promise<Result>
}

interface Transaction {
  /** Set in a nested transaction. */
  readonly parent?: Transaction
  /** The driver's connection. */
  readonly connection: object
  rollback(): Promise<void>
}

/** Sequelize creates one for each attempt of a query. */
interface Statement {
  readonly options: { transaction?: Transaction | null }
  run(text: string, values: unknown): Promise<unknown>
}

/** The treatment of the statements of a transaction that fenbu has begun. */
interface Interception {
  readonly guard: Guard | undefined
  /** MySQL: true if the session's idle limit must be restored. */
  readonly setsLimit: boolean
}

/** By instance that has the hook. */
const interceptions = new WeakMap<Sequelize, WeakMap<object, Interception>>()

/** After these statements Sequelize releases the connection, or destroys it if they fail. */
const ENDING = /^(?:COMMIT|ROLLBACK);$/

const DIALECTS: Readonly<Record<string, SqlDialect>> = {
  postgres: 'postgres',
  mysql: 'mysql',
  mariadb: 'mysql',
  sqlite: 'sqlite',
}

/** Overrides the defaults that the option `query` of the instance may have changed. */
const RAW = { type: 'RAW', raw: true, plain: false, nest: false }

export function isSequelize(client: object): client is Sequelize {
  return hasMethods(client, 'getDialect', 'getQueryInterface', 'transaction')
}

export async function sequelizeOrm(where: string, sequelize: Sequelize): Promise<Orm> {
  const dialect = DIALECTS[sequelize.getDialect()]
  if (dialect === undefined)
    throw unsupported(
      where,
      `Sequelize with the dialect ${sequelize.getDialect()}`,
      `use one of ${Object.keys(DIALECTS).join(', ')}`,
    )
  const queryAlone = dialect === 'sqlite' ? queryOf(sequelize, null) : undefined
  const inMemory = await queryAlone?.(
    `select name from pragma_database_list where name = 'main' and file = ''`,
    [],
  )
  if (inMemory?.length)
    throw unsupported(
      where,
      'Sequelize on SQLite in memory, where transactions share one connection',
      'use a file',
    )
  checkPrivateMembers('Sequelize', { 'Query.run': sequelize.dialect?.Query?.prototype.run })

  return {
    name: 'Sequelize',
    dialect,
    refusesAfterEnd: true,
    checkout: [sequelize.connectionManager, 'getConnection'],
    observer: sequelizeObserver(sequelize),
    queryIn: async (transaction) =>
      hasMethods(transaction, 'afterCommit', 'rollback') ? queryOf(sequelize, transaction) : undefined,
    insertIn:
      sequelize.getDialect() === 'mysql'
        ? async (transaction) => mysqlInsertOf(sequelize, transaction as Transaction)
        : undefined,
    // On SQLite, each transaction would open a connection of its own.
    queryAlone,
    // With `prependSearchPath`, only the statements of Sequelize find fenbu's tables.
    take: sequelize.options.dialectOptions?.prependSearchPath ? undefined : () => take(sequelize),
    transaction: (work, { isolation, guard, idleMs } = {}) =>
      sequelize.transaction(
        isolation ? { isolationLevel: isolation.toUpperCase() } : {},
        async (transaction) => {
          // The derived object has the same connection, and no guard.
          const direct = queryOf(sequelize, Object.create(transaction))
          const setsLimit = dialect === 'mysql' && idleMs !== undefined
          if (guard || setsLimit) {
            interceptionsOf(sequelize).set(transaction, {
              guard: guard?.((text) => direct(text, [])),
              setsLimit,
            })
          }
          if (setsLimit) await direct(mysqlIdleLimit(idleMs), [])
          return work(transaction)
        },
      ),
  }
}

/** Adds the hook that passes the statements of a transaction, and of those nested in it, to its guard. */
function interceptionsOf(sequelize: Sequelize): WeakMap<object, Interception> {
  const known = interceptions.get(sequelize)
  if (known) return known
  const byTransaction = new WeakMap<object, Interception>()
  interceptions.set(sequelize, byTransaction)
  sequelize.addHook('beforeQuery', (_, statement) => {
    const { transaction } = statement.options
    const interception = transaction && byTransaction.get(outermostOf(transaction))
    if (interception) interceptStatement(statement, interception)
  })
  return byTransaction
}

function outermostOf(transaction: Transaction): Transaction {
  return transaction.parent ? outermostOf(transaction.parent) : transaction
}

function mysqlInsertOf(sequelize: Sequelize, transaction: Transaction): Query | undefined {
  if (interceptions.get(sequelize)?.has(outermostOf(transaction))) return undefined
  const connection = behindSavepoint(transaction.connection)
  // After a deadlock Sequelize rolls back, and must then release the connection that it has taken.
  const rollback = (): Promise<void> => transaction.rollback()
  return connection && queryOf(sequelize, overriding(transaction, { connection, rollback }))
}

function interceptStatement(statement: Statement, { guard, setsLimit }: Interception): void {
  const { run } = statement
  // After a deadlock `run` would await a ROLLBACK, which the guard queues behind that same `run`.
  statement.options.transaction = null
  statement.run = (text, values) => {
    // With `showWarnings`, `run` calls itself.
    statement.run = run
    const send = async (): Promise<unknown> => {
      const result = await statement.run(text, values)
      // A failure means that the connection is gone.
      if (setsLimit && ENDING.test(text))
        await statement.run(MYSQL_RESTORE_IDLE_LIMIT, undefined).catch(() => {})
      return result
    }
    return guard ? guard.send(text, send) : send()
  }
}

async function take({ connectionManager: pool }: Sequelize): Promise<PooledConnection> {
  const connection = await pool.getConnection({ type: 'write' })
  return { connection, release: () => void pool.releaseConnection(connection) }
}

/** A null transaction also overrides the one in Sequelize's CLS namespace. */
function queryOf(sequelize: Sequelize, transaction: object | null): Query {
  return async (text, values) => {
    const options = { ...RAW, transaction, ...(values.length > 0 && { bind: values }) }
    // Sequelize drops the rows of a statement that starts with INSERT or UPDATE.
    const [rows] = await sequelize.query(`/* fenbu */ ${text}`, options)
    // The other dialects give no OK packet, and so no count.
    return mysqlRowsOf(rows)
  }
}
