import type { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { types } from 'node:util'
import { abortable, invalidOption, Semaphore } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import {
  MYSQL_RESTORE_IDLE_LIMIT,
  mysqlIdleLimit,
  OWN_IDLE_MS,
  OwnedSockets,
} from '../../sql/connection/index.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import {
  type ColumnInfo,
  type ColumnKind,
  type DalErrorCode,
  dalError,
  isVolatileDefault,
  MYSQL_UUID_COMMENT,
  type RawRow,
  type RawValue,
  type ValueType,
} from '../core/index.ts'
import type { BaseEngine, PoolOptions, UtcOffset } from './engine.ts'
import { acquireOrWarn, type ReentrantLock } from './lock-wait.ts'
import { KYSELY_LOCK, namedLock } from './mysql-locks.ts'
import { MysqlRenewal } from './mysql-renewal.ts'
import { mysqlReplication } from './mysql-replication.ts'
import { type CallbackConnection, MysqlRows } from './mysql-rows.ts'
import type { Decode, RawResult, ResultColumn } from './raw-result.ts'
import { type SchemaLock, Session } from './session.ts'
import { decodeJson, decodeTime, localTimeText, scalarParameter, timeDecoder, validDate } from './values.ts'

interface Field {
  readonly name: string
  /** Empty for a computed column. */
  readonly orgTable: string
  readonly columnType: number
  readonly columnLength: number
  readonly characterSet: number
  readonly flags: number
  readonly decimals: number
  /** MariaDB marks its JSON columns, which are text, in this way. */
  readonly extendedFormat?: string
  readonly extendedTypeName?: string
}

interface Header {
  readonly insertId: number | string
  readonly affectedRows: number
  readonly changedRows: number
  readonly serverStatus: number
}

/** All sessions of an engine share one decoder, because a merge compares the decoders of its results. */
interface Zone extends UtcOffset {
  readonly decode: Decode
}

type ByteRow = readonly (Buffer | null)[]

interface Connection {
  readonly threadId: number
  readonly connection: CallbackConnection
  query(options: object): Promise<[unknown, unknown]>
  release(): void
  destroy(): void
}

/** By the type byte of the protocol. */
const TYPES = new Map<number, readonly [ValueType, Decode?]>([
  ...[1, 2, 3, 9, 13].map((type) => [type, ['integer', decodeShortInteger]] as const),
  ...[7, 10, 12, 14].map((type) => [type, ['ordered', decodeTime]] as const),
  [0, ['decimal']],
  // The text of a FLOAT has six digits, so different values may look the same.
  [4, ['other', Number]],
  [5, ['double', Number]],
  [6, ['ordered']],
  [8, ['integer']],
  [11, ['other']],
  [245, ['other', decodeJson]],
  [246, ['decimal']],
])
const [TINY, BIGINT, BIT, GEOMETRY, BINARY_CHARSET, ENUM_OR_SET_FLAGS] = [1, 8, 16, 255, 63, 256 | 2048]
const UNSIGNED_FLAG = 32
const ZEROFILL_FLAG = 64
const SERVER_STATUS_IN_TRANS = 1
const SERVER_STATUS_AUTOCOMMIT = 2
/** An integer of this many digits is exact as a `number`. */
const SAFE_DIGITS = 15
/** The largest value of the server's timeouts, in seconds. */
const YEAR_SECONDS = 31_536_000

/** MySQL rounds a time to whole seconds before it stores the date; MariaDB truncates. */
const COLUMNS = `select column_name, column_type, data_type, collation_name,
  if(data_type = 'date', if(version() like '%MariaDB%', null, 0), datetime_precision), column_default, extra, column_comment,
  column_key
from information_schema.columns where table_schema = database() and table_name = ? order by ordinal_position`

class MysqlSession extends Session {
  readonly #connection: Connection
  readonly #zone: Zone
  readonly #onRelease: () => void
  /** A consumer has left a stream before its end. The holder of the session may go on, but it does not return to the pool. */
  #hasLeftStream = false
  /** The server's flags after the last statement that returned no rows. */
  #status = SERVER_STATUS_AUTOCOMMIT

  constructor(connection: Connection, label: string, zone: Zone, onRelease = (): void => {}) {
    super(mysql, label)
    this.#connection = connection
    this.#zone = zone
    this.#onRelease = onRelease
  }

  override get identity(): object {
    return this.#connection.connection
  }

