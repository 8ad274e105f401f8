import type { Revocation, Session } from '../database.ts'
import type { KyselyInstance } from '../handle.ts'
import { revocable } from '../revocable.ts'
import { Wire, type WiredClient } from './wire.ts'

export interface PostgresSession extends Session {
  /** Without it the server is asked for what it would have told. */
  readonly wire?: Wire | undefined
}

export type PoolClient = WiredClient & {
  query(text: string, values?: readonly unknown[]): Promise<{ readonly rows: readonly unknown[] }>
  release(isLost: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

interface ConnectionProvider {
  provideConnection(consumer: (connection: unknown) => Promise<unknown>): Promise<unknown>
}

interface KyselySession extends KyselyInstance {
  getExecutor(): ConnectionProvider & {
    readonly adapter: { readonly supportsReturning: boolean; readonly supportsTransactionalDdl: boolean }
    withConnectionProvider(provider: ConnectionProvider): unknown
    withoutPlugins(): unknown
  }
  withoutPlugins(): unknown
  executeQuery(query: object): Promise<{ readonly rows: readonly unknown[] }>
}

export function postgresSession(client: PoolClient): PostgresSession {
  // While it is lent out the pool does not listen, and an error that nobody hears ends the process.
  const heard = (): void => {}
  client.on('error', heard)
  return {
    handle: client,
    lend: (revocation) => revocable(client, revocation),
    wire: Wire.of(client),
    query: <Row>(text: string, values?: readonly unknown[]) =>
      client.query(text, values).then(({ rows }) => rows as readonly Row[]),
    release(isLost) {
      client.release(isLost)
      client.off('error', heard)
    },
  }
}

/** Of the dialects of Kysely only that one can do both. */
export function isOverPostgres(kysely: KyselyInstance): boolean {
  const { adapter } = (kysely as KyselySession).getExecutor()
  return adapter.supportsReturning && adapter.supportsTransactionalDdl
}

/** Kysely lends a connection for as long as a callback runs. */
export function kyselySession(kysely: KyselyInstance): Promise<Session> {
  return new Promise((resolve, reject) => {
    const lend = (session: KyselySession): Promise<void> =>
      new Promise((release) => {
        const query = async <Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]> =>
          (await session.executeQuery(compiled(text, values))).rows as readonly Row[]
        // It is lent to others as it is: a statement that took too long may have left its transaction open.
        const giveBack = (isLost: boolean): void =>
          isLost
            ? void query('rollback').then(
                () => release(),
                () => release(),
              )
            : release()
        resolve({
          handle: session,
          lend: (revocation) => revocableKysely(session, revocation),
          query,
          release: giveBack,
        })
      })
    kysely.connection().execute(lend).catch(reject)
  })
}

/**
 * A Kysely that asks the session for its connection each time, as does all that is derived from it. A plugin would not
 * see what was compiled before. The executor that is changed here was made for this session alone.
 */
function revocableKysely(session: KyselySession, revocation: Revocation): unknown {
  const executor = session.getExecutor()
  const unlessRevoked = (action: () => Promise<unknown>): Promise<unknown> => {
    const error = revocation()
    return error ? Promise.reject(error) : action()
  }
  // Before Kysely says that the connection is released, and again when the statement has waited for its turn.
  const asking = executor.withConnectionProvider({
    provideConnection: (consumer) =>
      unlessRevoked(() =>
        executor.provideConnection((connection) => unlessRevoked(() => consumer(connection))),
      ),
  })
  // A way to a Kysely with that executor; its plugins stay. By `connection()` it would wait for itself from 0.28.21 on.
  executor.withoutPlugins = () => asking
  return session.withoutPlugins()
}

/** What `CompiledQuery.raw` of Kysely makes. */
function compiled(sql: string, parameters: readonly unknown[] = []): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  return { sql, query, parameters, queryId: { queryId: sql } }
}
