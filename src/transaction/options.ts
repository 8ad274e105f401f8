import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  normalizeUrl,
  wholeNumberOption,
  withoutCredentials,
} from '../base/index.ts'
import type { CoordinationClient, PostgresClient } from '../engines/index.ts'
import type { EventTopic } from './outbox/outbox.ts'
import type { DatabaseHandle } from './resource/handle.ts'
import type { SqliteDatabase } from './resource/sqlite/sqlite-file.ts'

/** What `connect` needs, and times in milliseconds, which are optional. */
export interface TransactionsOptions {
  /**
   * Where the decisions are kept: the URL of a PostgreSQL database (it may be one of those below) or of an SQLite file
   * (`sqlite:data/decisions.db`, which must be none of them); or a connected client of `pg` that nobody else uses, or
   * what `openSqlite` gives. Replicated: the URL of a cluster (`fenbu://a,b,c/shop`, `zookeeper://a,b,c/shop`), or a client
   * of it such as `app.coordination`. All processes that share databases name the same one.
   */
  readonly log: string | URL | PostgresClient | SqliteDatabase | CoordinationClient
  /**
   * Those that can take part, each under a name: pools of `pg` or `mysql2`, instances of Kysely, or
   * what `openSqlite` gives. Names are letters, digits, `_` and
   * `-`, and the same in every process, since whoever recovers a transaction finds its databases by them.
   */
  readonly databases: Readonly<Record<string, DatabaseHandle>>
  /**
   * The name of the PostgreSQL database in which the log lies. Its part is then not prepared, and commits with the decision:
   * two forced writes less. Its role must be allowed to write to the log. Default: none.
   */
  readonly lastAgent?: string | undefined
  /** Topics of `fenbu/mq` that `tx.publish` can be given. This process also sends what others have left for them. */
  readonly topics?: readonly EventTopic[]
  /** Where idempotency keys are kept; without this, `run` takes none. */
  readonly keys?: KeysOptions
  /** How long the function of a transaction may take. Default 30 000. Too large: one that hangs holds its locks as long. */
  readonly timeoutMs?: number
  /**
   * How long a statement waits for a lock that others hold. Default 3 000. It is also what ends a deadlock across
   * databases, which none of them can see. Too small: transactions fail because somebody is busy.
   */
  readonly lockTimeoutMs?: number
  /**
   * How long the databases may take to say whether they can commit, and the log to keep the decision. Default 10 000. Too
   * small: transactions abort, or end with an unknown outcome, because somebody is busy.
   */
  readonly commitTimeoutMs?: number
  /**
   * After how long a silence others take over what a process has left behind. Default 10 000. Too small: a process that
   * was busy for a moment must run its transactions again.
   */
  readonly leaseMs?: number
}

/** The same in every process that may get the same request. */
export interface KeysOptions {
  /** One of `databases`. It takes part in every transaction that has a key, as the first: best one that does anyway. */
  readonly database: DatabaseHandle
  /** How long a key is kept at least. Default 86 400 000, a day. Too small: a late repetition takes effect again. */
  readonly retentionMs?: number
}

/** Of one transaction. */
export interface RunOptions {
  /**
   * An idempotency key of up to 200 characters. Of all runs with it, in whatever process, one commits; the others wait for
   * that, and get its result without calling their function. The result is plain data, as in RPC, of up to 1 MiB.
   */
  readonly key?: string
  /** What is asked for under the key, as plain data. Anything else under the same key fails with `TX_KEY_REUSED`. */
  readonly request?: unknown
  /** Within another transaction it does not join that, and commits whatever becomes of it. Default false. */
  readonly independent?: boolean
}

export interface ResolvedTransactionsOptions
  extends Required<Omit<TransactionsOptions, 'keys' | 'lastAgent'>> {
  readonly lastAgent?: string | undefined
  readonly keys?: Required<KeysOptions>
}

const WHERE = 'transaction connect'
const TIMES = { timeoutMs: 30_000, lockTimeoutMs: 3_000, commitTimeoutMs: 10_000, leaseMs: 10_000 }
/** PostgreSQL takes 200 bytes for the name of a prepared transaction. */
const NAME = /^[\w-]{1,60}$/
/** Without what databases refuse or change: control characters, and halves of surrogate pairs. */
const KEY = /^[^\p{Cc}\p{Cs}]{1,200}$/u
const DAY_MS = 24 * 3_600_000

export function resolveTransactionsOptions(options: TransactionsOptions): ResolvedTransactionsOptions {
  checkKnownOptions(WHERE, options, [
    'log',
    'databases',
    'lastAgent',
    'topics',
    'keys',
    ...Object.keys(TIMES),
  ])
  const { databases, lastAgent, topics = [] } = options
  const log = normalizeUrl<TransactionsOptions['log']>(options.log)
  if (!isLog(log))
    throw invalidOption(
      WHERE,
      'log',
      typeof log === 'string' ? withoutCredentials(log) : log,
      'the URL of a PostgreSQL database or an SQLite file, of fenbu or ZooKeeper, or a client of one of them',
    )
  const names = Object.keys(databases ?? {})
  if (names.length === 0) throw invalidOption(WHERE, 'databases', databases, '{ name: pool, … }')
  for (const name of names)
    if (!NAME.test(name))
      throw invalidOption(WHERE, 'the name of a database', name, 'up to 60 letters, digits, _ and -')
  if (lastAgent !== undefined && !names.includes(lastAgent))
    throw invalidOption(WHERE, 'lastAgent', lastAgent, `one of ${names.join(', ')}`)
  if (!Array.isArray(topics) || topics.some((topic) => typeof topic?.publish !== 'function'))
    throw invalidOption(WHERE, 'topics', topics, 'a list of topics of fenbu/mq')
  const time = (name: keyof typeof TIMES, min: number): number =>
    wholeNumberOption(WHERE, name, options[name], TIMES[name], min, 2 ** 31 - 1)
  return {
    log,
    databases,
    lastAgent,
    topics,
    ...(options.keys !== undefined && { keys: resolveKeys(options.keys, databases) }),
    timeoutMs: time('timeoutMs', 1),
    lockTimeoutMs: time('lockTimeoutMs', 1),
    commitTimeoutMs: time('commitTimeoutMs', 1),
    leaseMs: time('leaseMs', 100),
  }
}

/** The driver of PostgreSQL would take any text, and speak its protocol to MariaDB or to a host of its own choice. */
function isLog(log: unknown): boolean {
  if (typeof log === 'string') return /^(postgres|postgresql|sqlite|fenbu|zookeeper|embedded):/.test(log)
  return ['query', 'multi'].some((method) => method in Object(log))
}

function resolveKeys(keys: KeysOptions, databases: TransactionsOptions['databases']): Required<KeysOptions> {
  checkKnownOptions(`${WHERE}: keys`, keys, ['database', 'retentionMs'])
  const { database, retentionMs } = keys
  if (!Object.values(databases).includes(database))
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
  // `{ key: undefined }` is a header that was missing, and would take effect each time.
  if (('key' in options || 'request' in options) && (typeof key !== 'string' || !KEY.test(key)))
    throw invalidOption('run', 'key', key, 'a text of 1 to 200 printable characters')
  return options
}
