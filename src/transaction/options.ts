import type { CoordinationClient } from '../coordination/shared.ts'
import { checkKey } from '../inbox/internal.ts'
import type { OutboxDestination } from '../outbox/index.ts'
import {
  checkTopicNames,
  RELAY_OPTIONS,
  type RoutedTopic,
  resolveMaxEventBytes,
  resolveRelayOptions,
  resolveTopics,
  routeTopics,
} from '../outbox/internal.ts'
import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  normalizeUrl,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { isSameObject } from '../platform/frameworks/index.ts'
import type { PostgresClient } from '../sql/connection/index.ts'
import { checkLog } from './log/clients.ts'
import type { DatabaseHandle, MysqlClient } from './resource/handle.ts'
import type { SqliteDatabase } from './resource/sqlite/sqlite-file.ts'

/** Options of `connect`. Times are in milliseconds. */
export interface TransactionsOptions {
  /**
   * The decision log. All processes that share databases must use the same one.
   *
   * - PostgreSQL: a URL, which may be that of one of the databases, or a connected `pg` client used for nothing else.
   * - MySQL or MariaDB: a URL, which may be that of one of the databases, a pool of `mysql2/promise`, or a connection of it that is
   *   used for nothing else. A URL needs the fewest round trips.
   * - SQLite: a URL (`sqlite:data/decisions.db`) or a result of `openSqlite`. It must not be one of the databases.
   * - Replicated: a cluster URL (`fenbu://a,b,c/shop`, `zookeeper://a,b,c/shop`) or a client such as
   *   `app.coordination`.
   */
  readonly log: string | URL | PostgresClient | MysqlClient | SqliteDatabase | CoordinationClient
  /**
   * The participating databases by name: pools of `pg` or `mysql2`, clients of Prisma, Drizzle, TypeORM, Kysely or Knex
   * for PostgreSQL or MySQL, or results of `openSqlite`. A name has letters, digits, `_` and `-`. It must be the same in every process, because recovery finds databases by
   * name.
   */
  readonly databases: Readonly<Record<string, DatabaseHandle>>
  /** Topics and queues that `tx.publish` accepts. This process also publishes their events for dead processes. */
  readonly topics?: readonly OutboxDestination[]
  /**
   * Largest message body that `publish` accepts, in bytes. Default 16,777,216, as in fenbu's broker and RabbitMQ 4. Above the
   * broker's limit, an event is committed and cannot be published.
   */
  readonly maxEventBytes?: number
  /**
   * Most events that one batch of the relay publishes concurrently, from 1 to 1,000. Default 100. Too large: a
   * slow destination times out. Too small: a backlog drains slowly.
   */
  readonly batchSize?: number
  /**
   * Size of the events, as JSON, at which a batch of the relay ends. Default 8,388,608. Too large: a backlog of
   * large events exhausts the heap. Too small: they reach a slow destination a few at a time.
   */
  readonly batchBytes?: number
  /**
   * False to store events without publishing any, as in a script or a serverless function. Another process must
   * then relay these topics. Default true.
   */
  readonly relay?: boolean
  /**
   * The name of this service, the same in all its processes. It is required for a Kafka topic or an `EventTopic` of your own,
   * whose events only the relays of this service then publish. Default: the `name` of the application, if one opens this.
   */
  readonly service?: string | undefined
  /** Whether missing tables are created. Default true. If false, they are reported with `ENGINE_TABLE_MISSING`. */
  readonly createTables?: boolean
  /**
   * The schema of fenbu's tables in a PostgreSQL log and in each PostgreSQL database. It must be the same in every process.
   * Default: where the `search_path` finds them, or would create them.
   */
  readonly schema?: string | undefined
  /** Storage of idempotency keys. Without it, `run` accepts no key. */
  readonly keys?: KeysOptions
  /**
   * Time limit of a transaction's function. Default 30,000. Too large: a function that hangs holds its locks that long.
   */
  readonly timeoutMs?: number
  /**
   * Longest lock wait of a statement. Default 3,000. It also breaks deadlocks across databases, which no single
   * database can detect. Too small: transactions fail under ordinary contention.
   */
  readonly lockTimeoutMs?: number
  /**
   * Time limit for the votes, and again for logging the decision. Default 10,000. Too small: transactions abort, or end
   * with an unknown outcome, when a database is slow.
   */
  readonly commitTimeoutMs?: number
  /**
   * Duration of the coordinator lease, after which other processes recover this one's transactions. Default 10,000. Too
   * small: a short pause of the process aborts its transactions.
   */
  readonly leaseMs?: number
}

