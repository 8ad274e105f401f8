// An ORM returns its connection to the pool even if its ROLLBACK has failed. With `query_timeout`, pg drops a ROLLBACK that
// waits behind a running statement, and the next user of the connection would commit the failed transaction.
import { abortable } from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import {
  classifySqlError,
  isPgQueryTimeout,
  MYSQL_RESTORE_IDLE_LIMIT,
  mysqlIdleLimit,
} from '../connection/index.ts'
import { releasePgClient } from './driver-beneath.ts'
import { driverErrorOf, isReadOnlyError } from './driver-error.ts'
import type { PooledConnection, TransactionOptions } from './orm.ts'

interface Connection {
  query(text: string, callback: (error: unknown) => void): unknown
  /** MySQL only. */
  destroy(): void
}

/** Ends the transaction, if there is one. PostgreSQL would log a warning for a ROLLBACK outside of one. */
const ROLLBACK = { postgres: 'begin; rollback', mysql: 'rollback and no chain no release' }

/**
 * Runs a transaction of the ORM on a connection that fenbu has taken, and releases it. After a failure the connection is
 * destroyed if it is read-only or a rollback fails; the caller does not wait for that. An abort destroys it at once.
 */
export async function releasing<Result>(
  dialect: Exclude<SqlDialect, 'sqlite'>,
  pooled: PooledConnection,
  { signal, stopper, idleMs }: TransactionOptions,
  transact: () => Promise<Result>,
): Promise<Result> {
  if (signal?.aborted) pooled.release()
  signal?.throwIfAborted()

  const connection = pooled.connection as Connection
  const release = (isLost: boolean): void => {
    if (dialect === 'postgres') releasePgClient(pooled, isLost)
    else {
      if (isLost) connection.destroy()
      pooled.release()
    }
  }

  const setsLimit = dialect === 'mysql' && idleMs !== undefined
  const send = (text: string): Promise<void> =>
    new Promise((resolve, reject) => connection.query(text, (error) => (error ? reject(error) : resolve())))
  const restoreAndRelease = async (): Promise<void> => {
    if (!setsLimit) return release(false)
    await abortable(send(MYSQL_RESTORE_IDLE_LIMIT), signal).then(
      () => release(false),
      () => release(true),
    )
  }

  let stop: (() => void) | undefined
  try {
    if (stopper) stop = await abortable(stopper(connection), signal)
    if (setsLimit) await abortable(send(mysqlIdleLimit(idleMs)), signal)
    const result = await abortable(transact(), signal)
    await restoreAndRelease()
    return result
  } catch (error) {
    if (signal?.aborted) {
      release(true)
      stop?.()
    } else
      connection.query(ROLLBACK[dialect], (failure) =>
        failure || isReadOnlyError(dialect, error) ? release(true) : void restoreAndRelease(),
      )
    throw error
  }
}

/**
 * For a PostgreSQL connection that fenbu cannot destroy: repeats a statement while it times out or is cancelled. Any other
 * failure is the server's answer, or means that the connection is closed. Never rejects.
 */
export async function untilAnswered(send: () => Promise<unknown>, onRetry?: () => void): Promise<void> {
  while (await send().then(() => false, isUnanswered)) onRetry?.()
}

export function isUnanswered(error: unknown): boolean {
  return isPgQueryTimeout(error) || classifySqlError('postgres', driverErrorOf(error)) === 'cancelled'
}
