import {
  checkKnownOptions,
  checkRecord,
  invalidOption,
  TIMER_MS_MAX,
  urlOption,
  wholeNumberOption,
  withoutCredentials,
} from '../platform/base/index.ts'
import type { BaseEngine, Engine, Engines, UtcOffset } from './engines/engine.ts'
import type { Decode } from './engines/raw-result.ts'
import { type ColumnType, decoderOf, timeDecoder } from './engines/values.ts'

/** A primary with read replicas. For PostgreSQL, and for MySQL and MariaDB with GTIDs. */
export interface ReplicatedSource {
  /** URL of the primary, which gets all writes. */
  readonly primary: string | URL
  /** URLs of its read replicas. Default none. */
  readonly replicas?: readonly (string | URL)[]
  /** A replica that is further behind gets no reads, in ms. Default 1,000. The lag is checked four times as often. */
  readonly maxLagMs?: number
}

/** The URL of a database (`postgres:`, `mysql:`, `mariadb:`, `sqlite:`, `mssql:`), or a primary with replicas. */
export type SourceOption = string | URL | ReplicatedSource

export interface DialectOptions {
  /** Types of result columns by name, for values whose type the driver does not report, such as `count(*)` on SQLite. */
  readonly columns?: Readonly<Record<string, ColumnType>>
  /** Connections to each database for statements and transactions; a coordinator takes as many again, and checks two more. Default 10. Too small: callers wait. */
  readonly poolSize?: number
  /** Longest wait for a connection, new or from the pool, in ms. Default 10,000. */
  readonly connectTimeoutMs?: number
  /** Longest wait for a lock, in ms; MySQL rounds it up to seconds. Default: that of the server, 5,000 on SQLite. */
  readonly lockTimeoutMs?: number
  /**
   * MySQL and MariaDB only: the fixed offset of the times in `datetime` and `date` columns, such as `'+08:00'`.
   * A server outside UTC requires it; otherwise the default is `'+00:00'`. Give every process the same value. Changing it converts no stored time.
   */
  readonly utcOffset?: string
}

export const DIALECT_OPTIONS: readonly string[] = [
  'columns',
  'poolSize',
  'connectTimeoutMs',
  'lockTimeoutMs',
  'utcOffset',
]

interface ResolvedSource {
  readonly name: string
  readonly primary: string
  readonly replicas: readonly string[]
  readonly maxLagMs: number
}

export interface ResolvedOptions<Kind extends BaseEngine = Engine> {
  readonly engine: Kind
  readonly sources: readonly ResolvedSource[]
  readonly columns: ReadonlyMap<string, Decode>
  readonly poolSize: number
  readonly connectTimeoutMs: number
  readonly lockTimeoutMs: number | undefined
  /** The engine takes `utcOffset` and none is given, so the server must be in UTC. */
  readonly assumesUtc: boolean
}

const ALIASES = new Map(Object.entries({ postgresql: 'postgres', mariadb: 'mysql' }))
/** The range that MariaDB accepts, which is narrower than that of MySQL. */
const UTC_OFFSET = /^(?:[+-](?:0\d|1[0-2]):[0-5]\d|\+13:00)$/
const COLUMN_TYPE = /^(?:boolean|number|bigint|decimal(?:\(\d+, ?\d+\))?|timestamp|json)$/

