import { AsyncLocalStorage } from 'node:async_hooks'
import { type BranchMark, type Guard, ignoreRelease } from '../../../sql/clients/internal.ts'

export interface CompiledQuery {
  readonly sql: string
}

/** Kysely's `DatabaseConnection`. */
export interface KyselyConnection {
  executeQuery(query: CompiledQuery, ...rest: unknown[]): Promise<{ readonly rows: readonly unknown[] }>
  streamQuery(query: CompiledQuery, ...rest: unknown[]): AsyncIterable<unknown>
}

interface ConnectionProvider {
  provideConnection<Result>(consumer: (connection: KyselyConnection) => Promise<Result>): Promise<Result>
}

/** A Kysely that is bound to one connection. */
export interface BoundKysely {
  getExecutor(): ConnectionProvider & {
    readonly adapter: { readonly supportsReturning: boolean; readonly supportsTransactionalDdl: boolean }
    withConnectionProvider(provider: ConnectionProvider): unknown
    withoutPlugins(): unknown
  }
  withoutPlugins(): object
}

/** Identifies the user of the connection that the current code belongs to, such as the callback of `transaction()`. */
const currentOwner = new AsyncLocalStorage<object>()

/**
 * A Kysely whose statements pass through the guard, as do those of everything derived from it. A plugin would see neither
 * compiled queries nor `BEGIN`. The executor that is changed here was created for this connection alone.
 */
export function kyselyProxy(bound: BoundKysely, connection: KyselyConnection, guard: Guard): BranchMark {
  const executor = bound.getExecutor()
  const guarded = executor.withConnectionProvider(serializing(guardedConnection(connection, guard)))
  // The only way to obtain a Kysely with that executor. Its plugins are kept.
  executor.withoutPlugins = () => guarded
  return Object.assign(bound.withoutPlugins(), { isBranch: true } as const)
}

/** Serialises inner transactions and statements, like a reentrant mutex. */
function serializing(connection: KyselyConnection): ConnectionProvider {
  let last: Promise<unknown> = Promise.resolve()
  let running: object | undefined
  return {
    provideConnection(consumer) {
      if (running && currentOwner.getStore() === running) return consumer(connection)
      const done = last.then(() => {
        running = {}
        return currentOwner.run(running, consumer, connection)
      })
      const ended = (): void => {
        running = undefined
      }
      last = done.then(ended, ended)
      return done
    },
  }
}

function guardedConnection(connection: KyselyConnection, guard: Guard): KyselyConnection {
  const guarded: KyselyConnection = {
    executeQuery: (query, ...rest) =>
      guard.send(query.sql, (sql) => connection.executeQuery({ ...query, sql }, ...rest)),
    async *streamQuery(query, ...rest) {
      const chunks = await guard.send(query.sql, async (sql) => {
        const iterator = connection.streamQuery({ ...query, sql }, ...rest)[Symbol.asyncIterator]()
        return { iterator, first: await iterator.next() }
      })
      try {
        for (let chunk = chunks.first; !chunk.done; chunk = await chunks.iterator.next()) yield chunk.value
      } finally {
        await chunks.iterator.return?.()
      }
    },
  }
  return new Proxy(guarded, {
    // By its symbol methods Kysely's driver discards a connection, which may belong to another caller by then.
    get: (_, name) =>
      Reflect.get(guarded, name) ??
      (typeof name === 'symbol' && name in connection ? ignoreRelease : undefined),
  })
}
