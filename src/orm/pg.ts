import { abortable } from '../base/index.ts'
import { classifySqlError } from '../engines/index.ts'
import type { Orm, Query } from './orm.ts'
import { hasMethods } from './shape.ts'

export interface PgPool {
  connect(): Promise<PgClient>
}

interface PgClient {
  query(statement: string | object): Promise<{ readonly rows: readonly object[]; readonly command: string }>
  /** `I` outside of a transaction. Older versions of `pg` lack it. */
  getTransactionStatus?(): string | null
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
  release(isLost?: boolean): void
}

/** Overrides the application's type parsers. With the option `binary`, text arrives as bytes. */
export const AS_TEXT = { getTypeParser: (): StringConstructor => String }

export function isPgPool(client: object): client is PgPool {
  return hasMethods(client, 'connect', 'query') && 'totalCount' in client
}

/** The adapter for a `Pool` of `pg`. A transaction is a client after BEGIN. */
export function pgOrm(pool: PgPool): Orm {
  return {
    name: 'pg',
    dialect: 'postgres',
    checkout: [pool, 'connect'],
    queryIn: async (client) =>
      hasMethods(client, 'query', 'escapeLiteral') && (await isInTransaction(client as PgClient))
        ? pgQuery(client)
        : undefined,

    async transaction(work, isolation, signal) {
      const client = await pool.connect()
      if (signal?.aborted) client.release(false)
      signal?.throwIfAborted()
      // The pool does not listen to a borrowed client, and an unhandled `error` event would end the process.
      const ignore = (): void => {}
      client.on('error', ignore)
      const send = async (text: string): Promise<unknown> => {
        signal?.throwIfAborted()
        return abortable(client.query(text), signal)
      }
      let isLost = false
      try {
        await send(isolation ? `begin isolation level ${isolation}` : 'begin')
        const result = await abortable(work(client), signal)
        // After a failed statement COMMIT would roll back and still report success; the SELECT fails instead.
        await send('select; commit')
        return result
      } catch (error) {
        await send('rollback').catch(() => (isLost = true))
        throw error
      } finally {
        client.release(isLost)
        client.off('error', ignore)
      }
    },
  }
}

export function pgQuery(client: object): Query {
  return async (text, values) => (await (client as PgClient).query({ text, values, types: AS_TEXT })).rows
}

async function isInTransaction(client: PgClient): Promise<boolean> {
  if (client.getTransactionStatus) return ['T', 'E'].includes(client.getTransactionStatus() ?? '')
  try {
    await client.query('savepoint fenbu_probe; release savepoint fenbu_probe')
    return true
  } catch (error) {
    if (classifySqlError('postgres', error) === 'no-transaction') return false
    throw error
  }
}
