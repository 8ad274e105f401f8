import { Semaphore, sleep } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import { type SqliteConnection, sqliteOf } from '../../sql/connection/sqlite/index.ts'
import type { SqliteClient } from '../../transaction/index.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import {
  type ColumnInfo,
  type ColumnKind,
  dalError,
  isVolatileDefault,
  type RawValue,
  SQLITE_UUID_TYPE,
} from '../core/index.ts'
import type { BaseEngine, Pool, PoolOptions } from './engine.ts'
import { acquireOrWarn } from './lock-wait.ts'
import type { Decode, RawResult, ResultColumn } from './raw-result.ts'
import { quoted, type SchemaLock, Session } from './session.ts'
import { decoderOf, scalarParameter } from './values.ts'

const LOCK_TIMEOUT_MS = 5_000
/** Poll interval for a write lock that another process holds. */
const POLL_MS = 2
/**
 * Statements between two turns of the event loop. The driver is synchronous, so a loop of awaited queries would otherwise
 * starve timers and sockets, and the driver's finalizers, which free its statements.
 */
const STATEMENTS_PER_TURN = 64
const WRITE =
  /^(?!.* temp(?: table |\.)fenbu_cursor\b)\s*(?:insert|update|delete|replace|create|drop|alter)\b|^\s*with\b.*\b(?:insert|update|delete)\b/is
const CURSOR = /^(?:create temp table |insert into temp\.|drop table if exists temp\.)fenbu_cursor\b/
/** Makes a connection reload a schema that has changed. Preparing a statement does not. */
const RELOAD_SCHEMA = 'select 1 from sqlite_schema limit 0'
const INSERT = /^\s*(?:insert|replace)\b|^\s*with\b.*\binsert\b/is

type Rows = { readonly rows: readonly Record<string, RawValue>[]; readonly rowCount: number }

abstract class SqliteSession extends Session {
  protected abstract send(sql: string, values: readonly unknown[]): Promise<Rows>
  /** A connection to the same file that can prepare statements. */
  protected abstract get describer(): SqliteConnection

  protected async run({ sql, parameters, describe }: Statement): Promise<RawResult> {
    const { rows, rowCount } = await this.send(
      sql,
      parameters.map((each) => scalarParameter(each)),
    )
    const returnsRows =
      /\b(?:select|returning|values|pragma|explain)\b/i.test(sql) && !/^\s*(?:create|alter|drop)\b/i.test(sql)
    const own = returnsRows ? this.describer.columns(sql) : []
    if (own.length > 0) {
      const columns = (describe ? this.describer.columns(describe.sql) : own).map(columnOf)
      return { columns, rows: rows.map((row) => own.map(({ name }) => bufferOf(row[name] as RawValue))) }
    }
    const result = { columns: [], rows: [], numAffectedRows: BigInt(rowCount) }
    if (!INSERT.test(sql)) return result
    const last = await this.send('select last_insert_rowid() as id', [])
    return { ...result, insertId: BigInt(last.rows[0]!['id'] as number) }
  }

  /** Reads from a temporary copy of the result: a driver's iterator would hold its snapshot until it is garbage collected. */
  protected async *runStream(
    { sql, parameters, describe }: Statement,
    size: number,
  ): AsyncGenerator<RawResult> {
    await this.send(RELOAD_SCHEMA, [])
    const columns = this.describer.columns(describe?.sql ?? sql).map(columnOf)
    const names = columns.map((_, at) => `c${at}`)
    const values = parameters.map((each) => scalarParameter(each))
    await this.send(`create temp table fenbu_cursor (${names.join(', ')})`, [])
    try {
      await this.send(`insert into temp.fenbu_cursor ${sql}`, values)
      for (let read = 0, count = size; count === size; read += count) {
        const { rows } = await this.send('select * from temp.fenbu_cursor where rowid > ? limit ?', [
          read,
          size,
        ])
        count = rows.length
        yield { columns, rows: rows.map((row) => names.map((name) => bufferOf(row[name] as RawValue))) }
      }
    } finally {
      await this.send('drop table if exists temp.fenbu_cursor', [])
    }
  }
}

