import type { Socket } from 'node:net'
import { types } from 'node:util'
import { isFenbuError, shownError } from '../../platform/base/index.ts'
import {
  mayBeStaleStatement,
  OWN_IDLE_MS,
  POSTGRES_MAY_SET_CONFIG,
  postgresIdleLimit,
  showAndSetIdleLimit,
} from '../../sql/connection/index.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import { type ColumnKind, dalError, isVolatileDefault, type RawRow, type ValueType } from '../core/index.ts'
import type { BaseEngine, PoolOptions } from './engine.ts'
import type { ReentrantLock } from './lock-wait.ts'
import { LocalSettings } from './postgres-local-settings.ts'
import { AdvisoryLocks, kyselyLockOf, type LockConnection } from './postgres-locks.ts'
import { postgresReplication } from './postgres-replication.ts'
import { PreparedStatements } from './prepared-statements.ts'
import type { Decode, RawResult, ResultColumn } from './raw-result.ts'
import { type Assignment, quoted, type SchemaLock, Session } from './session.ts'
import {
  decodeBoolean,
  decodeJson,
  decodeTime,
  jsonParameter,
  primitiveParameter,
  validDate,
} from './values.ts'

interface Result {
  readonly command: string
  readonly rowCount: number | null
  readonly rows: readonly RawRow[]
  readonly fields: readonly { readonly name: string; readonly dataTypeID: number }[]
}

interface Client {
  readonly processID: number
  readonly connection: { readonly stream: Socket }
  query(config: object, values: readonly unknown[]): Promise<Result | Result[]>
  release(destroy: boolean): void
  on(event: 'error', listener: () => void): unknown
}

/** By type OID. Other types are decoded by the parsers of `pg`. */
const TYPES = new Map<number, readonly [ValueType, castType: string, Decode?]>([
  [16, ['ordered', 'bool', decodeBoolean]],
  [20, ['integer', 'int8']],
  [21, ['integer', 'int2', Number]],
  [23, ['integer', 'int4', Number]],
  [25, ['text', 'text']],
  [114, ['other', 'json', decodeJson]],
  [700, ['float', 'float4', Number]],
  [701, ['double', 'float8', Number]],
  [1042, ['padded-text', 'bpchar']],
  [1043, ['text', 'varchar']],
  [1082, ['timestamp', 'date', decodeTime]],
  [1083, ['ordered', 'time']],
  [1114, ['timestamp', 'timestamp', decodeTime]],
  [1184, ['timestamp', 'timestamptz', decodeTime]],
  [1700, ['decimal', 'numeric']],
  [2950, ['ordered', 'uuid']],
  [3802, ['other', 'jsonb', decodeJson]],
])
const BYTEA = 17
const TEXT_ARRAY = 1009
const NUMERIC_ARRAY = 1231
/** `timestamp[]` and `date[]`. */
const ZONELESS_ARRAYS = [1115, 1182]

const KINDS: Readonly<Record<string, ColumnKind>> = {
  ...{
    int2: 'integer',
    int4: 'integer',
    int8: 'integer',
    text: 'text',
    varchar: 'text',
    bpchar: 'text',
    uuid: 'uuid',
  },
  ...{ date: 'time', timestamp: 'time', timestamptz: 'instant' },
  ...{ numeric: 'scalar', float4: 'scalar', float8: 'scalar', bool: 'scalar' },
}

/** With a relation as its second argument, `pg_get_expr` would wait for a lock on it. */
const COLUMNS = `select a.attname, format_type(a.atttypid, a.atttypmod), coalesce(b.typname, t.typname), t.typtype,
  greatest(a.atttypmod, t.typtypmod),
  coalesce(c.collisdeterministic, true), a.attgenerated <> '',
  a.attidentity <> '', case when a.attgenerated = '' then pg_get_expr(coalesce(d.adbin, t.typdefaultbin), 0) end,
  exists (select from pg_constraint where conrelid = a.attrelid and contype = 'p' and a.attnum = any (conkey)),
  coalesce(c.collname = 'default', false)
from pg_attribute a join pg_type t on t.oid = a.atttypid left join pg_type b on b.oid = t.typbasetype
  left join pg_collation c on c.oid = a.attcollation left join pg_attrdef d on d.adrelid = a.attrelid and d.adnum = a.attnum
where a.attrelid = to_regclass($1) and a.attnum > 0 and not a.attisdropped order by a.attnum`

const DECLARED = `select coalesce(b.typname, t.typname), exists (select from pg_collation
  where (collname = $2 or ($2 is null and oid = t.typcollation)) and not collisdeterministic)
from pg_type t left join pg_type b on b.oid = t.typbasetype where t.oid = to_regtype($1)`
const AFTER_TYPE =
  /\s(?:check|collate|compression|constraint|default|generated|not|null|primary|references|storage|unique)\b.*/is

