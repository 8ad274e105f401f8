import { abortable } from '../../../platform/base/index.ts'
import { postgresStatement } from '../../connection/index.ts'
import { poolObserver } from '../bypass/driver-pool.ts'
import { isReadOnlyError } from '../driver-error.ts'
import type { Orm, Query } from '../orm.ts'
import { pgClientProxy } from '../proxy/pg-client.ts'
import { hasMethods } from '../shape.ts'

export interface PgPool {
  connect(): Promise<PgClient>
}

export interface PgClient {
  query(statement: string | object): Promise<{ readonly rows: readonly object[]; readonly command: string }>
  escapeLiteral(text: string): string
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
  release(isLost?: boolean): void
}

/** Overrides the application's type parsers. With the option `binary`, text arrives as bytes. */
export const AS_TEXT = { getTypeParser: (): StringConstructor => String }

/** After a failed statement COMMIT would roll back and still report success; the SELECT fails instead. */
export const CHECKED_COMMIT = 'select; commit'

export function isPgPool(client: object): client is PgPool {
  return hasMethods(client, 'connect', 'query') && 'totalCount' in client
}

/** The adapter for a `Pool` of `pg`. A transaction is a client after BEGIN. */
export function pgOrm(pool: PgPool): Orm {
  const checkout = [pool, 'connect'] as const
  /** The transactions whose BEGIN has not been sent, each with the function that sends it before a statement. */
  const deferred = new WeakMap<object, Query>()
  const lastStatements = new WeakMap<object, { readonly text: string; explain(error: unknown): unknown }>()
  const queryOf =
    (client: object): Query =>
    (text, values) => {
      const query = deferred.get(client) ?? pgQuery(client)
      deferred.delete(client)
      return query(text, values)
    }

  return {
    name: 'pg',
    dialect: 'postgres',
    sendsBegin: true,
    checkout,
    observer: poolObserver(checkout),
    queryIn: async (client) => (hasMethods(client, 'query', 'escapeLiteral') ? queryOf(client) : undefined),
    insertIn: async (client) => pgInsert(client),
    sendWithCommit: (client, text, values, explain) =>
      void lastStatements.set(client, { text: postgresStatement(text, values), explain }),

    transaction: (work, { isolation, signal, stopper, guard, defersBegin, withBegin } = {}) =>
      withClient(pool, signal, async (client, send) => {
        if (stopper) await abortable(stopper(client), signal)
        const start = isolation ? `begin isolation level ${isolation}` : 'begin'
        const begin = withBegin ? `${start}; ${withBegin}` : start
        const lent = guard ? pgClientProxy(client, guard(send)) : client
        if (defersBegin) deferred.set(lent, queryAfter(begin, send))
        else await send(begin)

        let result: Awaited<ReturnType<typeof work>>
        try {
          result = await abortable(work(lent), signal)
        } finally {
          // Even without a statement, the stopper and the COMMIT or ROLLBACK expect a BEGIN.
          if (deferred.delete(lent)) await send(begin)
        }

        const last = lastStatements.get(lent)
        if (last)
          await send({ text: `${last.text}; commit`, types: AS_TEXT }).catch((error) =>
            Promise.reject(last.explain(error)),
          )
        else await send(CHECKED_COMMIT)
        return result
      }),

    queryInOneMessage: (statement, values, signal) =>
      withClient(pool, signal, async (_, send) => {
        const text = `begin isolation level read committed; ${postgresStatement(statement, values)}; commit`
        const results = await send({ text, types: AS_TEXT })
        return (results as readonly { readonly rows: readonly object[] }[]).at(-2)!.rows
      }),
  }
}

/** Sends `begin` and a statement in one message. */
function queryAfter(begin: string, send: (statement: object) => Promise<unknown>): Query {
  return async (text, values) => {
    const results = await send({ text: `${begin}; ${postgresStatement(text, values)}`, types: AS_TEXT })
    return (results as readonly { readonly rows: readonly object[] }[]).at(-1)!.rows
  }
}

/** Lends a client to `transact`. After a failure it is rolled back, or else destroyed. */
async function withClient<Result>(
  pool: PgPool,
  signal: AbortSignal | undefined,
  transact: (client: PgClient, send: (statement: string | object) => Promise<unknown>) => Promise<Result>,
): Promise<Result> {
  const client = await pool.connect()
  if (signal?.aborted) client.release(false)
  signal?.throwIfAborted()

  // The pool does not listen to a borrowed client, and an unhandled `error` event would end the process.
  const ignore = (): void => {}
  client.on('error', ignore)
  const send = async (statement: string | object): Promise<unknown> => {
    signal?.throwIfAborted()
    return abortable(client.query(statement), signal)
  }

  let isLost = false
  try {
    return await transact(client, send)
  } catch (error) {
    isLost = isReadOnlyError('postgres', error)
    await send('rollback').catch(() => (isLost = true))
    throw error
  } finally {
    client.release(isLost)
    client.off('error', ignore)
  }
}

export function pgQuery(client: object): Query {
  return async (text, values) => (await (client as PgClient).query({ text, values, types: AS_TEXT })).rows
}

/** See `Orm.insertIn`. */
export function pgInsert(client: object): Query {
  return async (text, values) => {
    const results = await (client as PgClient).query({ text: whileOpen(text, values), types: AS_TEXT })
    return (results as unknown as (typeof results)[]).at(-1)!.rows
  }
}

/** One message of three statements. Outside of a transaction the first fails, and the server skips the others. */
export function whileOpen(text: string, values: readonly unknown[]): string {
  return `savepoint fenbu_open; release savepoint fenbu_open; ${postgresStatement(text, values)}`
}
