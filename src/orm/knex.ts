import type { SqlDialect } from '../engines/index.ts'
import { mysqlQuery } from './mysql2.ts'
import type { BorrowedConnection, Interceptor, Orm, Query } from './orm.ts'
import { pgQuery } from './pg.ts'
import { hasMethods, unsupported } from './shape.ts'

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
  return {
    name: 'Knex',
    dialect,
    async queryIn(given) {
      const transaction = given as Knex
      if (!isKnex(given) || !transaction.isTransaction || transaction.isCompleted()) return undefined
      if (dialect === 'sqlite') return rawQuery(transaction)
      // The transaction's own connection, because `postProcessResponse` would rewrite the result of `raw`.
      const query = (dialect === 'postgres' ? pgQuery : mysqlQuery)(
        await transaction.client.acquireConnection(),
      )
      // Knex rejects a statement after the end of its transaction.
      return async (text, values) => (transaction.isCompleted() ? rawQuery(transaction) : query)(text, values)
    },
    transaction: (work, { isolation, intercept } = {}) =>
      knex.transaction(async (transaction) => {
        if (intercept) {
          const [own, connection] = [transaction.client, await transaction.client.acquireConnection()]
          const send = own._query.bind(own)
          interceptClient(
            own,
            intercept((sql) => send(connection, { sql })),
          )
        }
        return work(transaction)
      }, isolation && { isolationLevel: isolation }),
    take: () => borrow(knex),
    borrow: () => borrow(knex),
    checkout: [client, 'acquireConnection'],
  }
}

/** Each transaction has a client of its own, and so has each nested one. */
function interceptClient(client: Client, interceptor: Interceptor): void {
  const [send, nest] = [client._query.bind(client), client.transaction.bind(client)]
  client._query = (connection, query) => interceptor(query.sql, () => send(connection, query))
  client.transaction = (work, ...rest) =>
    nest(
      (nested) => {
        interceptClient(nested.client, interceptor)
        return work(nested)
      },
      ...rest,
    )
}

function rawQuery(transaction: Knex): Query {
  return async (text) => {
    const result = await transaction.raw(text)
    return Array.isArray(result) ? result : []
  }
}

async function borrow(knex: Knex): Promise<BorrowedConnection> {
  const connection = await knex.client.acquireConnection()
  return {
    connection,
    release: () => void knex.client.releaseConnection(connection),
    bind: (proxy) => knex.transaction({ connection: proxy }),
  }
}