/** Every value arrives as text, whatever parsers the application has registered. */
const RAW_TYPES = { getTypeParser: () => keep }
const keep = (text: string): string => text

/** The settings that shape the text of a value: the values that the decoders parse, and the one that replaces any other. */
const OUTPUT_STYLES = [
  // `ISO` alone keeps the order of day and month for input.
  { name: 'DateStyle', parsed: /^ISO/, literal: "'ISO'" },
  { name: 'IntervalStyle', parsed: /^postgres$/, literal: "'postgres'" },
  { name: 'extra_float_digits', parsed: /^[1-3]$/, literal: '3' },
]

const RESETS_ALL = /\b(?:reset|discard)\s+all\b/i

/** The state of a connection of this module's own pools. */
interface ClientState {
  readonly url: string
  readonly options: PoolOptions
  readonly isBehindPooler: boolean
  readonly maySetConfig: boolean
  readonly outputStyles: readonly Assignment[]
  /** True if this module has changed a setting of the server's session. */
  hasOwnSettings: boolean
  readonly prepared: PreparedStatements | undefined
  /** Only behind a pooler. */
  readonly localSettings: LocalSettings | undefined
}

const states = new WeakMap<Client, ClientState>()
let parserOf: (oid: number) => Decode

class PostgresSession extends Session {
  readonly #client: Client
  /** Undefined for a connection that `fenbu/transaction` has lent. */
  readonly #state: ClientState | undefined
  #locks: AdvisoryLocks | undefined
  /** True after `reset all` or `discard all`. */
  #wasReset = false

  constructor(client: Client, label: string, state?: ClientState) {
    super(postgres, label)
    this.#client = client
    this.#state = state
    this.isBehindPooler = state?.isBehindPooler ?? false
  }

