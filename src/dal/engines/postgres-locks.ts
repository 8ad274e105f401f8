import { sleep } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { statementOf } from '../compile/template.ts'
import { dalError } from '../core/index.ts'
import { acquireOrWarn, type LockHolder, type ReentrantLock } from './lock-wait.ts'
import type { SchemaLock, Session } from './session.ts'

/** A waiter polls: one that blocked would occupy a server connection of a pooler, and block `create index concurrently`. */
const POLL_MS = 50

/** A lock of a session and a lock of a transaction exclude each other if they have the same key. */
const KEYS: Readonly<Record<SchemaLock, string>> = {
  migration: `hashtext('fenbu_dal.' || coalesce(current_schema(), ''))`,
  change: `hashtext('fenbu_ddl.' || coalesce(current_schema(), ''))`,
  kysely: '3853314791062309107',
}

/** READ COMMITTED keeps no snapshot while the transaction is idle. The server's time limits would end the lock. */
const BEGIN = `begin isolation level read committed; select set_config(name, '0', true) from pg_settings
  where name in ('idle_in_transaction_session_timeout', 'transaction_timeout')`

/** A connection outside the pool. */
export interface LockConnection {
  readonly session: Session
  close(): Promise<void>
}

/**
 * The advisory locks of one session, released in the reverse order of their acquisition. A pooler may send each statement to
 * another server connection, and keeps that connection open when its client is gone. So behind a pooler the locks belong to a
 * transaction, which stays open on a second connection.
 */
export class AdvisoryLocks {
  readonly #session: Session
  readonly #connect: (() => Promise<LockConnection>) | undefined
  readonly #held: SchemaLock[] = []
  #second: LockConnection | undefined

  /** `connect` is given behind a pooler. */
  constructor(session: Session, connect: (() => Promise<LockConnection>) | undefined) {
    this.#session = session
    this.#connect = connect
  }

  get isHeld(): boolean {
    return this.#held.length > 0
  }

  /** Fails if the second connection has ended, and the locks with it. */
  check(): void {
    if (this.#second?.session.isLost && this.isHeld)
      throw dalError(
        'DAL_CONNECTION_LOST',
        `${this.#session.label}: the connection that held the migration lock was closed; check the pooler's idle_transaction_timeout, and run the change again`,
        { outcome: 'not-executed' },
      )
  }

  async acquire(lock: SchemaLock, timeoutMs: number = Infinity): Promise<void> {
    const deadline = performance.now() + timeoutMs
    const tryAcquire = async (): Promise<boolean> => {
      if (await this.#tryLock(lock)) return true
      if (performance.now() <= deadline) return false
      throw dalError(
        'DAL_TIMEOUT',
        `${this.#session.label}: another process has held the migration lock for ${timeoutMs} ms; wait for it, or raise lockTimeoutMs`,
      )
    }

    try {
      if (this.#connect) this.#second ??= await this.#connect()
      const awaited = { tryAcquire, findHolder: () => findHolder(this.#session, lock) }
      if (!(await acquireOrWarn(this.#session.label, awaited))) {
        while (!(await tryAcquire())) await sleep(nodeTimers, POLL_MS)
      }
      this.#held.push(lock)
    } finally {
      if (!this.isHeld) await this.close()
    }
  }

  async release(lock: SchemaLock): Promise<void> {
    if (this.#held.at(-1) !== lock) return
    this.#held.pop()
    const holder = this.#second?.session ?? this.#session
    const sql = this.#second ? this.#undoSql(lock) : `select pg_advisory_unlock(${KEYS[lock]})`
    try {
      await holder.query(statementOf(sql))
    } catch {
      // Closing the connection also releases the lock.
      holder.isLost = true
    }
    if (!this.isHeld) await this.close()
  }

  /** Closes the second connection. */
  async close(): Promise<void> {
    const second = this.#second
    this.#second = undefined
    await second?.close()
  }

  async #tryLock(lock: SchemaLock): Promise<boolean> {
    const second = this.#second?.session
    if (!second) return (await this.#session.scalar(`select pg_try_advisory_lock(${KEYS[lock]})`)) === 't'
    const begin = this.isHeld ? `savepoint ${lock}` : BEGIN
    if ((await second.scalar(`${begin}; select pg_try_advisory_xact_lock(${KEYS[lock]})`)) === 't')
      return true
    await second.query(statementOf(this.#undoSql(lock)))
    return false
  }

  #undoSql(lock: SchemaLock): string {
    return this.isHeld ? `rollback to ${lock}; release ${lock}` : 'rollback'
  }
}

/** Kysely's lock, for a session in a transaction, which keeps its server connection behind a pooler too. */
export function kyselyLockOf(session: Session): ReentrantLock {
  return {
    tryAcquire: async () => (await session.scalar(`select pg_try_advisory_lock(${KEYS.kysely})`)) === 't',
    release: () => session.scalar(`select pg_advisory_unlock(${KEYS.kysely})`),
    findHolder: () => findHolder(session, 'kysely'),
  }
}

async function findHolder(session: Session, lock: SchemaLock): Promise<LockHolder | undefined> {
  // A refused query would abort the transaction of the migration.
  const mayRead = `select has_table_privilege('pg_locks', 'select') and has_table_privilege('pg_stat_activity', 'select')`
  if ((await session.scalar(mayRead)) !== 't') return undefined

  // `pg_locks` shows a key in two halves. The address of another role's session is null.
  const sql = `select pid, concat(' of ', usename, ' (' || nullif(application_name, '') || ')', ' from ' || host(client_addr))
from pg_locks join pg_stat_activity using (pid)
where locktype = 'advisory' and granted and datname = current_database() and objsubid = 1
  and ((classid::bigint << 32) | objid::bigint) = ${KEYS[lock]}`
  const [row] = (await session.query(statementOf(sql))).rows
  if (row === undefined) return undefined

  const [pid, client] = row
  return { description: `pid ${pid}${client}`, endSql: `select pg_terminate_backend(${pid})` }
}