class OwnSession extends SqliteSession {
  readonly #pool: SqlitePool
  readonly #connection: SqliteConnection
  #holdsWriteLock = false
  #isReadOnly = false
  #lockFiles: Map<SchemaLock, SqliteConnection> | undefined

  constructor(pool: SqlitePool, connection: SqliteConnection) {
    super(sqlite, pool.label)
    this.#pool = pool
    this.#connection = connection
  }

  protected get describer(): SqliteConnection {
    return this.#connection
  }

  protected async send(sql: string, values: readonly unknown[]): Promise<Rows> {
    const connection = this.#connection
    if (++this.#pool.statements % STATEMENTS_PER_TURN === 0) await new Promise(setImmediate)
    if (this.isAborted)
      throw dalError('DAL_TRANSACTION_ABORTED', `${this.label} has rolled the transaction back; retry it`)
    // With libsql, a connection cannot commit again until an EXPLAIN of a write has been garbage collected.
    if (!connection.inTransaction && /^\s*explain\b/i.test(sql)) return this.#pool.queryOnce(sql, values)
    // The pragma would also refuse the temporary table of a stream.
    if (this.#isReadOnly) connection.exec(`pragma query_only = ${!CURSOR.test(sql)}`)
    if (connection.inTransaction || !WRITE.test(sql)) return connection.query(sql, values)
    await this.#lock()
    try {
      const result = connection.query<Rows['rows'][number]>(sql, values)
      connection.exec('commit')
      return result
    } finally {
      this.#unlock()
    }
  }

  /** Takes the write lock at once: SQLite cannot wait for it after a transaction has read. */
  override async begin({ accessMode }: { readonly accessMode?: string } = {}): Promise<void> {
    this.#isReadOnly = accessMode === 'read only'
    if (this.#isReadOnly) this.#connection.exec('begin')
    else await this.#lock()
    this.isInTransaction = true
  }

  override async commit(): Promise<void> {
    await super.commit()
    this.#unlock()
  }

  override async rollback(): Promise<void> {
    this.#unlock()
    this.isInTransaction = false
    this.isAborted = false
  }

  override async hasOpenTransaction(): Promise<boolean> {
    return this.#connection.inTransaction
  }

  protected abortsTransaction(): boolean {
    return !this.#connection.inTransaction
  }

  /** The write lock of an empty file beside the database. */
  override async setMigrationLock(isHeld: boolean, lock: SchemaLock = 'migration'): Promise<void> {
    if (!isHeld) return this.#lockFiles?.get(lock)?.close()
    const file = (await sqliteOf(`sqlite:${this.#connection.path}-${lock}-lock`)).connect()
    this.#lockFiles = new Map(this.#lockFiles).set(lock, file)
    if (await acquireOrWarn(this.label, { tryAcquire: async () => tryBegin(file) })) return
    while (!tryBegin(file)) await sleep(nodeTimers, 10 * POLL_MS)
  }

  protected returnConnection(): void {
    for (const file of this.#lockFiles?.values() ?? []) file.close()
    this.#unlock()
    this.#pool.release(this.#connection)
  }

  async #lock(): Promise<void> {
    const { writer, lockTimeoutMs } = this.#pool
    const deadline = performance.now() + lockTimeoutMs
    this.#holdsWriteLock = await writer.acquire(lockTimeoutMs)
    try {
      while (this.#holdsWriteLock) {
        if (tryLock(this.#connection)) return
        if (performance.now() > deadline) break
        await sleep(nodeTimers, POLL_MS)
      }
      throw dalError(
        'DAL_TIMEOUT',
        `${this.label}: another transaction has held the write lock for ${lockTimeoutMs} ms`,
      )
    } catch (error) {
      this.#unlock()
      throw error
    }
  }

  #unlock(): void {
    if (this.#connection.inTransaction) this.#connection.exec('rollback')
    if (this.#isReadOnly) this.#connection.exec('pragma query_only = false')
    this.#isReadOnly = false
    if (this.#holdsWriteLock) this.#pool.writer.release()
    this.#holdsWriteLock = false
  }
}

/** A prepared branch of `fenbu/transaction` counts as the holder of the write lock. */
function tryLock(connection: SqliteConnection): boolean {
  if (!tryBegin(connection)) return false
  if (countPrepared(connection) === 0) return true
  connection.exec('rollback')
  return false
}

function tryBegin(connection: SqliteConnection): boolean {
  try {
    connection.exec('begin immediate')
    return true
  } catch (error) {
    if (classifySqlError('sqlite', error) === 'lock-timeout') return false
    throw error
  }
}

function countPrepared(connection: SqliteConnection): number {
  const exists = connection.query(`select 1 from sqlite_schema where name = 'fenbu_prepared'`).rowCount > 0
  return exists ? connection.query('select 1 from fenbu_prepared').rowCount : 0
}

class LentSession extends SqliteSession {
  readonly #client: SqliteClient
  readonly #control: SqlitePool

  constructor(client: SqliteClient, label: string, control: SqlitePool) {
    super(sqlite, label)
    this.#client = client
    this.#control = control
  }

  protected get describer(): SqliteConnection {
    return this.#control.describer
  }

  protected send(sql: string, values: readonly unknown[]): Promise<Rows> {
    return this.#client.query(sql, values)
  }

  /** `fenbu/transaction` notices that itself. */
  protected abortsTransaction(): boolean {
    return false
  }

  protected returnConnection(): void {}
}

class SqlitePool implements Pool {
  readonly label: string
  readonly lockTimeoutMs: number
  /** Lets the writers of this pool take the write lock in order. */
  readonly writer = new Semaphore(nodeTimers, 1)
  /** Number of statements sent so far. */
  statements = 0
  readonly #slots: Semaphore
  readonly #connectTimeoutMs: number
  readonly #connect: () => SqliteConnection
  readonly #idle: SqliteConnection[] = []
  #describer: SqliteConnection | undefined
  #isClosed = false

  constructor(
    connect: () => SqliteConnection,
    { label, size, connectTimeoutMs, lockTimeoutMs }: PoolOptions,
  ) {
    this.label = label
    this.lockTimeoutMs = lockTimeoutMs ?? LOCK_TIMEOUT_MS
    this.#slots = new Semaphore(nodeTimers, size)
    this.#connectTimeoutMs = connectTimeoutMs
    this.#connect = connect
  }

  get describer(): SqliteConnection {
    this.#describer ??= this.#connect()
    this.#describer.query(RELOAD_SCHEMA)
    return this.#describer
  }

  async acquire(): Promise<Session> {
    if (!(await this.#slots.acquire(this.#connectTimeoutMs)))
      throw new Error('timeout while all connections are in use')
    try {
      return new OwnSession(this, this.#idle.pop() ?? (await this.#open()))
    } catch (error) {
      this.#slots.release()
      throw error
    }
  }

  /** Runs a statement on a connection of its own. */
  queryOnce(sql: string, values: readonly unknown[]): Rows {
    const connection = this.#connect()
    try {
      return connection.query(sql, values)
    } finally {
      connection.close()
    }
  }

  release(connection: SqliteConnection): void {
    if (this.#isClosed) connection.close()
    else this.#idle.push(connection)
    this.#slots.release()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const connection of [...this.#idle.splice(0), this.#describer]) connection?.close()
    this.#describer = undefined
  }

  async #open(): Promise<SqliteConnection> {
    const connection = this.#connect()
    for (const deadline = performance.now() + this.#connectTimeoutMs; ; await sleep(nodeTimers, POLL_MS)) {
      try {
        connection.exec('pragma journal_mode = wal; pragma synchronous = full; pragma temp_store = file')
        return connection
      } catch (error) {
        if (classifySqlError('sqlite', error) === 'lock-timeout' && performance.now() < deadline) continue
        connection.close()
        throw error
      }
    }
  }
}

const decoders = new Map<string, Decode | undefined>()

function columnOf({ name, type }: { readonly name: string; readonly type: string | null }): ResultColumn {
  if (type && !decoders.has(type)) decoders.set(type, decoderOf(type))
  return { name, type: 'dynamic', decode: type ? decoders.get(type) : undefined }
}

function bufferOf(value: RawValue): RawValue {
  return value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.length) : value
}

function kindOfType(type: string): ColumnKind {
  if (/int/i.test(type)) return 'integer'
  if (/^(?:date|timestamp)/i.test(type)) return 'time'
  if (/^(?:dec|num|real|double|float|bool)/i.test(type)) return 'scalar'
  return /^uuid$/i.test(type) ? 'uuid' : /char|text|clob/i.test(type) ? 'text' : 'other'
}

async function kindOf(session: Session, table: string, name: string, type: string): Promise<ColumnKind> {
  const kind = kindOfType(type)
  if (kind !== 'text' && kind !== 'uuid') return kind
  // A compound SELECT takes the collation of its first arm, and no pragma reports that of a column.
  const column = `select ${quoted('sqlite', name)} as x from ${quoted('sqlite', table)} where 0`
  const distinct = await session.scalar(`select count(*) from (${column} union select 'a' union select 'A')`)
  return distinct === 1 ? 'folded-text' : kind
}

export const sqlite: BaseEngine = {
  name: 'sqlite',
  openPool: async (url, options) => new SqlitePool((await sqliteOf(url)).connect, options),
  beginSql: () => ['begin'],

  sharding: {
    async openParticipant(url) {
      const { openSqlite } = await import('../../transaction/index.ts')
      const file = await openSqlite(url)
      return { handle: file, close: () => file.close() }
    },
    adopt: (lent, label, control) => new LentSession(lent as SqliteClient, label, control as SqlitePool),
    async columnsOf(session, table) {
      const sql =
        'select name, type, dflt_value, hidden, pk, max(pk) over () as keys from pragma_table_xinfo(?) order by cid'
      const columns: ColumnInfo[] = []
      for (const [name, declared, fallback, hidden, pk, keys] of (
        await session.query(statementOf(sql, table))
      ).rows) {
        const type = declared as string
        const isRowId = pk === 1 && keys === 1 && type.toLowerCase() === 'integer'
        columns.push({
          name: name as string,
          type,
          kind: await kindOf(session, table, name as string, type),
          uuid: type === SQLITE_UUID_TYPE ? 'lower-case' : /^uuid$/i.test(type) ? 'as-given' : undefined,
          isGenerated: hidden !== 0,
          isInPrimaryKey: pk !== 0,
          hasVolatileDefault: isRowId || isVolatileDefault(String(fallback)),
          default: (fallback as string | null) ?? undefined,
          countsFor: isRowId ? [null] : undefined,
        })
      }
      return columns
    },
    unmarkedUuidSql: `select 1 from sqlite_schema t cross join pragma_table_xinfo(t.name) c
  where t.sql like 'create table%uuid%' and c.type like 'uuid' and c.type <> '${SQLITE_UUID_TYPE}' and c.hidden = 0 limit 1`,
    async declaredKind(_, column) {
      const kind = kindOfType(
        column.replace(
          /\s(?:as|check|collate|constraint|default|generated|not|null|primary|unique)\b.*/is,
          '',
        ),
      )
      return (kind === 'text' || kind === 'uuid') && /\bcollate\s+"?nocase/i.test(column)
        ? 'folded-text'
        : kind
    },
  },
}
