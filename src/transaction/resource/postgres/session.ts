import type { KyselyInstance } from '../handle.ts'
import { type BoundKysely, type CompiledQuery, type KyselyConnection, kyselyProxy } from '../proxy/kysely.ts'
import { pgClientProxy } from '../proxy/pg-client.ts'
import { StatementGuard } from '../proxy/statement-guard.ts'
import type { Session } from '../session.ts'

export interface PoolClient {
  query(config: object): Promise<{ readonly rows: readonly unknown[] }>
  release(isLost: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

/** Overrides the application's type parsers. With the option `binary`, text arrives as bytes. */
const AS_TEXT = { getTypeParser: () => String }

/** Statements of a session return only `text` columns, or go through `selectJson`: Kysely has no way to override parsers. */
export function postgresSession(client: PoolClient): Session {
  // The pool does not listen to a borrowed client, and an unhandled `error` event would end the process.
  const ignore = (): void => {}
  client.on('error', ignore)
  const query = <Row>(text: string, values?: readonly unknown[]) =>
    client.query({ text, values, types: AS_TEXT }).then(({ rows }) => rows as readonly Row[])
  const guard = guardOf({ query })
  return {
    handle: client,
    guard,
    lend(revocation) {
      guard.revocation = revocation
      return pgClientProxy(client, guard)
    },
    query,
    release(isLost) {
      client.release(isLost)
      client.off('error', ignore)
    },
  }
}

/** PostgreSQL is the only dialect of Kysely that supports both features. */
export function isOverPostgres(kysely: KyselyInstance): boolean {
  const { adapter } = (kysely as unknown as BoundKysely).getExecutor()
  return adapter.supportsReturning && adapter.supportsTransactionalDdl
}

/** Kysely lends a connection for as long as a callback runs. */
export function kyselySession(kysely: KyselyInstance): Promise<Session> {
  return new Promise((resolve, reject) => {
    const hold = async (bound: BoundKysely): Promise<void> => {
      const connection = await bound.getExecutor().provideConnection(async (provided) => provided)
      await new Promise<void>((release) => resolve(sessionOn(bound, connection, release)))
    }
    kysely.connection().execute(hold).catch(reject)
  })
}

/** fenbu's statements go straight to the connection, past the application's plugins and inner transactions. */
function sessionOn(bound: BoundKysely, connection: KyselyConnection, release: () => void): Session {
  const query = async <Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]> =>
    (await connection.executeQuery(compiled(text, values))).rows as readonly Row[]
  const guard = guardOf({ query })
  return {
    handle: bound,
    guard,
    lend(revocation) {
      guard.revocation = revocation
      return kyselyProxy(bound, connection, guard)
    },
    query,
    // Kysely reuses the connection as it is, and a timed-out statement may have left its transaction open.
    release: (isLost) => (isLost ? void query('rollback').then(release, release) : release()),
  }
}

function guardOf(session: Pick<Session, 'query'>): StatementGuard {
  const setting = async (name: string): Promise<string> =>
    (await session.query<{ value: string }>(`select current_setting('${name}') as value`))[0]!.value
  return new StatementGuard({
    syntax: 'postgres',
    isolation: () => setting('transaction_isolation'),
    backslashQuotes: async () => ((await setting('standard_conforming_strings')) === 'on' ? '' : `'`),
  })
}

/** The result of Kysely's `CompiledQuery.raw`. */
function compiled(sql: string, parameters: readonly unknown[] = []): CompiledQuery {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  return { sql, query, parameters, queryId: { queryId: sql } } as CompiledQuery
}