/** Storage of idempotency keys. It must be the same in every process that may receive the same request. */
export interface KeysOptions {
  /** One of `databases`. It is the first branch of every transaction with a key, so choose one that they use anyway. */
  readonly database: DatabaseHandle
  /** Minimum retention of a key. Default 86,400,000, a day. Too small: a late retry takes effect again. */
  readonly retentionMs?: number
}

/** Options of one transaction. */
export interface RunOptions {
  /**
   * An idempotency key of up to 200 characters. Of all runs with this key, in any process, one commits; the others wait
   * for it and return its result without calling their function. The result must be plain data, as in RPC, of up to 1
   * MiB.
   */
  readonly key?: string
  /**
   * The request that the key stands for, as plain data. A different request with the same key fails with
   * `TX_KEY_REUSED`.
   */
  readonly request?: unknown
  /** Starts a separate transaction instead of joining the enclosing one, like `REQUIRES_NEW` in JTA. Default false. */
  readonly independent?: boolean
}

export interface ResolvedTransactionsOptions
  extends Required<Omit<TransactionsOptions, 'keys' | 'schema' | 'topics'>> {
  /** By name. */
  readonly topics: ReadonlyMap<string, RoutedTopic>
  readonly schema?: string | undefined
  readonly keys?: Required<KeysOptions>
}

const WHERE = 'transaction connect'
const TIMES = { timeoutMs: 30_000, lockTimeoutMs: 3_000, commitTimeoutMs: 10_000, leaseMs: 10_000 }
/** PostgreSQL limits the name of a prepared transaction to 200 bytes. */
const NAME = /^[\w-]{1,60}$/
const BATCH_SIZE = 100
const DAY_MS = 24 * 3_600_000

export function resolveTransactionsOptions(options: TransactionsOptions): ResolvedTransactionsOptions {
  checkKnownOptions(WHERE, options, [
    'log',
    'databases',
    'topics',
    'maxEventBytes',
    ...RELAY_OPTIONS,
    'keys',
    'createTables',
    'schema',
    ...Object.keys(TIMES),
  ])
  const { databases, topics: destinations = [] } = options
  const log = normalizeUrl<TransactionsOptions['log']>(options.log)
  checkLog(WHERE, log)
  const names = Object.keys(databases ?? {})
  if (names.length === 0) throw invalidOption(WHERE, 'databases', databases, '{ name: pool, … }')
  for (const name of names)
    if (!NAME.test(name))
      throw invalidOption(WHERE, 'the name of a database', name, 'up to 60 letters, digits, _ and -')
  const topics = resolveTopics(WHERE, destinations, 0)
  checkTopicNames(WHERE, topics)
  const relay = resolveRelayOptions(WHERE, options, BATCH_SIZE)
  const time = (name: keyof typeof TIMES, min: number): number =>
    wholeNumberOption(WHERE, name, options[name], TIMES[name], min, TIMER_MS_MAX)
  return {
    log,
    schema: options.schema,
    databases,
    topics: routeTopics(WHERE, topics, relay.service),
    maxEventBytes: resolveMaxEventBytes(WHERE, options.maxEventBytes),
    ...relay,
    createTables: booleanOption(WHERE, 'createTables', options.createTables, true),
    ...(options.keys !== undefined && { keys: resolveKeys(options.keys, databases) }),
    timeoutMs: time('timeoutMs', 1),
    lockTimeoutMs: time('lockTimeoutMs', 1),
    commitTimeoutMs: time('commitTimeoutMs', 1),
    leaseMs: time('leaseMs', 100),
  }
}

function resolveKeys(keys: KeysOptions, databases: TransactionsOptions['databases']): Required<KeysOptions> {
  checkKnownOptions(`${WHERE}: keys`, keys, ['database', 'retentionMs'])
  const { database, retentionMs } = keys
  if (!Object.values(databases).some((each) => isSameObject(each, database)))
    throw invalidOption(WHERE, 'keys.database', database, 'one of those under databases')
  return {
    database,
    retentionMs: wholeNumberOption(WHERE, 'keys.retentionMs', retentionMs, DAY_MS, 1_000, 3_650 * DAY_MS),
  }
}

export function checkRunOptions(options: RunOptions): RunOptions {
  checkKnownOptions('run', options, ['key', 'request', 'independent'])
  const { key, independent } = options
  booleanOption('run', 'independent', independent, false)
  // `{ key: undefined }` usually comes from a missing header, and would silently disable deduplication.
  if ('key' in options || 'request' in options) checkKey('run', 'key', key)
  return options
}