/** A source without a name is called by its URL. */
export function resolveOptions<Kind extends BaseEngine>(
  where: string,
  given: readonly (readonly [name: string | undefined, SourceOption | undefined])[],
  options: DialectOptions,
  engines: Engines<Kind>,
): ResolvedOptions<Kind> {
  const sources = given.map(([name, source]) => resolveSource(where, name, source))
  const engine = engineOf(where, sources[0]!.primary, engines)
  for (const { name, primary, replicas } of sources) {
    const other = [primary, ...replicas].find((url) => engineOf(where, url, engines) !== engine)
    if (other)
      throw invalidOption(
        where,
        `a URL of ${name}`,
        withoutCredentials(other),
        `a ${engine.name} URL, like the first`,
      )
    for (const url of [primary, ...replicas]) engine.checkUrl?.(where, url)
    if (replicas.length > 0 && !engine.replication)
      throw invalidOption(
        where,
        `replicas of ${name}`,
        replicas,
        'none: only replicas of PostgreSQL, MySQL and MariaDB are supported',
      )
  }

  const offset = utcOffsetOf(where, options.utcOffset, engine)
  checkRecord(where, 'columns', options.columns ?? {}, '{ name: type, … }')
  const columns = Object.entries(options.columns ?? {}).map(([name, type]) => {
    if (offset && type === 'timestamp') return [name, timeDecoder(offset.ms)] as const
    if (COLUMN_TYPE.test(type)) return [name, decoderOf(type)!] as const
    throw invalidOption(
      where,
      `columns.${name}`,
      type,
      'boolean, number, bigint, decimal, decimal(p,s), timestamp, json',
    )
  })
  const timeOf = (name: 'connectTimeoutMs' | 'lockTimeoutMs'): number =>
    wholeNumberOption(where, name, options[name], 10_000, 1, TIMER_MS_MAX)
  return {
    engine: { ...engine, ...(offset && engine.atOffset?.(offset)) },
    sources,
    columns: new Map(columns),
    poolSize: wholeNumberOption(where, 'poolSize', options.poolSize, 10, 1),
    connectTimeoutMs: timeOf('connectTimeoutMs'),
    lockTimeoutMs: options.lockTimeoutMs === undefined ? undefined : timeOf('lockTimeoutMs'),
    assumesUtc: engine.atOffset !== undefined && options.utcOffset === undefined,
  }
}

function utcOffsetOf(where: string, text: unknown, engine: BaseEngine): UtcOffset | undefined {
  if (text === undefined) return undefined
  if (!engine.atOffset) throw invalidOption(where, 'utcOffset', text, 'none: only MySQL and MariaDB take it')
  if (typeof text !== 'string' || !UTC_OFFSET.test(text))
    throw invalidOption(
      where,
      'utcOffset',
      text,
      "a fixed offset from '-12:59' to '+13:00', such as '+08:00'",
    )

  const ms = (Number(text.slice(1, 3)) * 60 + Number(text.slice(4))) * 60_000
  if (ms === 0) return undefined
  return { text, ms: text.startsWith('-') ? -ms : ms }
}

function resolveSource(
  where: string,
  name: string | undefined,
  source: SourceOption | undefined,
): ResolvedSource {
  const isReplicated = typeof source === 'object' && source !== null && !(source instanceof URL)
  if (isReplicated) checkKnownOptions(where, source, ['primary', 'replicas', 'maxLagMs'])
  const {
    primary,
    replicas = [],
    maxLagMs,
  } = isReplicated ? source : ({ primary: source } as ReplicatedSource)
  if (!Array.isArray(replicas)) throw invalidOption(where, 'replicas', replicas, 'a list of URLs')
  const [url, ...others] = [primary, ...replicas].map((each) => {
    if (typeof each === 'string' || each instanceof URL) return urlOption(where, each)
    throw invalidOption(
      where,
      name ?? 'url',
      each,
      'the URL of a database, such as postgres://localhost/shop',
    )
  })
  return {
    name: name ?? withoutCredentials(url!),
    primary: url!,
    replicas: others,
    maxLagMs: wholeNumberOption(where, 'maxLagMs', maxLagMs, 1_000, 40, TIMER_MS_MAX),
  }
}

function engineOf<Kind extends BaseEngine>(where: string, url: string, engines: Engines<Kind>): Kind {
  const scheme = url.split(':', 1)[0]!
  const engine = engines.get(ALIASES.get(scheme) ?? scheme)
  if (engine) return engine
  throw invalidOption(
    where,
    'url',
    withoutCredentials(url),
    `a postgres:, mysql:, mariadb:${engines.has('mssql') ? ', sqlite: or mssql:' : ' or sqlite:'} URL`,
  )
}
