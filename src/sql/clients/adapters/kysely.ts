import { isFenbuError, propertyOf } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import { withMysqlIdleLimit } from '../../connection/index.ts'
import { kyselyObserver } from '../bypass/kysely.ts'
import { isUnanswered, untilAnswered } from '../failed-transaction.ts'
import type { Orm, Query, TransactionOptions } from '../orm.ts'
import { checkPrivateMembers, replaceMethod } from '../private-members.ts'
import { hasMethods, unsupported } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'

export interface Kysely {
  readonly isTransaction: boolean
  /** See `BranchMark`. */
  readonly isBranch?: true
  getExecutor(): {
    readonly adapter: {
      readonly supportsReturning: boolean
      readonly supportsTransactionalDdl: boolean
      /** Set by the dialects of `fenbu/dal`. */
      readonly fenbuHandlesDisconnects?: true
      readonly fenbuEngine?: string
    }
    provideConnection(consumer: (connection: Connection) => Promise<Connection>): Promise<Connection>
  }
  withoutPlugins(): Kysely
  executeQuery(
    query: object,
  ): Promise<{ readonly rows: readonly object[]; readonly numAffectedRows?: bigint }>
  transaction(): TransactionBuilder
  connection(): { execute<Result>(work: (bound: Kysely) => Promise<Result>): Promise<Result> }
}

interface TransactionBuilder {
  setIsolationLevel(level: string): TransactionBuilder
  execute<Result>(work: (transaction: Kysely) => Promise<Result>): Promise<Result>
}

/** Kysely's `DatabaseConnection`. */
interface Connection {
  executeQuery(query: { readonly sql: string }, ...rest: unknown[]): Promise<unknown>
}

export function isKysely(client: object): client is Kysely {
  return hasMethods(client, 'connection', 'getExecutor', 'withoutPlugins')
}

export function kyselyOrm(where: string, kysely: Kysely): Orm {
  const dialect = kyselyDialectOf(kysely)
  if (dialect === undefined)
    throw unsupported(where, 'Kysely for SQL Server', 'use PostgreSQL, MySQL, MariaDB or SQLite')
  if (kysely.isTransaction) throw unsupported(where, 'a transaction of Kysely', 'pass the Kysely instance')
  const executor = kysely.getExecutor()
  checkPrivateMembers('Kysely', {
    'getExecutor().provideConnection': hasMethods(executor, 'provideConnection'),
    'getExecutor().withConnectionProvider': hasMethods(executor, 'withConnectionProvider'),
  })

  return {
    name: 'Kysely',
    dialect,
    refusesAfterEnd: true,
    // Kysely keeps the clients of `pg` in private fields, and their pool listens only to the idle ones.
    crashesOnDisconnect: dialect === 'postgres' && !executor.adapter.fenbuHandlesDisconnects,
    withConnection:
      dialect === 'sqlite'
        ? undefined
        : (work) => kysely.connection().execute((bound) => work(queryOn(bound))),
    async queryIn(transaction) {
      if (!isKysely(transaction) || !(transaction.isTransaction || transaction.isBranch)) return undefined
      return async (text, values) => {
        // A controlled transaction rejects statements after its end only if it is used itself.
        const { isCommitted, isRolledBack } = transaction as { isCommitted?: boolean; isRolledBack?: boolean }
        const db = isCommitted || isRolledBack ? transaction : transaction.withoutPlugins()
        return rowsOf(db, text, values)
      }
    },
    transaction(work, { isolation, guard, idleMs } = {}) {
      const transact = (db: Kysely): ReturnType<typeof work> => {
        const builder = isolation ? db.transaction().setIsolationLevel(isolation) : db.transaction()
        return builder.execute(guard ? (transaction) => intercepted(transaction, work, guard) : work)
      }
      if (dialect === 'mysql' && idleMs !== undefined) {
        return kysely.connection().execute((bound) => {
          const send = (text: string): Promise<unknown> => queryOn(bound)(text, [])
          return withMysqlIdleLimit(send, idleMs, () => transact(bound))
        })
      }
      return dialect === 'postgres' ? onHeldConnection(kysely, transact) : transact(kysely)
    },
    checkout: [executor, 'provideConnection'],
    observer: kyselyObserver(executor),
  }
}

function queryOn(bound: Kysely): Query {
  return (text, values) => rowsOf(bound.withoutPlugins(), text, values)
}

async function rowsOf(db: Kysely, ...[text, values]: Parameters<Query>): ReturnType<Query> {
  try {
    const { rows, numAffectedRows } = await db.executeQuery(compiledQuery(text, values))
    return rows.length === 0 ? mysqlRowsOf({ affectedRows: numAffectedRows }) : rows
  } catch (error) {
    // The DAL wraps the errors of `mysql2`, by whose numbers fenbu's own statements recognise a duplicate.
    throw isFenbuError(error) &&
      error.code.startsWith('DAL_') &&
      propertyOf(error.cause, 'sqlState') !== undefined
      ? error.cause
      : error
  }
}

/** After a failure, keeps the connection from the pool until a rollback has been answered. The caller does not wait for that. */
function onHeldConnection<Result>(
  kysely: Kysely,
  transact: (bound: Kysely) => Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const hold = async (bound: Kysely): Promise<void> => {
      const connection = await bound.getExecutor().provideConnection(async (provided) => provided)
      await transact(bound).then(resolve, async (error) => {
        reject(error)
        // Kysely passes on the failure of its BEGIN or ROLLBACK.
        if (isUnanswered(error)) await untilAnswered(() => connection.executeQuery(compiledQuery('rollback')))
      })
    }
    kysely.connection().execute(hold).catch(reject)
  })
}

/**
 * Replaces `executeQuery` of the transaction's connection, which every derived Kysely uses, while `work` runs. Kysely refuses
 * the statements that come after its COMMIT or ROLLBACK.
 */
async function intercepted<Result>(
  transaction: Kysely,
  work: (transaction: object) => Promise<Result>,
  guardOf: NonNullable<TransactionOptions['guard']>,
): Promise<Result> {
  const executor = transaction.getExecutor()
  const connection = await executor.provideConnection(async (provided) => provided)
  const { executeQuery } = connection
  const guard = guardOf((text) => executeQuery.call(connection, compiledQuery(text)))
  const restore = replaceMethod([connection, 'executeQuery'], (values, original) =>
    guard.send((values[0] as { readonly sql: string }).sql, async () => original(...values)),
  )
  try {
    return await work(transaction)
  } finally {
    // Statements that wait for the connection in Kysely's own queue come first, so the guard still refuses them.
    await executor.provideConnection(async (provided) => provided).catch(() => {})
    restore()
  }
}

/** The built-in dialects differ in these two features. */
function kyselyDialectOf(kysely: Kysely): SqlDialect | undefined {
  const { supportsReturning, supportsTransactionalDdl, fenbuEngine } = kysely.getExecutor().adapter
  // The DAL emulates RETURNING on MySQL.
  if (fenbuEngine === 'mysql') return 'mysql'
  if (supportsReturning) return supportsTransactionalDdl ? 'postgres' : 'sqlite'
  return supportsTransactionalDdl ? undefined : 'mysql'
}

/** The result of Kysely's `CompiledQuery.raw`. */
export function compiledQuery(sql: string, parameters: readonly unknown[] = []): { readonly sql: string } {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  const compiled = { sql, query, parameters, queryId: { queryId: sql } }
  return compiled
}