  protected async run({ sql, parameters }: Statement, schemaVersion?: number): Promise<RawResult> {
    this.#locks?.check()
    // Within a transaction, a failed statement could not be repeated.
    const prepared = schemaVersion !== undefined && !this.isInTransaction ? this.#state?.prepared : undefined
    const config = prepared?.configOf(sql, schemaVersion!)
    const values = parameters.map(parameterOf)
    let results: Result | Result[]
    try {
      results = await (config
        ? this.#client.query(config, values)
        : (this.#state?.localSettings?.run(sql, values, (...query) => this.#send(...query)) ??
          this.#send(sql, values)))
    } catch (error) {
      if (config === undefined || !mayBeStaleStatement(error)) throw error
      results = await this.#send(sql, values)
      prepared!.forget(sql)
    }
    const { command, rowCount, rows, fields } = Array.isArray(results) ? results.at(-1)! : results
    if (this.#state?.hasOwnSettings && RESETS_ALL.test(sql)) this.#wasReset = true

    const columns = fields.map(({ name, dataTypeID }): ResultColumn => {
      const known = TYPES.get(dataTypeID)
      if (known) return { name, type: known[0], decode: known[2], castType: known[1] }
      // `pg` would read the elements as doubles.
      if (dataTypeID === NUMERIC_ARRAY) return { name, type: 'other', decode: parserOf(TEXT_ARRAY) }
      if (ZONELESS_ARRAYS.includes(dataTypeID))
        return { name, type: 'other', decode: withUtcDates(parserOf(dataTypeID)) }
      return { name, type: dataTypeID === BYTEA ? 'ordered' : 'other', decode: parserOf(dataTypeID) }
    })
    const isWrite =
      command === 'INSERT' || command === 'UPDATE' || command === 'DELETE' || command === 'MERGE'
    return isWrite ? { columns, rows, numAffectedRows: BigInt(rowCount!) } : { columns, rows }
  }

  #send(text: string, values: readonly unknown[]): Promise<Result | Result[]> {
    return this.#client.query({ text, rowMode: 'array', types: RAW_TYPES }, values)
  }

  override get identity(): object {
    return this.#client
  }

  override get outputStyles(): readonly Assignment[] {
    return this.#state?.outputStyles ?? []
  }

  override get hasLocalSettings(): boolean {
    return true
  }

  /** The two times are equal only in the statement that begins a transaction, and only in the protocol without parameters. */
  override async hasOpenTransaction(): Promise<boolean> {
    try {
      const result = await this.#send('select transaction_timestamp() <> statement_timestamp()', [])
      return (result as Result).rows[0]![0] === 't'
    } catch (cause) {
      const error = this.failure(cause)
      if (isFenbuError(error, 'DAL_TRANSACTION_ABORTED')) return true
      throw error
    }
  }

  override async set(name: string, literal: string): Promise<void> {
    const localSettings = this.isInTransaction ? undefined : this.#state?.localSettings
    const isLocal = this.isInTransaction || localSettings !== undefined
    // Outside a transaction, `set local` only checks the value.
    await this.query(statementOf(`set ${isLocal ? 'local ' : ''}${name} = ${literal}`))
    localSettings?.add(name, literal)
    if (!isLocal && this.#state) this.#state.hasOwnSettings = true
  }

  /** An SQL cursor, which exists only within a transaction. */
  protected async *runStream({ sql, parameters }: Statement, rows: number): AsyncGenerator<RawResult> {
    const ownsTransaction = !this.isInTransaction
    if (ownsTransaction) await this.begin()
    try {
      await this.query({ sql: `declare fenbu_cursor no scroll cursor for ${sql}`, parameters })
      for (let count = rows; count === rows; ) {
        const result = await this.query(statementOf(`fetch ${rows} from fenbu_cursor`))
        count = result.rows.length
        yield result
      }
    } finally {
      if (ownsTransaction) await (this.isAborted ? this.rollback() : this.commit())
      else if (!this.isAborted) await this.query(statementOf('close fenbu_cursor'))
    }
  }

  override limitIdleTime(): Promise<void> {
    if (this.#state?.maySetConfig !== false) return super.limitIdleTime()
    return showAndSetIdleLimit((sql) => this.scalar(sql), OWN_IDLE_MS)
  }

  protected abortsTransaction(error: unknown): boolean {
    return (error as { readonly severity?: unknown } | null)?.severity !== undefined
  }

  override interruptSql(scope: 'statement' | 'session'): string {
    if (scope === 'session') this.isLost = true
    return `select pg_${scope === 'session' ? 'terminate' : 'cancel'}_backend(${this.#client.processID})`
  }

  override disconnect(): void {
    this.isLost = true
    this.#client.connection.stream.destroy()
  }

  override async setMigrationLock(isHeld: boolean, lock: SchemaLock = 'migration'): Promise<void> {
    if (!isHeld) return this.#locks?.release(lock)
    const { url, options } = this.#state!
    this.#locks ??= new AdvisoryLocks(
      this,
      this.isBehindPooler ? () => connectForLocks(url, options) : undefined,
    )
    await this.#locks.acquire(lock, lock === 'migration' ? options.lockTimeoutMs : undefined)
  }

  override kyselyLock(): ReentrantLock {
    return kyselyLockOf(this)
  }

  protected returnConnection(): void {
    this.#locks?.close().catch(() => {})
    const lacksSettings = this.#wasReset || this.#state?.localSettings?.isInTransaction === true
    const isSpent =
      this.#locks?.isHeld === true || this.#state?.prepared?.isExhausted === true || lacksSettings
    this.#client.release(this.isLost || this.isInTransaction || this.isOnReadOnlyServer || isSpent)
  }
}

/** Prepares a new connection. PgBouncer refuses `lock_timeout` as a parameter of the connection, or ignores it. */
async function startSession(client: Client, url: string, options: PoolOptions): Promise<Session> {
  const { label, lockTimeoutMs } = options
  const session = new PostgresSession(client, label)
  try {
    const current = OUTPUT_STYLES.map(({ name }) => `current_setting('${name}')`)
    const { rows } = await session.query(
      statementOf(`select pg_backend_pid(), ${POSTGRES_MAY_SET_CONFIG}::text, ${current}`),
    )
    const [processId, privilege, ...styles] = rows[0] ?? []
    const maySetConfig = privilege === 'true'
    // A pooler makes up the process id.
    const isBehindPooler = Number(processId) !== client.processID
    const localSettings = isBehindPooler ? new LocalSettings(maySetConfig) : undefined

    const outputStyles = OUTPUT_STYLES.filter(({ parsed }, at) => !parsed.test(String(styles[at])))
    const settings: Assignment[] = [...outputStyles]
    if (lockTimeoutMs !== undefined) settings.push({ name: 'lock_timeout', literal: String(lockTimeoutMs) })
    for (const { name, literal } of settings) {
      if (localSettings) localSettings.add(name, literal)
      else await session.query(statementOf(`set ${name} = ${literal}`))
    }

    states.set(client, {
      url,
      options,
      isBehindPooler,
      maySetConfig,
      outputStyles,
      hasOwnSettings: !isBehindPooler && settings.length > 0,
      prepared: isBehindPooler ? undefined : new PreparedStatements({ rowMode: 'array', types: RAW_TYPES }),
      localSettings,
    })
    return new PostgresSession(client, label, states.get(client))
  } catch (error) {
    client.release(true)
    // The caller reports a driver's error as `DAL_UNAVAILABLE`.
    throw isFenbuError(error) ? error.cause : error
  }
}

async function connectForLocks(url: string, options: PoolOptions): Promise<LockConnection> {
  const pool = await openDriverPool(url, options)
  const client = (await pool.connect().catch(async (cause) => {
    await pool.end()
    const message = `no connection to ${options.label} for the migration lock: ${shownError(cause)}`
    throw dalError('DAL_UNAVAILABLE', message, { cause })
  })) as Client
  const session = new PostgresSession(client, options.label)
  client.on('error', () => (session.isLost = true))
  return {
    session,
    close() {
      client.release(true)
      return pool.end()
    },
  }
}

/**
 * `pg` reads the elements of an array in the time zone of the process, so each `Date` is read again as UTC.
 * Other values stay, such as the strings of a parser that the application has registered.
 */
function withUtcDates(parse: Decode): Decode {
  return (raw) => {
    const texts = String(raw).matchAll(/\d{4,}-[^",}]+/g)
    const corrected = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(corrected)
      const text = types.isDate(value) ? texts.next().value?.[0] : undefined
      return text === undefined ? value : decodeTime(text)
    }
    return corrected(parse(raw))
  }
}

/** `pg` would send a `Date` in local time, whose offset a column without time zone ignores. */
function parameterOf(value: unknown): unknown {
  if (typeof value !== 'object') return primitiveParameter(value)
  if (types.isDate(value)) return validDate(value).toISOString()
  if (Array.isArray(value)) return value.map(parameterOf)
  // `pg` has its own rules for these, and writes any other object as JSON.
  const isNative = value === null || ArrayBuffer.isView(value) || 'toPostgres' in value
  return isNative ? value : jsonParameter(value)
}

async function openDriverPool(url: string, { size, connectTimeoutMs, onSocket, sockets }: PoolOptions) {
  const { loadPostgresParsers, openPostgresPool } = await import('../../sql/connection/postgres/index.ts')
  parserOf = (await loadPostgresParsers()) as typeof parserOf
  const pool = await openPostgresPool(url, { max: size, connectionTimeoutMillis: connectTimeoutMs }, sockets)
  // The pool does not listen while a client is in use, and an error without a listener ends the process.
  pool.on('connect', (client) => (client as Client).on('error', () => {}))
  pool.on('connect', (client) => onSocket?.((client as Client).connection.stream))
  return pool
}

export const postgres: BaseEngine = {
  name: 'postgres',

  async openPool(url, options) {
    const pool = await openDriverPool(url, options)
    return {
      async acquire() {
        const client = (await pool.connect()) as Client
        const state = states.get(client)
        return state ? new PostgresSession(client, options.label, state) : startSession(client, url, options)
      },
      handle: pool,
      close: () => pool.end(),
    }
  },

  async handshake(url, { connectTimeoutMs }, signal) {
    const { pingPostgres } = await import('../../sql/connection/postgres/index.ts')
    await pingPostgres(url, connectTimeoutMs, signal)
  },

  idleLimitSql: { set: `select ${postgresIdleLimit(OWN_IDLE_MS)}` },

  beginSql({ isolationLevel, accessMode }) {
    const modes = [isolationLevel && `isolation level ${isolationLevel}`, accessMode].filter(Boolean)
    return [modes.length > 0 ? `start transaction ${modes.join(' ')}` : 'begin']
  },

  sharding: {
    adopt: (lent, label) => new PostgresSession(lent as Client, label),
    async columnsOf(session, table) {
      const { rows } = await session.query(statementOf(COLUMNS, quoted('postgres', table)))
      return (rows as string[][]).map(
        ([
          name,
          type,
          base,
          category,
          modifier,
          isDeterministic,
          isGenerated,
          isIdentity,
          fallback,
          isKey,
          hasDefaultCollation,
        ]) => ({
          name: name!,
          type: type!,
          kind:
            category === 'e' ? 'enum' : isDeterministic === 'f' ? 'folded-text' : (KINDS[base!] ?? 'other'),
          precision: base!.startsWith('timestamp') && modifier !== '-1' ? Number(modifier) : undefined,
          isGenerated: isGenerated === 't',
          isInPrimaryKey: isKey === 't',
          hasDefaultCollation: hasDefaultCollation === 't',
          default: fallback ?? undefined,
          hasVolatileDefault: isIdentity === 't' || isVolatileDefault(fallback ?? ''),
        }),
      )
    },
    async declaredKind(session, column) {
      const [, exact, folded] = /\bcollate\s+(?:\S+\.)?(?:"([^"]+)"|(\w+))/i.exec(column) ?? []
      const statement = statementOf(
        DECLARED,
        column.replace(AFTER_TYPE, ''),
        exact ?? folded?.toLowerCase() ?? null,
      )
      const [base, isFolded] = (await session.query(statement)).rows[0] ?? []
      if (base === undefined) return undefined
      return isFolded === 't' ? 'folded-text' : (KINDS[base as string] ?? 'other')
    },
  },

  replication: postgresReplication,
}
