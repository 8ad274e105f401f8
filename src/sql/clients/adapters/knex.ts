import { quoting } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import { knexObserver } from '../bypass/knex.ts'
import { releasing } from '../failed-transaction.ts'
import type { BorrowedConnection, Orm, Query, Send } from '../orm.ts'
import { checkPrivateMembers } from '../private-members.ts'
import type { Guard } from '../proxy/guard.ts'
import { hasMethods, unsupported } from '../shape.ts'
import { mysqlInsert, mysqlQuery } from './mysql2.ts'
import { pgQuery } from './pg.ts'

export interface Knex {
  readonly client: Client
  readonly isTransaction?: boolean
  isCompleted(): boolean
  raw(text: string): PromiseLike<unknown>
  transaction<Result>(work: (transaction: Knex) => Promise<Result>, config?: object): Promise<Result>
  transaction(config: object): Promise<Knex>
}

/** The members that every dialect of Knex implements. */
interface Client {
  readonly driverName: string
  readonly pool?: object
  runner?(builder: object): object
  acquireConnection(): Promise<object>
  releaseConnection(connection: object): unknown
  transaction(work: (transaction: Knex) => unknown, ...rest: unknown[]): unknown
  _query(connection: object, query: { readonly sql: string }): Promise<unknown>
}

const DIALECTS: Readonly<Record<string, SqlDialect>> = {
  pg: 'postgres',
  mysql2: 'mysql',
  sqlite3: 'sqlite',
  'better-sqlite3': 'sqlite',
}

/** By the client of a guarded transaction. */
const guards = new WeakMap<Client, Guard>()

export function isKnex(client: object): client is Knex {
  return typeof client === 'function' && hasMethods(client, 'transaction', 'queryBuilder', 'raw')
}

export function knexOrm(where: string, knex: Knex): Orm {
  const { client } = knex
  const dialect = DIALECTS[client.driverName]
  if (dialect === undefined)
    throw unsupported(
      where,
      `Knex with the client ${client.driverName}`,
      `use one of ${Object.keys(DIALECTS).join(', ')}`,
    )
  if (knex.isTransaction) throw unsupported(where, 'a transaction of Knex', 'pass the Knex instance')
  if (client.pool === undefined)
    throw unsupported(where, 'Knex without a connection pool', 'give it the option connection')
  checkPrivateMembers('Knex', {
    'client._query': client._query,
    'client.transaction': client.transaction,
    'client.runner().ensureConnection': hasMethods(client.runner?.({}), 'ensureConnection'),
  })

  return {
    name: 'Knex',
    dialect,
    refusesAfterEnd: true,
    async queryIn(given) {
      const transaction = given as Knex
      if (!isKnex(given) || !transaction.isTransaction || transaction.isCompleted()) return undefined
      if (dialect === 'sqlite') return rawQuery(transaction)
      // The transaction's own connection, because `postProcessResponse` would rewrite the result of `raw`.
      const query = (dialect === 'postgres' ? pgQuery : mysqlQuery)(
        await transaction.client.acquireConnection(),
      )
      const guard = guards.get(transaction.client)
      return async (text, values) => {
        // Knex rejects a statement after the end of its transaction.
        if (transaction.isCompleted()) return rawQuery(transaction)(text, values)
        return guard ? guard.send(text, () => query(text, values)) : query(text, values)
      }
    },
    insertIn: dialect === 'mysql' ? (transaction) => mysqlInsertOf(transaction as Knex) : undefined,
    async transaction(work, options = {}) {
      const { isolation, guard } = options
      const begun = async (transaction: Knex): ReturnType<typeof work> => {
        if (guard) {
          const own = transaction.client
          const connection = await own.acquireConnection()
          const send = own._query.bind(own)
          const direct: Send = (sql) => send(connection, { sql })
          interceptClient(own, connection, guard(direct))
        }
        return work(transaction)
      }
      const config = isolation && { isolationLevel: isolation }
      if (dialect === 'sqlite') return knex.transaction(begun, config)
      const pooled = await borrow(knex)
      const { connection } = pooled
      return releasing(dialect, pooled, options, () => knex.transaction(begun, { ...config, connection }))
    },
    take: () => borrow(knex),
    borrow: () => borrow(knex),
    checkout: [client, 'acquireConnection'],
    observer: knexObserver(client),
  }
}

/** Each transaction has a client of its own, and so has each nested one. */
function interceptClient(client: Client, own: object, guard: Guard): void {
  const [send, nest] = [client._query.bind(client), client.transaction.bind(client)]
  guards.set(client, guard)
  // Knex cancels a query with a statement on another connection, which must not wait for that query.
  client._query = (connection, query) =>
    connection === own ? guard.send(query.sql, () => send(connection, query)) : send(connection, query)
  client.transaction = (work, ...rest) =>
    nest(
      (nested) => {
        interceptClient(nested.client, own, guard)
        return work(nested)
      },
      ...rest,
    )
}

async function mysqlInsertOf(transaction: Knex): Promise<Query | undefined> {
  if (guards.has(transaction.client) || transaction.isCompleted()) return undefined
  return mysqlInsert(await transaction.client.acquireConnection())
}

function rawQuery(transaction: Knex): Query {
  return async (text) => {
    // Knex begins its message with the statement, whose literals are the application's data.
    const result = await Promise.resolve(transaction.raw(text)).catch((error) =>
      Promise.reject(quoting(error, [text])),
    )
    return Array.isArray(result) ? result : []
  }
}

async function borrow(knex: Knex): Promise<BorrowedConnection> {
  const connection = await knex.client.acquireConnection()
  return {
    connection,
    release() {
      // Knex leaves this on a connection that it was given, and would report it with later queries.
      Reflect.deleteProperty(connection, '__knexTxId')
      knex.client.releaseConnection(connection)
    },
    bind: (proxy) => knex.transaction({ connection: proxy }),
  }
}
