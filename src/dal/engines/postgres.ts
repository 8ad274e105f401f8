import { PostgresAdapter, PostgresIntrospector } from 'kysely'
import { loadPostgresParsers, mayBeStaleStatement, openPostgresPool } from '../../engines/index.ts'
import { compilePostgres } from '../compile/compilers.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import type { ColumnKind, RawRow, ValueType } from '../core/index.ts'
import type { Engine, PoolOptions } from './engine.ts'
import { PreparedStatements } from './prepared-statements.ts'
import type { Decode, RawResult, ResultColumn } from './raw-result.ts'
import { quoted, Session } from './session.ts'
import { decodeBoolean, decodeJson, decodeTime } from './values.ts'

interface Result {
  readonly command: string
  readonly rowCount: number | null
  readonly rows: readonly RawRow[]
  readonly fields: readonly { readonly name: string; readonly dataTypeID: number }[]
}

interface Client {
  readonly processID: number
  query(config: object, values: readonly unknown[]): Promise<Result | Result[]>
  release(destroy: boolean): void
  on(event: 'error', listener: () => void): unknown
}

/** By type OID. Other types are decoded by the parsers of `pg`. */
const TYPES = new Map<number, readonly [ValueType, Decode?]>([
  [16, ['ordered', decodeBoolean]],
  [20, ['integer']],
  [21, ['integer', Number]],
  [23, ['integer', Number]],
  [25, ['text']],
  [114, ['other', decodeJson]],
  [700, ['float', Number]],
  [701, ['double', Number]],
  [1042, ['padded-text']],
  [1043, ['text']],
  [1082, ['timestamp', decodeTime]],
  [1083, ['ordered']],
  [1114, ['timestamp', decodeTime]],
  [1184, ['timestamp', decodeTime]],
  [1700, ['decimal']],
  [2950, ['ordered']],
  [3802, ['other', decodeJson]],
])
const BYTEA = 17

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

const COLUMNS = `select a.attname, format_type(a.atttypid, a.atttypmod), coalesce(b.typname, t.typname), t.typtype, a.atttypmod,
  coalesce(c.collisdeterministic, true), a.attgenerated <> '',
  a.attidentity <> '' or coalesce(pg_get_expr(d.adbin, d.adrelid) ~* '^[^'']*(\\w\\(|current_|localtime)', false)
from pg_attribute a join pg_type t on t.oid = a.atttypid left join pg_type b on b.oid = t.typbasetype
  left join pg_collation c on c.oid = a.attcollation left join pg_attrdef d on d.adrelid = a.attrelid and d.adnum = a.attnum
where a.attrelid = to_regclass($1) and a.attnum > 0 and not a.attisdropped order by a.attnum`

/** Names the server and the database, so that a replica of something else never counts as caught up. */
const IDENTITY = `(select system_identifier from pg_control_system()) || '.' || (select oid from pg_database where datname = current_database())`
const LOCK_KEY = `hashtext('fenbu_dal.' || coalesce(current_schema(), ''))`

/** Every value arrives as text, whatever parsers the application has registered. */
const RAW_TYPES = { getTypeParser: () => keep }
const keep = (text: string): string => text

const preparedOn = new WeakMap<Client, PreparedStatements>()
let parserOf: (oid: number) => Decode

class PostgresSession extends Session {
  readonly #client: Client

  constructor(client: Client, label: string) {
    super(postgres, label)
    this.#client = client
  }

