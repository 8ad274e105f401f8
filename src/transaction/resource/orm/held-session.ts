// Sessions on a connection that Kysely or Prisma keeps to itself, so that fenbu can only send statements on it.

import { splitStatements } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import {
  compiledQuery,
  driverErrorOf,
  type Orm,
  plainRows,
  type Query,
  unsupported,
  untilAnswered,
} from '../../../sql/clients/internal.ts'
import {
  classifySqlError,
  isMysqlNowait,
  mysqlStatement,
  type SqlErrorKind,
} from '../../../sql/connection/index.ts'
import type { BranchGuard } from '../../../sql/internal.ts'
import { COMMIT, RELEASED, type Session } from '../../../sql/internal.ts'
import type { KyselyInstance } from '../handle.ts'
import { mysqlGuard } from '../mysql/session.ts'
import { postgresGuard } from '../postgres/session.ts'
import { type BoundKysely, kyselyProxy } from '../proxy/kysely.ts'
import { ConnectionQueue } from './connection-queue.ts'

/** Errors after which MySQL may have rolled back everything. */
const MAY_ROLL_BACK: readonly SqlErrorKind[] = [
  'lock-timeout',
  'lock-table-full',
  'deadlock',
  'serialization',
]

/** Kysely lends a connection for as long as a callback runs. */
export function kyselySession(dialect: SqlDialect, kysely: KyselyInstance): Promise<Session> {
  return new Promise((resolve, reject) => {
    const hold = async (bound: BoundKysely): Promise<void> => {
      const connection = await bound.getExecutor().provideConnection(async (provided) => provided)
      // fenbu's statements go straight to the connection, past the application's plugins and inner transactions.
      const send: Query = async (text, values) =>
        (await connection.executeQuery(compiledQuery(text, values))).rows as readonly object[]
      await new Promise<void>((release) =>
        resolve({
          ...sessionOn(
            dialect,
            new ConnectionQueue(),
            send,
            (guard) => kyselyProxy(bound, connection, guard),
            release,
          ),
          origin: kysely,
          crashesOnDisconnect: dialect === 'postgres',
        }),
      )
    }
    kysely.connection().execute(hold).catch(reject)
  })
}

/** Prisma lends a connection only with a transaction. That one is committed at once, and the branch takes its place. */
export async function prismaSession(orm: Orm): Promise<Session> {
  const { dialect } = orm
  const queue = new ConnectionQueue()
  const held = await orm.hold!((text, proceed) =>
    // A translated text is transaction control, for which Prisma expects a row count.
    session.guard!.send(text, (sent) =>
      sent === text ? queue.run(proceed) : session.query(sent!).then(() => 0),
    ),
  )
  // Prisma takes one statement at a time.
  const send: Query = async (text, values) => {
    if (dialect !== 'postgres' || values.length > 0) return held.query(text, values)
    let rows: readonly object[] = []
    for (const [at, { start, end }] of splitStatements(text, 'postgres').entries()) {
      // After a timeout, the rest of a commit is not sent.
      if (at > 0) queue.checkOpen()
      rows = await held.query(text.slice(start, end), [])
    }
    return rows
  }
  // PostgreSQL logs a warning for Prisma's ROLLBACK unless there is a transaction.
  const release =
    dialect === 'postgres'
      ? () => void untilAnswered(() => send('begin', [])).then(held.release)
      : held.release
  const session: Session = { ...sessionOn(dialect, queue, send, () => held.client, release), origin: orm }
  try {
    await session.query(dialect === 'postgres' ? 'commit' : COMMIT)
    return session
  } catch (error) {
    held.release()
    throw error
  }
}

/** MySQL cannot prepare XA statements, and Prisma's adapter prepares every statement by default. */
export async function checkSendsXa(where: string, orm: Orm): Promise<void> {
  const session = await prismaSession(orm)
  const kind = await session.query('xa recover').then(
    () => undefined,
    (error) => classifySqlError('mysql', error),
  )
  session.release(false)
  // `connect` reports other failures, such as a missing privilege, when it checks the server.
  if (kind !== 'not-preparable') return
  const alternative = 'create its adapter with new PrismaMariaDb(config, { useTextProtocol: true })'
  throw unsupported(where, 'Prisma with the binary protocol of MySQL', alternative)
}

function mayHaveRolledBack(error: unknown): boolean {
  return MAY_ROLL_BACK.includes(classifySqlError('mysql', error)) && !isMysqlNowait(error)
}

function sessionOn(
  dialect: SqlDialect,
  queue: ConnectionQueue,
  send: Query,
  clientOf: (guard: BranchGuard) => unknown,
  release: () => void,
): Session {
  const isPostgres = dialect === 'postgres'
  const execute = async <Row>(text: string, values: readonly unknown[] = []): Promise<readonly Row[]> => {
    try {
      const rows = await (isPostgres ? send(text, values) : send(mysqlStatement(text, values), []))
      return plainRows<Row>(rows, text)
    } catch (error) {
      guard.noteFailure(error)
      throw driverErrorOf(error)
    }
  }
  const query: Session['query'] = (text, values) => queue.run(() => execute(text, values))
  const guard = isPostgres
    ? postgresGuard({ query })
    : mysqlGuard({ query }, async (error) => mayHaveRolledBack(driverErrorOf(error)))
  // The ORM reuses the connection as it is. MySQL keeps a prepared branch on it until it is closed; the second statement
  // makes the pool notice the close.
  const reset = (): Promise<unknown> =>
    isPostgres
      ? untilAnswered(() => execute('rollback'))
      : execute('kill connection_id()').finally(() => execute('do 0'))
  return {
    handle: send,
    guard,
    lend(revocation) {
      guard.revocation = revocation
      return clientOf(guard)
    },
    query,
    release(isLost) {
      const drained = queue.close(RELEASED)
      const isUnusable = isLost || (!isPostgres && guard.isOnReadOnlyServer)
      void (isUnusable ? drained.then(reset) : drained).then(release, release)
    },
  }
}
