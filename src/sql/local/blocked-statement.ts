// An abort closes the connection of its transaction. By default, a server does not notice that while a statement runs or waits
// for a lock, and keeps the transaction's locks. The functions here end such a statement. Both act only on a connection that
// has been closed, so they cannot affect a later user of it.
import { runDetached } from '../../platform/async-context/index.ts'
import { describeError, runWithTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { mysqlQuery, pgQuery, replaceMethod, type StatementStopper } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import type { Session } from '../session.ts'
import type { LocalDatabase } from './local-database.ts'

/** Interval at which PostgreSQL checks during a statement that its client is still connected, in ms. */
const CHECK_MS = 250
/** The setting exists since PostgreSQL 14, and some operating systems accept only 0. A configured value is kept. */
const CAN_CHECK = `select 1 where current_setting('client_connection_check_interval', true) = '0' and version() like '%linux%'`
const BEGIN = /^(?:begin|start transaction)\b/i
/** Time limit of a KILL, with its wait for a connection, in ms. */
const KILL_MS = 10_000

/** Undefined for SQLite. */
export function statementStopperOf(database: LocalDatabase): StatementStopper | undefined {
  const { dialect } = database.orm
  if (dialect === 'sqlite') return undefined
  return dialect === 'postgres' ? postgresStopper() : mysqlStopper(database)
}

/**
 * The setting is local to the transaction, and needs no privilege. PgBouncer closes the server connection of a client that
 * disconnects in a transaction, so it also works there.
 */
function postgresStopper(): StatementStopper {
  let canCheck: boolean | undefined
  return async (connection) => {
    canCheck ??= (await pgQuery(connection)(CAN_CHECK, [])).length > 0
    if (canCheck) sendWithBegin(connection, `set local client_connection_check_interval = ${CHECK_MS}`)
    return undefined
  }
}

/** Appends a statement to the next BEGIN on a client of `pg`, which saves a round trip. */
function sendWithBegin(client: object, appended: string): void {
  const restore = replaceMethod([client, 'query'], ([statement, ...rest], query) => {
    const text = typeof statement === 'string' ? statement : (statement as { readonly text?: string }).text
    if (text === undefined || !BEGIN.test(text)) return query(statement, ...rest)

    restore()
    // The message may go on with the first statement of the transaction.
    const both = text.replace(/;|$/, `; ${appended}$&`)
    return query(typeof statement === 'string' ? both : { ...(statement as object), text: both }, ...rest)
  })
}

/** Every account may list and kill its own sessions. A connection is asked for its session once in its life. */
function mysqlStopper(database: LocalDatabase): StatementStopper {
  const hosts = new WeakMap<object, string | undefined>()
  return async (connection) => {
    const id = Number((connection as { readonly threadId: unknown }).threadId)
    if (!hosts.has(connection)) hosts.set(connection, await hostOf(connection, id))

    const host = hosts.get(connection)
    return host === undefined ? undefined : () => void runDetached(() => kill(database, id, host))
  }
}

/**
 * The client's address and port, as the server sees them. Undefined behind a proxy that shares sessions among its clients,
 * which gives them ids of its own, or has no such table.
 */
async function hostOf(connection: object, id: number): Promise<string | undefined> {
  const text = `select host as host from information_schema.processlist where id = connection_id() and id = ${id}`
  // If the connection has failed, the BEGIN that follows reports that.
  const [row] = await mysqlQuery(connection)(text, []).catch(() => [])
  return (row as { readonly host: string } | undefined)?.host
}

/** The pool may lead to several servers, or to one that has restarted, so the id alone does not identify the session. */
async function kill(database: LocalDatabase, id: number, host: string): Promise<void> {
  const find = `select 1 from information_schema.processlist where id = ${id} and host = $1`
  const killIfFound = async (query: Session['query']): Promise<void> => {
    const exists = async (): Promise<boolean> => (await query(find, [host])).length > 0
    if (!(await exists())) return

    // The session may end by itself in the meantime.
    await query(`kill ${id}`).catch(async (error) => {
      if (await exists()) throw error
    })
  }

  const timedOut = (): Error => txError('TX_UNAVAILABLE', `no answer within ${KILL_MS} ms`)
  try {
    await runWithTimeout(nodeTimers, { timeoutMs: KILL_MS, timedOut }, (signal) =>
      database.ownTransaction(killIfFound, signal),
    )
  } catch (error) {
    const text = `the session ${id} of an aborted transaction could not be killed (${describeError(error)}); it keeps its locks until its statement ends`
    warn(text, { type: 'FenbuAbandonedStatement' })
  }
}