  protected async run({ sql, parameters }: Statement, mayPrepare: boolean): Promise<RawResult> {
    const client = this.#client
    // Within a transaction, a failed statement could not be repeated.
    const prepared =
      mayPrepare && !this.isInTransaction
        ? (preparedOn.get(client) ?? (await this.#startPreparing()))
        : undefined
    const config = prepared?.configOf(sql)
    const values = parameters.map(parameterOf)
    let results: Result | Result[]
    try {
      results = await client.query(config ?? { text: sql, rowMode: 'array', types: RAW_TYPES }, values)
    } catch (error) {
      if (config === undefined || !mayBeStaleStatement(error)) throw error
      results = await client.query({ text: sql, rowMode: 'array', types: RAW_TYPES }, values)
      prepared!.forget(sql)
    }
    const { command, rowCount, rows, fields } = Array.isArray(results) ? results.at(-1)! : results
    const columns = fields.map(({ name, dataTypeID }): ResultColumn => {
      const known = TYPES.get(dataTypeID)
      if (known) return { name, type: known[0], decode: known[1] }
      return { name, type: dataTypeID === BYTEA ? 'ordered' : 'other', decode: parserOf(dataTypeID) }
    })
    const isWrite =
      command === 'INSERT' || command === 'UPDATE' || command === 'DELETE' || command === 'MERGE'
    return isWrite ? { columns, rows, numAffectedRows: BigInt(rowCount!) } : { columns, rows }
  }

  /** A pooler makes up the process id, and may send each statement to another server process. */
  async #startPreparing(): Promise<PreparedStatements> {
    const isDirect = Number(await this.scalar('select pg_backend_pid()')) === this.#client.processID
    const prepared = new PreparedStatements(isDirect, { rowMode: 'array', types: RAW_TYPES })
    preparedOn.set(this.#client, prepared)
    return prepared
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

  protected abortsTransaction(error: unknown): boolean {
    return (error as { readonly severity?: unknown } | null)?.severity !== undefined
  }

  override interruptSql(scope: 'statement' | 'session'): string {
    if (scope === 'session') this.isLost = true
    return `select pg_${scope === 'session' ? 'terminate' : 'cancel'}_backend(${this.#client.processID})`
  }

  override async setMigrationLock(isHeld: boolean): Promise<void> {
    await this.query(statementOf(`select pg_advisory_${isHeld ? 'lock' : 'unlock'}(${LOCK_KEY})`))
  }

  release(): void {
    this.#client.release(this.isLost || this.isInTransaction || this.isOnReadOnlyServer)
  }
}

/** `pg` would send a `Date` in local time, whose offset a column without time zone ignores. */
function parameterOf(value: unknown): unknown {
  if (typeof value !== 'object') return value
  if (value instanceof Date) return value.toISOString()
  return Array.isArray(value) ? value.map(parameterOf) : value
}

async function openDriverPool(url: string, { size, connectTimeoutMs, lockTimeoutMs }: PoolOptions) {
  parserOf = (await loadPostgresParsers()) as typeof parserOf
  const pool = await openPostgresPool(url, {
    max: size,
    connectionTimeoutMillis: connectTimeoutMs,
    lock_timeout: lockTimeoutMs,
  })
  // The pool does not listen while a client is in use, and an error without a listener ends the process.
  pool.on('connect', (client) => (client as Client).on('error', () => {}))
  return pool
}

export const postgres: Engine = {
  name: 'postgres',
  compile: compilePostgres,
  createAdapter: () => new PostgresAdapter(),
  createIntrospector: (db) => new PostgresIntrospector(db),

  async openPool(url, options) {
    const pool = await openDriverPool(url, options)
    return {
      acquire: () => pool.connect().then((client) => new PostgresSession(client as Client, options.label)),
      close: () => pool.end(),
    }
  },

  beginSql({ isolationLevel, accessMode }) {
    const modes = [isolationLevel && `isolation level ${isolationLevel}`, accessMode].filter(Boolean)
    return [modes.length > 0 ? `start transaction ${modes.join(' ')}` : 'begin']
  },

  sharding: {
    async openParticipant(url, options) {
      const pool = await openDriverPool(url, options)
      return { handle: pool, close: () => pool.end() }
    },
    adopt: (lent, label) => new PostgresSession(lent as Client, label),
    async columnsOf(session, table) {
      const { rows } = await session.query(statementOf(COLUMNS, quoted('postgres', table)))
      return (rows as string[][]).map(
        ([name, type, base, category, modifier, isDeterministic, isGenerated, isVolatile]) => ({
          name: name!,
          type: type!,
          kind:
            category === 'e' ? 'enum' : isDeterministic === 'f' ? 'folded-text' : (KINDS[base!] ?? 'other'),
          precision: base!.startsWith('timestamp') && modifier !== '-1' ? Number(modifier) : undefined,
          isGenerated: isGenerated === 't',
          hasVolatileDefault: isVolatile === 't' && isGenerated !== 't',
        }),
      )
    },
    countInDoubt: async (session) =>
      Number(
        await session.scalar('select count(*) from pg_prepared_xacts where database = current_database()'),
      ),
  },

  replication: {
    positionSql: `select ${IDENTITY} || '@' || pg_current_wal_lsn()`,
    reached: (position) =>
      statementOf(
        `select (pg_is_in_recovery() and ${IDENTITY} = $1 and pg_last_wal_replay_lsn() >= $2::pg_lsn)::int`,
        ...position.split('@', 2),
      ),
  },
}
