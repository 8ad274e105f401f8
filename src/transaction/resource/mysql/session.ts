import { mysqlConnectionProxy } from '../../../sql/clients/internal.ts'
import { classifySqlError, mysqlRows, mysqlStatement } from '../../../sql/connection/index.ts'
import { BranchGuard, RELEASED, type Session } from '../../../sql/internal.ts'
import type { MysqlPool } from '../handle.ts'

interface PoolConnection {
  query(statement: string | object, values: readonly []): Promise<readonly [result: unknown, fields: unknown]>
  release(): void
  destroy(): void
}

const HAS_NO_ROWS = /^(?:insert|update|delete|set|do|commit|rollback|create|start|xa(?! recover))\b/
const NUMERIC = /^(?:TINY|SHORT|INT24|LONG|LONGLONG|FLOAT|DOUBLE|(?:NEW)?DECIMAL)$/
/** Overrides every option of the pool that changes the shape of rows. Only a function overrides a `typeCast` function. */
const PLAIN_ROWS = {
  rowsAsArray: false,
  nestTables: false,
  typeCast(field: { readonly type: string }, next: () => unknown): unknown {
    const value = next()
    return value !== null && NUMERIC.test(field.type) ? Number(value) : value
  },
}

/** A flag of `serverStatus`. */
const IN_TRANSACTION = 1
/** MariaDB runs only the first comment, MySQL only the second. */
const ISOLATION = 'select /*M! @@tx_isolation */ /*!80000 @@transaction_isolation */ as value'

export async function mysqlSession(pool: MysqlPool, origin: object): Promise<Session> {
  const connection = (await pool.getConnection()) as PoolConnection
  // The driver may never answer statements on a connection that it has destroyed.
  const unanswered = new Set<() => void>()
  const watch = <Result>(answer: Promise<Result>, isOwn = false): Promise<Result> =>
    new Promise((resolve, reject) => {
      // The revocation concerns only the application: fenbu's own statements follow it, and may have taken effect.
      const refuse = (): void => reject(isOwn ? RELEASED : (guard.revocation() ?? RELEASED))
      unanswered.add(refuse)
      const failed = (error: unknown): void => {
        guard.noteFailure(error)
        reject(error)
      }
      void answer.then(resolve, failed).then(() => unanswered.delete(refuse))
    })
  // A list of values turns `namedPlaceholders` off.
  const send = async (sql: string): Promise<unknown> =>
    (await watch(connection.query(HAS_NO_ROWS.test(sql) ? sql : { sql, ...PLAIN_ROWS }, []), true))[0]
  const query = async <Row>(text: string, values: readonly unknown[] = []) =>
    mysqlRows<Row>(await send(mysqlStatement(text, values)))
  // Which other errors roll back everything depends on the server's settings, such as innodb_rollback_on_timeout.
  const guard: BranchGuard = mysqlGuard(
    { query },
    async (error) =>
      classifySqlError('mysql', error) === 'deadlock' ||
      (((await send('do 0')) as { readonly serverStatus: number }).serverStatus & IN_TRANSACTION) === 0,
  )
  return {
    handle: connection,
    origin,
    guard,
    lend(revocation) {
      guard.revocation = revocation
      return mysqlConnectionProxy(connection, guard, watch)
    },
    query,
    release(isLost) {
      if (!isLost && !guard.isOnReadOnlyServer) return connection.release()
      connection.destroy()
      for (const refuse of unanswered) refuse()
    },
  }
}

export function mysqlGuard(
  session: Pick<Session, 'query'>,
  wasRolledBack: (error: unknown) => Promise<boolean>,
): BranchGuard {
  const setting = async (sql: string): Promise<string> =>
    (await session.query<{ value: string }>(sql))[0]!.value
  return new BranchGuard({
    syntax: 'mysql',
    isolation: async () => (await setting(ISOLATION)).toLowerCase().replace('-', ' '),
    async backslashQuotes() {
      const mode = await setting('select @@sql_mode as value')
      if (mode.includes('NO_BACKSLASH_ESCAPES')) return ''
      return mode.includes('ANSI_QUOTES') ? `'` : `'"`
    },
    wasRolledBack,
  })
}
