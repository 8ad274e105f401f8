import { sleep } from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import { isSameObject } from '../../../platform/frameworks/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { TransactionEnded } from '../open-check.ts'
import type { Orm, Query } from '../orm.ts'
import { hasMethods } from '../shape.ts'

export interface SqliteHandle {
  prepare(text: string): {
    readonly reader?: boolean
    columns(): readonly unknown[]
    all(): readonly object[]
    run(): unknown
  }
  exec(text: string): unknown
  readonly inTransaction?: boolean
  readonly isTransaction?: boolean
}

/**
 * Matches fenbu's statements that change rows or tables. `libsql` keeps a prepared statement active after SQLITE_BUSY, until it is garbage
 * collected. Later writes of that connection then succeed without committing, whereas an explicit COMMIT fails. So a write first
 * takes the lock without a prepared statement, and commits explicitly.
 */
export const SQLITE_WRITE: RegExp = /^(?:insert|update|delete|create|alter)\b|\breturning\b/

const POLL_MS = 2
const WAIT_MS = 30_000

export function isSqliteHandle(client: object): client is SqliteHandle {
  return hasMethods(client, 'prepare', 'exec') && ('inTransaction' in client || 'isTransaction' in client)
}

/**
 * The adapter for a database of `better-sqlite3`, `libsql` or `node:sqlite`. A transaction is the same object after
 * BEGIN. There is one connection, so the relay must wait for the end of a transaction, or it would read uncommitted events.
 */
export function sqliteOrm(database: SqliteHandle): Orm {
  const isBusy = (): boolean => database.inTransaction ?? database.isTransaction!
  const run = (text: string): readonly object[] => {
    const statement = database.prepare(text)
    if (statement.reader ?? statement.columns().length > 0) return statement.all()
    statement.run()
    return []
  }
  const query: Query = async (text) => run(text)

  // It does not await, so no statement of the application joins its transaction.
  const write: Query = async (text) => {
    database.exec('begin immediate')
    try {
      const rows = run(text)
      database.exec('commit')
      return rows
    } finally {
      if (isBusy()) database.exec('rollback')
    }
  }

  const queryIfOpen: Query = (text, values) =>
    isBusy() ? query(text, values) : Promise.reject(new TransactionEnded())
  return {
    name: 'SQLite',
    dialect: 'sqlite',
    noticesRollback: true,
    sharesConnection: true,
    queryIn: (transaction) => (isSameObject(database, transaction) && isBusy() ? queryIfOpen : undefined),
    queryAlone: (text, values, signal) =>
      whenIdle(isBusy, () => (SQLITE_WRITE.test(text) ? write : query)(text, values), signal),
    transaction: (work) =>
      whenIdle(isBusy, async () => {
        database.exec('begin immediate')
        try {
          const result = await work(database)
          database.exec('commit')
          return result
        } catch (error) {
          if (isBusy()) database.exec('rollback')
          throw error
        }
      }),
  }
}

/** Calls `action` synchronously at a moment when the connection has no open transaction. */
export async function whenIdle<Result>(
  isBusy: () => boolean,
  action: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  for (let waitedMs = 0; isBusy(); waitedMs += POLL_MS) {
    if (waitedMs >= WAIT_MS)
      throw engineError(
        'ENGINE_REFUSED',
        `the SQLite connection has been in a transaction for ${WAIT_MS} ms: commit or roll it back`,
      )
    await sleep(nodeTimers, POLL_MS, signal)
  }
  return action()
}
