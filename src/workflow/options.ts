import { isDate } from 'node:util/types'
import {
  checkFunction,
  checkKnownOptions,
  invalidOption,
  oneOfOption,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import type { TransactionOf } from '../sql/clients/internal.ts'
import { KEY_BYTES_MAX, LOCAL_OPTIONS } from '../sql/internal.ts'
import { type EffectOperation, OVERDUE_MS, PRIORITY_MAX } from './core/index.ts'
import type { AttemptOptions } from './flow.ts'

/** Options of `openWorkflows`. Times are in milliseconds. */
export interface WorkflowsOptions {
  /** Whether a missing table is created. Default true. If false, it is reported with `ENGINE_TABLE_MISSING`. */
  readonly createTables?: boolean
  /** PostgreSQL: the schema of `fenbu_workflow`. Default: where the `search_path` finds it, or would create it. */
  readonly schema?: string
  /**
   * False for a MySQL proxy that pins a connection on a user variable or a SET statement, such as ProxySQL or RDS Proxy.
   * fenbu then sends neither, and its transactions have no idle limit. Default true. On other databases, fenbu
   * changes no session anyway.
   */
  readonly sessionSettings?: boolean
  /** Most runs that this process executes at once. Waiting runs do not count. Default 16. With 0 it executes none. */
  readonly concurrency?: number
  /** Poll interval of an idle process for the starts, signals and results of others, up to 60,000. Default 1,000. */
  readonly pollMs?: number
  /**
   * Time after which another process takes over the runs of a dead one, from 100. Default 30,000. Too small: a blocked event loop
   * makes steps run twice.
   */
  readonly leaseMs?: number
  /**
   * A second client of the same database, which nothing else uses. The worker keeps its leases through it while the pool is full or silent.
   * Default: a connection that fenbu opens with the client's settings. Required if the client hides them, as Kysely's own dialects do. Not for SQLite.
   */
  readonly leaseClient?: object | undefined
  /** Time for which the runs that this process starts are kept after their end. Default 7 days. After that, their ids start new runs. */
  readonly retentionMs?: number
  /** Time that `close` gives the running operations and jobs. Default 10,000. Too small: another process repeats them. */
  readonly drainTimeoutMs?: number
}

/** Options of `handle`. */
export interface HandleOptions {
  /** The version of the runs that it starts. Default: 1 for `start`, and that of the schedule for `trigger`. */
  readonly version?: number
}

/** Options of `define`. */
export interface DefineOptions<Input = unknown, Client = unknown> {
  /** A run keeps the version that started it. Define a new one beside the old to insert, remove or rename operations. Default 1. */
  readonly version?: number
  /** The defaults of the option `retry` for all of its steps and transactions. */
  readonly retry?: NonNullable<AttemptOptions['retry']>
  /** Most runs of this version that each process executes at once. Waiting runs do not count. Default: only the limit of the process. */
  readonly concurrency?: number
  /** Limits the runs that are in progress for each key, across processes and versions. Default: no limit. */
  readonly perKey?: PerKeyOptions<Input> | undefined
  /**
   * Most runs that begin in a second, across processes and versions, from 0.001 to 100,000. Retries and later steps do not count.
   * Default: no limit.
   */
  readonly perSecond?: number | undefined
  /**
   * Undoes the work of the transaction that has started a run, such as holding a seat. It commits exactly once, after the
   * compensations, if the run fails or is cancelled, also before its first operation. It is retried until it succeeds. Default: none.
   */
  readonly onAbort?: ((input: Input, tx: TransactionOf<Client>) => unknown) | undefined
}

/** The option `perKey` of `define`. */
export interface PerKeyOptions<Input> {
  /** Returns the key of a run: an integer, or a text of 1 to 800 bytes. Workers call it with the input, also several times for one run. */
  readonly key: (input: Input) => string | number | bigint
  /** Most runs of one key that are in progress, from 1 to 1,000. A run that sleeps, waits or is stuck counts too. */
  readonly limit: number
}

/** Options of `schedule`. */
export interface ScheduleOptions extends Omit<DefineOptions, 'perKey' | 'perSecond' | 'onAbort'> {
  /**
   * Time after which a running job is told to stop through `flow.signal`, and its tick fails with `WORKFLOW_TIMEOUT`, in milliseconds.
   * A running step ends first. The time begins anew after a crash, a sleep, a wait or the delay of a retry.
   * Default: until the job has run for an hour and a later tick is due.
   */
  readonly timeoutMs?: number | undefined
  /** The IANA time zone of the expression, such as `Asia/Shanghai`. An abbreviation such as `CST` is refused. Default `UTC`. */
  readonly timeZone?: string
  /**
   * The latest missed tick still starts if it is at most this old, in milliseconds, and the previous tick had the same expression and zone.
   * Default one hour. It must be below `retentionMs`.
   */
  readonly catchUpMs?: number
  /** With `skip`, the default, a tick is stored as skipped while an earlier one is unfinished. With `allow` it runs. */
  readonly overlap?: 'skip' | 'allow'
}

export type Settings = Required<
  Omit<WorkflowsOptions, 'createTables' | 'schema' | 'sessionSettings' | 'leaseClient'>
>

export type Retry = Pick<EffectOperation, 'attempts' | 'delayMs' | 'exhausted'>

const RETRY_DEFAULTS: Retry = { attempts: 5, delayMs: 1_000, exhausted: undefined }
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
export const RETENTION_MS: number = 7 * DAY_MS
/** Longest wait and longest retention, in ms: 100 years. */
export const DURATION_MS_MAX: number = 36_525 * DAY_MS
/** Escaped, the name of a step is part of its key in a barrier. */
const NAME_BYTES_MAX = 200
const VERSION_MAX = 2 ** 31 - 1
/** An admission reads all holders of a key. */
const PLACES_MAX = 1_000
const PER_SECOND_MIN = 0.001
const PER_SECOND_MAX = 100_000
/** PostgreSQL refuses a NUL, and UTF-8 cannot represent half of a surrogate pair. */
const UNSTORABLE = /[\0\p{Surrogate}]/u

export function resolveOptions(where: string, options: WorkflowsOptions): Settings {
  checkKnownOptions(where, options, [
    'concurrency',
    'pollMs',
    'leaseMs',
    'leaseClient',
    'retentionMs',
    'drainTimeoutMs',
    ...LOCAL_OPTIONS,
  ])
  return {
    concurrency: wholeNumberOption(where, 'concurrency', options.concurrency, 16, 0, 10_000),
    pollMs: wholeNumberOption(where, 'pollMs', options.pollMs, 1_000, 1, OVERDUE_MS),
    leaseMs: wholeNumberOption(where, 'leaseMs', options.leaseMs, 30_000, 100, TIMER_MS_MAX),
    retentionMs: wholeNumberOption(
      where,
      'retentionMs',
      options.retentionMs,
      RETENTION_MS,
      1,
      DURATION_MS_MAX,
    ),
    drainTimeoutMs: drainTimeOf(where, options, 10_000),
  }
}

export function resolveScheduleOptions(
  where: string,
  options: ScheduleOptions,
  retentionMs: number,
): Required<Omit<ScheduleOptions, 'retry' | 'concurrency'>> {
  checkKnownOptions(where, options, [
    'timeZone',
    'catchUpMs',
    'overlap',
    'timeoutMs',
    'version',
    'retry',
    'concurrency',
  ])
  const catchUpMs = wholeNumberOption(where, 'catchUpMs', options.catchUpMs, HOUR_MS, 0)
  if (catchUpMs >= retentionMs) {
    const allowed = `less than retentionMs, ${retentionMs}, because a tick whose run was deleted would start again`
    throw invalidOption(where, 'catchUpMs', catchUpMs, allowed)
  }
  return {
    catchUpMs,
    timeoutMs:
      options.timeoutMs === undefined
        ? undefined
        : wholeNumberOption(where, 'timeoutMs', options.timeoutMs, 1, 1, TIMER_MS_MAX),
    timeZone: stringOption(where, 'timeZone', options.timeZone, 'UTC'),
    overlap: oneOfOption(where, 'overlap', options.overlap, 'skip', ['skip', 'allow']),
    version: versionOf(where, options),
  }
}

export function resolveRetry(
  where: string,
  retry: AttemptOptions['retry'] = {},
  defaults: Retry = RETRY_DEFAULTS,
): Retry {
  checkKnownOptions(`${where}: retry`, retry, ['attempts', 'delayMs', 'exhausted'])
  return {
    attempts: wholeNumberOption(where, 'retry.attempts', retry.attempts, defaults.attempts, 1),
    delayMs: wholeNumberOption(where, 'retry.delayMs', retry.delayMs, defaults.delayMs, 0, DURATION_MS_MAX),
    exhausted:
      retry.exhausted === undefined
        ? defaults.exhausted
        : oneOfOption<'fail' | 'stuck'>(where, 'retry.exhausted', retry.exhausted, 'fail', ['fail', 'stuck']),
  }
}

export function concurrencyOf(where: string, { concurrency }: Pick<DefineOptions, 'concurrency'>): number {
  return wholeNumberOption(where, 'concurrency', concurrency, Number.POSITIVE_INFINITY, 1)
}

export function perKeyOf(
  where: string,
  { perKey }: Pick<DefineOptions<never>, 'perKey'>,
): PerKeyOptions<unknown> | undefined {
  if (perKey === undefined) return undefined
  checkKnownOptions(`${where}: perKey`, perKey, ['key', 'limit'])
  checkFunction(where, 'perKey.key', perKey.key)
  if (perKey.limit === undefined)
    throw invalidOption(where, 'perKey.limit', undefined, `a whole number from 1 to ${PLACES_MAX}`)

  const limit = wholeNumberOption(where, 'perKey.limit', perKey.limit, 1, 1, PLACES_MAX)
  return { key: perKey.key as PerKeyOptions<unknown>['key'], limit }
}

export function perSecondOf(
  where: string,
  { perSecond }: Pick<DefineOptions, 'perSecond'>,
): number | undefined {
  if (perSecond === undefined) return undefined
  if (typeof perSecond === 'number' && perSecond >= PER_SECOND_MIN && perSecond <= PER_SECOND_MAX)
    return perSecond
  throw invalidOption(where, 'perSecond', perSecond, `a number from ${PER_SECOND_MIN} to ${PER_SECOND_MAX}`)
}

export function onAbortOf(
  where: string,
  { onAbort }: { readonly onAbort?: unknown },
): ((input: unknown, tx: object) => unknown) | undefined {
  if (onAbort !== undefined) checkFunction(where, 'onAbort', onAbort)
  return onAbort as ((input: unknown, tx: object) => unknown) | undefined
}

export function deadlineOf(where: string, deadline: unknown): number | undefined {
  return deadline === undefined ? undefined : timeOf(where, 'deadline', deadline, 'a Date from 1970 on')
}

/** The time until which a start is delayed. Undefined if its run is due at once. */
export function delayedUntilOf(
  where: string,
  { delayMs, at }: { readonly delayMs?: unknown; readonly at?: unknown },
  nowMs: number,
): number | undefined {
  let dueMs = nowMs
  if (at !== undefined) {
    if (delayMs !== undefined)
      throw invalidOption(where, 'delayMs', delayMs, 'either delayMs or at, but not both')
    dueMs = timeOf(where, 'at', at, 'a Date from 1970 until 100 years from now', nowMs + DURATION_MS_MAX)
  } else if (delayMs !== undefined) {
    // A fraction is the usual result of adding jitter.
    if (typeof delayMs !== 'number' || !(delayMs >= 0 && delayMs <= DURATION_MS_MAX))
      throw invalidOption(where, 'delayMs', delayMs, `a number of milliseconds from 0 to ${DURATION_MS_MAX}`)
    dueMs += Math.ceil(delayMs)
  }
  return dueMs > nowMs ? dueMs : undefined
}

/** Undefined for the default, which is not stored. */
export function priorityOf(where: string, priority: number | undefined): number | undefined {
  return wholeNumberOption(where, 'priority', priority, 0, -PRIORITY_MAX, PRIORITY_MAX) || undefined
}

/** A number is refused, because a duration would be taken for a time in 1970. */
function timeOf(
  where: string,
  name: string,
  given: unknown,
  allowed: string,
  latestMs = Number.POSITIVE_INFINITY,
): number {
  if (isDate(given) && given.getTime() >= 0 && given.getTime() <= latestMs) return given.getTime()
  throw invalidOption(where, name, isDate(given) ? (given.toJSON() ?? 'Invalid Date') : given, allowed)
}

export function drainTimeOf(where: string, options: WorkflowsOptions | undefined, defaultMs: number): number {
  return wholeNumberOption(where, 'drainTimeoutMs', options?.drainTimeoutMs, defaultMs, 0, TIMER_MS_MAX)
}

export function versionOf(where: string, { version }: HandleOptions): number {
  return wholeNumberOption(where, 'version', version, 1, 1, VERSION_MAX)
}

/** Checks the name of a workflow, an operation or a signal. */
export function checkName(where: string, name: unknown): void {
  if (!isStorable(name, NAME_BYTES_MAX))
    throw invalidOption(where, 'name', name, `a text of 1 to ${NAME_BYTES_MAX} bytes, without a NUL`)
}

export function idOf(where: string, given: unknown, name = 'id'): string {
  return identifierOf(where, name, given, KEY_BYTES_MAX)
}

export function signalKeyOf(where: string, given: unknown): string | undefined {
  return given === undefined ? undefined : identifierOf(where, 'key', given, NAME_BYTES_MAX)
}

export function placeKeyOf(given: unknown): string {
  return identifierOf('perKey', 'the key', given, KEY_BYTES_MAX)
}

function identifierOf(where: string, name: string, given: unknown, bytesMax: number): string {
  const text = typeof given === 'bigint' || Number.isSafeInteger(given) ? String(given) : given
  if (isStorable(text, bytesMax)) return text
  throw invalidOption(where, name, given, `an integer, or a text of 1 to ${bytesMax} bytes without a NUL`)
}

function isStorable(text: unknown, bytesMax: number): text is string {
  return (
    typeof text === 'string' && text !== '' && Buffer.byteLength(text) <= bytesMax && !UNSTORABLE.test(text)
  )
}