  override async hasOpenTransaction(): Promise<boolean> {
    // A statement that has failed or returned rows has reported no flags.
    await this.query(statementOf('do 0'))
    return (this.#status & SERVER_STATUS_IN_TRANS) !== 0
  }

  override async set(name: string, literal: string): Promise<void> {
    await this.query(statementOf(`set ${name} = ${literal}`))
  }

  override async commit(): Promise<void> {
    await super.commit()
    await this.#endChain()
  }

  override async rollback(): Promise<void> {
    const wasOpen = this.isInTransaction
    await super.rollback()
    if (wasOpen) await this.#endChain()
  }

  /** With `completion_type = CHAIN`, the end of a transaction begins another one, which would swallow the next single writes. */
  async #endChain(): Promise<void> {
    if (this.isLost || (this.#status & SERVER_STATUS_IN_TRANS) === 0) return
    await this.query(statementOf('rollback and no chain')).catch(() => (this.isLost = true))
  }

  protected async run(statement: Statement): Promise<RawResult> {
    const described = statement.describe && (await this.run(statement.describe)).columns
    let [result, fields] = await this.#connection.query(optionsOf(statement, this.#zone))
    // A procedure returns its result sets, then a header.
    if (Array.isArray((fields as unknown[] | undefined)?.[0]))
      [result, fields] = [result, fields].map((list) => (list as unknown[])[0])
    if (Array.isArray(result)) {
      const convert = converterOf(fields as Field[])
      return { columns: this.#columnsOf(fields as Field[], described), rows: result.map(convert) }
    }

    const { insertId, affectedRows, changedRows, serverStatus } = result as Header
    this.#status = serverStatus

    const counts = { numAffectedRows: BigInt(affectedRows), numChangedRows: BigInt(changedRows) }
    return {
      columns: [],
      rows: [],
      ...counts,
      ...(String(insertId) !== '0' && { insertId: BigInt(insertId) }),
    }
  }

  protected async *runStream(statement: Statement, size: number): AsyncGenerator<RawResult> {
    // Also fails if the connection was lent by a transaction that has ended, which the callback API would not notice.
    const described = await this.run(statement.describe ?? statementOf('do 0'))
    const reader = new MysqlRows<Field, ByteRow>(
      this.#connection.connection,
      optionsOf(statement, this.#zone),
      size,
    )
    try {
      const first = await reader.take()
      const columns = this.#columnsOf(reader.fields, statement.describe && described.columns)
      const convert = converterOf(reader.fields)
      yield { columns, rows: first.map(convert) }
      while (!reader.isDone) yield { columns, rows: (await reader.take()).map(convert) }
    } finally {
      await this.#endStream(reader).finally(() => reader.close())
    }
  }

  /** The server sends the whole result; the only other way to stop it is to close the connection. */
  async #endStream(reader: MysqlRows<Field, ByteRow>): Promise<void> {
    if (this.isInTransaction) while (reader.isRunning) await reader.take()
    else if (reader.isRunning) this.#hasLeftStream = true
  }

  /**
   * The server closes a connection that takes no rows for `net_write_timeout`, or after `wait_timeout` if the whole result fits
   * into its buffers. In a transaction the latter is the idle limit, which must stay.
   */
  override async *streamBesideOthers(statement: Statement, rows: number): AsyncGenerator<RawResult> {
    const names = this.isInTransaction ? ['net_write_timeout'] : ['net_write_timeout', 'wait_timeout']
    const set = (values: readonly unknown[]): Promise<unknown> =>
      this.query(statementOf(`set ${names.map((name, at) => `${name} = ${Number(values[at])}`)}`))

    const before = await this.query(statementOf(`select ${names.map((name) => `@@${name}`)}`))
    await set(names.map(() => YEAR_SECONDS))
    try {
      yield* this.stream(statement, rows)
    } finally {
      if (!this.isLost && !this.#hasLeftStream) await set(before.rows[0]!).catch(() => (this.isLost = true))
    }
  }

  /** The driver's `destroy` closes only its half of the socket, so the server would go on sending. */
  override disconnect(): void {
    this.isLost = true
    this.#connection.connection.stream.destroy()
  }

  /** Fails if a schema change has come between the statement that describes the result and the one that returns it. */
  #columnsOf(fields: readonly Field[], described: RawResult['columns'] | undefined): RawResult['columns'] {
    const own = fields.map((field) => columnOf(field, this.#zone))
    const shapeOf = (columns: RawResult['columns']): string =>
      columns.map(({ name, type }) => `${name} ${type === 'integer' || type === 'decimal'}`).join()
    if (!described || shapeOf(described) === shapeOf(own)) return described ?? own
    const message = `${this.label}: the columns of the result differ between actual tables; retry when the schema change has finished`
    throw dalError('DAL_SCHEMA_CHANGING', message)
  }

  protected abortsTransaction(_error: unknown, code: DalErrorCode | undefined): boolean {
    return code === 'DAL_DEADLOCK'
  }

  override interruptSql(scope: 'statement' | 'session'): string {
    if (scope === 'session') this.isLost = true
    return `kill ${scope === 'session' ? 'connection' : 'query'} ${this.#connection.threadId}`
  }

  override async setMigrationLock(isHeld: boolean, lock: SchemaLock = 'migration'): Promise<void> {
    const name = `concat('${lock === 'migration' ? 'fenbu' : lock}.', sha2(database(), 224))`
    const named = namedLock(this, name)
    if (!isHeld) {
      // Closing the connection also releases the lock.
      await named.release().catch(() => (this.isLost = true))
      return
    }

    if (await acquireOrWarn(this.label, named)) return
    // A wait that is killed, or ended by a time limit of the server, gives NULL.
    if ((await this.scalar(`select get_lock(${name}, ${YEAR_SECONDS})`)) !== '1')
      throw dalError(
        'DAL_TIMEOUT',
        `${this.label}: the wait for the migration lock was interrupted; try again`,
      )
  }

  override kyselyLock(): ReentrantLock {
    return namedLock(this, KYSELY_LOCK)
  }

  protected returnConnection(): void {
    if (this.#hasLeftStream) this.disconnect()
    // Raw SQL may have turned autocommit off.
    const isSpent = this.isOnReadOnlyServer || (this.#status & SERVER_STATUS_AUTOCOMMIT) === 0
    if (this.isLost || this.isInTransaction || isSpent) this.#connection.destroy()
    else this.#connection.release()
    this.#onRelease()
  }
}

/** Values arrive as bytes, so the options of the pool do not change results. */
function optionsOf({ sql, parameters }: Statement, zone: Zone): object {
  const values = parameters.map((each) => {
    const value = types.isDate(each) ? localTimeText(validDate(each), zone.ms) : scalarParameter(each)
    return types.isUint8Array(value) && !Buffer.isBuffer(value) ? Buffer.from(value) : value
  })
  return { sql, values, rowsAsArray: true, typeCast: false, nestTables: false }
}

function isBytes({ columnType, characterSet, extendedFormat }: Field): boolean {
  if (extendedFormat === 'json') return false
  return (
    !TYPES.has(columnType) &&
    (characterSet === BINARY_CHARSET || columnType === BIT || columnType === GEOMETRY)
  )
}

function converterOf(fields: readonly Field[]): (row: ByteRow) => RawRow {
  const areBytes = fields.map(isBytes)
  return (row) =>
    row.map((bytes, at): RawValue => bytes && (areBytes[at] ? Buffer.from(bytes) : bytes.toString()))
}

/**
 * The length that the server reports is no promise: MariaDB derives it from display widths. INT has this decoder too, because
 * MySQL reports a computed integer as an INT if its plan has a temporary table, and the results of all shards must agree.
 */
function decodeShortInteger(raw: NonNullable<RawValue>): unknown {
  const value = Number(raw)
  return Number.isSafeInteger(value) ? value : raw
}

/** `boolean` is an alias of `tinyint(1)`, which holds any byte and often serves as a status. */
function decodeFlag(raw: NonNullable<RawValue>): unknown {
  const value = Number(raw)
  return value === 0 || value === 1 ? value === 1 : value
}

function columnOf(field: Field, zone: Zone): ResultColumn {
  const { name, columnType, columnLength, flags, extendedFormat, extendedTypeName } = field
  if (extendedFormat === 'json') return { name, type: 'other', decode: decodeJson }
  const castType = castTypeOf(field)
  if (columnType === TINY && columnLength === 1)
    return { name, type: 'integer', decode: decodeFlag, castType }
  // MySQL reports every computed integer as a BIGINT, conditions too. Only the length tells them from a real one.
  if (columnType === BIGINT && columnLength <= SAFE_DIGITS && !field.orgTable)
    return { name, type: 'integer', decode: decodeShortInteger, castType }
  const known = TYPES.get(columnType)
  if (known)
    return { name, type: known[0], decode: known[1] === decodeTime ? zone.decode : known[1], castType }
  if (columnType === BIT) return { name, type: 'bits', decode: undefined }
  // MariaDB's uuid and inet6 sort by their stored bytes.
  const type = flags & ENUM_OR_SET_FLAGS || extendedTypeName ? 'enum' : isBytes(field) ? 'ordered' : 'text'
  return { name, type, decode: undefined }
}

function castTypeOf({ columnType, columnLength, decimals, flags }: Field): string | undefined {
  // A cast would lose the leading zeros, which show when the number becomes text.
  if (flags & ZEROFILL_FLAG) return undefined
  const isUnsigned = (flags & UNSIGNED_FLAG) !== 0
  switch (columnType) {
    case TINY:
    case 2:
    case 3:
    case BIGINT:
    case 9:
      return isUnsigned ? 'unsigned' : 'signed'
    case 246:
      // The length counts the sign and the point.
      return `decimal(${Math.min(columnLength - Number(!isUnsigned) - Number(decimals > 0), 65)}, ${decimals})`
    case 5:
      // The text of a DOUBLE with a fixed number of decimals is rounded.
      return decimals > 30 ? 'double' : undefined
    case 10:
      return 'date'
    case 7:
    case 12:
      return `datetime(${Math.min(decimals, 6)})`
    default:
      return undefined
  }
}

function kindOf(type: string, base: string, collation: string | null): ColumnKind {
  if (type === 'tinyint(1)' || /^(?:decimal|double|float)$/.test(base)) return 'scalar'
  if (/^(?:tiny|small|medium|big)?int$/.test(base)) return 'integer'
  if (base === 'date' || base === 'datetime' || base === 'timestamp') return 'time'
  if (base === 'uuid') return 'uuid'
  if (base === 'enum') return 'enum'
  if (/char$|text$/.test(base)) return collation?.endsWith('_bin') ? 'text' : 'folded-text'
  return 'other'
}

async function declaredKind(
  session: Session,
  column: string,
  tableOptions: string | undefined,
): Promise<ColumnKind | undefined> {
  const base = /^\w*/.exec(column.toLowerCase().replace(/^integer/, 'int'))![0]
  if (/^(?:bool|dec|numeric|real|double|float|(?:var)?binary|bit$|set$|time$|year)|blob$/.test(base))
    return 'other'
  // No character set has a binary collation as its default.
  const collationIn = (text: string): string | undefined =>
    /\bcollate[\s=`"]+(\w+)/i.exec(text)?.[1] ??
    (/\bbinary\b/i.test(text) ? '_bin' : /\bchar(?:acter )?set\b/i.exec(text)?.[0])
  const collation =
    collationIn(column) ??
    (tableOptions === undefined
      ? '_bin'
      : (collationIn(tableOptions) ?? (await session.scalar('select @@collation_database'))))
  const kind = kindOf(
    /^\S*(?:\s+(?:unsigned|zerofill))?/i.exec(column)![0].toLowerCase(),
    base,
    String(collation).toLowerCase(),
  )
  return kind === 'other' ? undefined : kind
}

async function openDriverPool(
  url: string,
  { size, connectTimeoutMs, lockTimeoutMs, onSocket, sockets }: PoolOptions,
  zone: Zone,
) {
  const options = { connectionLimit: size, connectTimeout: connectTimeoutMs, supportBigNumbers: true }

  // On a server with `autocommit = 0`, a single write would never commit, and reads would keep their first snapshot.
  const settings = [`time_zone = '${zone.text}'`, 'autocommit = 1']
  if (lockTimeoutMs !== undefined)
    for (const name of ['innodb_lock_wait_timeout', 'lock_wait_timeout'])
      settings.push(`${name} = ${Math.ceil(lockTimeoutMs / 1_000)}`)

  const { openMysqlPool } = await import('../../sql/connection/mysql/index.ts')
  const pool = await openMysqlPool(
    url.replace(/^mariadb:/, 'mysql:'),
    options,
    `set ${settings.join(', ')}`,
    sockets,
    { needsAnswer: true },
  )
  const events = pool.pool as unknown as EventEmitter
  // With optional TLS the pool already has a connection, so the event `connection` would miss one.
  if (onSocket) events.on('acquire', ({ stream }: { readonly stream: Socket }) => onSocket(stream))
  return pool
}

/** Results are read as UTF-8, and the driver must quote text as the session's `sql_mode` says. */
export function checkTextParameters(where: string, url: string): void {
  const parameters = new URLSearchParams(/\?([^#]*)/.exec(url)?.[1])
  for (const charset of parameters.getAll('charset'))
    if (!/^utf8/i.test(charset))
      throw invalidOption(
        where,
        "the URL's parameter charset",
        charset,
        'utf8mb4 or one of its collations. The server converts text to the character set of each column',
      )

  for (const name of ['charsetNumber', 'noBackslashEscapes'])
    if (parameters.getAll(name).some((value) => value !== 'false'))
      throw invalidOption(
        where,
        `the URL's parameter ${name}`,
        parameters.get(name),
        'none, because it can change stored text',
      )
}

export const UTC: UtcOffset = { text: '+00:00', ms: 0 }
export const mysql: BaseEngine = mysqlAt(UTC)

export function mysqlAt(utcOffset: UtcOffset): BaseEngine {
  const zone = { ...utcOffset, decode: timeDecoder(utcOffset.ms) }
  return {
    name: 'mysql',
    utcOffset,
    atOffset: mysqlAt,
    replication: mysqlReplication,

    async openPool(url, options) {
      const pool = await openDriverPool(url, options, zone)
      // The pool of mysql2 lets a caller wait for a free connection without limit.
      const slots = new Semaphore(nodeTimers, options.size)
      const renewal = new MysqlRenewal(pool.pool as unknown as EventEmitter)

      const onRelease = (): void => slots.release()

      return {
        renew: () => renewal.renew(),
        async acquire() {
          if (!(await slots.acquire(options.connectTimeoutMs)))
            throw new Error('timeout while all connections are in use')
          try {
            for (;;) {
              const connection = (await pool.getConnection()) as unknown as Connection
              if (await renewal.isOutdated(connection)) connection.destroy()
              else return new MysqlSession(connection, options.label, zone, onRelease)
            }
          } catch (error) {
            slots.release()
            throw error
          }
        },
        handle: pool,
        // mysql2 rejects with the error of a connection that fails while it closes, such as one to a silent server.
        close: () => pool.end().catch(() => {}),
      }
    },

    async handshake(url, options, signal) {
      const sockets = new OwnedSockets()
      const opening = openDriverPool(url, { ...options, sockets }, zone)
      try {
        const pool = await abortable(opening, signal)
        await abortable(pool.getConnection(), signal)
      } finally {
        if (signal.aborted) sockets.destroy()
        opening.then((pool) => pool.end()).catch(() => {})
      }
    },

    idleLimitSql: { set: mysqlIdleLimit(OWN_IDLE_MS), restore: MYSQL_RESTORE_IDLE_LIMIT },

    beginSql({ isolationLevel, accessMode }) {
      const modes = [isolationLevel && `isolation level ${isolationLevel}`, accessMode].filter(Boolean)
      return modes.length > 0 ? [`set transaction ${modes.join(', ')}`, 'begin'] : ['begin']
    },

    sharding: {
      adopt: (lent, label) => new MysqlSession(lent as Connection, label, zone),
      columnsOf: (session, table) => readColumns(session, table, zone),
      unmarkedUuidSql: `select 1 from information_schema.columns where table_schema = database() and column_type = 'char(36)'
  and collation_name = 'ascii_bin' and column_comment not like '%${MYSQL_UUID_COMMENT}' and coalesce(generation_expression, '') = ''
  and table_name not in (select table_name from information_schema.views where table_schema = database()) limit 1`,
      declaredKind,
    },
  }
}

async function readColumns(session: Session, table: string, zone: Zone): Promise<ColumnInfo[]> {
  const { rows } = await session.query(statementOf(COLUMNS, table))
  return rows.map((row) => {
    const [name, type, base, collation, precision, fallback, extra, comment, key] = row.map((each) =>
      each instanceof Uint8Array ? Buffer.from(each).toString() : (each as string | null),
    )
    const isUuid = type === 'char(36)' && collation === 'ascii_bin'
    const isGenerated = /(?:virtual|stored) generated/i.test(extra!)
    return {
      name: name!,
      type: type!,
      kind: kindOf(type!, base!, collation!),
      precision: precision === null ? undefined : Number(precision),
      utcOffsetMs: zone.ms,
      isStoredInUtc: base === 'timestamp',
      cutsToFit: true,
      characterSet: collation?.split('_', 1)[0],
      uuid: !isUuid ? undefined : comment!.endsWith(MYSQL_UUID_COMMENT) ? 'lower-case' : 'as-given',
      isGenerated,
      isInPrimaryKey: key === 'PRI',
      hasVolatileDefault:
        /auto_increment|default_generated/i.test(extra!) || isVolatileDefault(fallback ?? ''),
      // MariaDB quotes a literal, and prints no default as NULL.
      default: fallback === 'NULL' ? undefined : fallback?.replace(/^'(.*)'$/s, '$1'),
      countsFor: /auto_increment/i.test(extra!) ? ([null, '0'] as const) : undefined,
      changesOnUpdate: /on update/i.test(extra!),
    }
  })
}
