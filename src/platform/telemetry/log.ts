import { channel } from 'node:diagnostics_channel'
import { isNativeError } from 'node:util/types'
import {
  describeError,
  examinedPartOf,
  membersOf,
  printableLines,
  shortened,
  withoutLoggedSecrets,
  withoutQuotedValues,
} from '../base/index.ts'
import { describedWithStack } from './error-detail.ts'
import { LOG_EVENTS, type LogEvent, type LogLevel } from './log-events.ts'
import { admitRecord } from './log-rate.ts'
import type { WarningType } from './warning-types.ts'

/** A record on the diagnostics channel `fenbu:log`. */
export interface LogRecord {
  readonly level: LogLevel
  readonly message: string
  /** `event`, and the fields of that event. They can be serialised as JSON. */
  readonly fields: Readonly<Record<string, unknown>>
}

/** Fields of an event. `error` may be any thrown value. */
export type LogFields = Readonly<Record<string, unknown>> & { readonly error?: unknown }

interface WarningOptions {
  readonly type: WarningType
  readonly detail?: string
}

export const LOG_CHANNEL = 'fenbu:log'
/** These tell who has changed what, and who can log in, so none may be dropped. */
const UNLIMITED: readonly LogEvent[] = ['management.changed', 'users.loaded', 'users.deleted']
const TEXT_LENGTH_MAX = 4_000
/** Causes that get a record with their stack. One further record describes all others. */
const CAUSES_MAX = 3

const records = channel(LOG_CHANNEL)
/** The first of these gets the events while the process has no logger. */
export const defaultWriters: Set<(record: LogRecord) => void> = new Set()

/** True if this process has a logger. */
export function isLogging(): boolean {
  return records.hasSubscribers
}

/** Passes an event to the loggers of this process, if there are any. */
export function log(event: LogEvent, fields: LogFields): void {
  if (hasWriter() && (UNLIMITED.includes(event) || isWithinRate(event))) publish(event, fields)
}

/**
 * Logs an event. If nothing would write it, it becomes a process warning. Each problem has a rate limit of its
 * own, because its caller does not repeat it.
 */
export function logOrWarn(
  event: LogEvent,
  fields: LogFields,
  { problem, type }: { readonly problem: string; readonly type: WarningType },
): void {
  if (!isWithinRate(event, problem)) return
  if (hasWriter()) publish(event, fields)
  else warn(problem, { type })
}

function hasWriter(): boolean {
  return isLogging() || defaultWriters.size > 0
}

/**
 * Logs a problem. Without a logger it becomes a process warning of that type. A default logger gets it in addition,
 * because the application has not chosen that logger, and may listen for process warnings.
 */
export function warn(problem: string, options: WarningOptions): void {
  log('warning', { ...options, problem })
  warnUnlessLogging(problem, options)
}

/** Emits a process warning if there is no logger. It suits a problem that is also logged as an event of its own. */
export function warnUnlessLogging(problem: string, options: WarningOptions): void {
  if (!isLogging()) process.emitWarning(printableLines(problem), options)
}

/** Like `warn`, but without the rate limit: these problems are found once, and the operator must see each. */
export function warnAtStart(problem: string, type: WarningType = 'FenbuServer'): void {
  if (hasWriter()) publish('warning', { type, problem })
  warnUnlessLogging(problem, { type })
}

/**
 * Like `warn`, with a rate limit for each hook that also holds without a logger. A hook that fails in every call
 * therefore displaces no other warning. `describe` is called only within that rate.
 */
export function warnOfHook(
  hook: string,
  type: WarningType,
  describe: () => { readonly problem: string; readonly error?: unknown },
): void {
  if (!isWithinRate('warning', `${type} ${hook}`)) return

  const { problem, error } = describe()
  if (hasWriter()) publish('warning', { type, problem, error })
  if (isLogging()) return
  warnUnlessLogging(problem, { type, ...(error !== undefined && { detail: describedWithStack(error) }) })
}

function isWithinRate(event: LogEvent, key: string = event): boolean {
  return admitRecord(key, (count) => publish('log.suppressed', { suppressed: event, count }))
}

function publish(event: LogEvent, given: LogFields): void {
  const fields: Record<string, unknown> = { event }
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue
    if (name === 'error') fields[name] = recordOf(value, CAUSES_MAX)
    else fields[name] = typeof value === 'string' ? withoutSecrets(value) : value
  }

  const record: LogRecord = { ...LOG_EVENTS[event], fields }
  if (isLogging()) records.publish(record)
  else defaultWriters.values().next().value?.(record)
}

/** Leaves out all other properties, because drivers and HTTP clients keep parameters and headers in them. */
function recordOf(error: unknown, causes: number): object {
  const described = (each: unknown): object => ({ message: errorField(describeError(each)) })
  if (!isNativeError(error) || causes < 0) return described(error)

  try {
    const { name, message, stack, cause, code } = error as Error & { readonly code?: unknown }
    const members = membersOf(error)
    const field = (text: string): string => errorField(withoutQuotedValues(text, error))
    return {
      name,
      ...((typeof code === 'string' || typeof code === 'number') && { code }),
      message: field(message === '' && members.length > 0 ? describeError(error) : String(message)),
      ...(typeof stack === 'string' && { stack: field(stack) }),
      ...(members.length > 0 && { errors: members.map(described) }),
      ...(cause !== undefined && { cause: recordOf(cause, causes - 1) }),
    }
  } catch {
    return described(error)
  }
}

function withoutSecrets(text: string): string {
  return withoutLoggedSecrets(text.slice(0, 2 * TEXT_LENGTH_MAX)).slice(0, TEXT_LENGTH_MAX)
}

/** Loggers print the message and the stack of an error as they are, so these must be printable too. */
function errorField(text: string): string {
  const examined = withoutLoggedSecrets(examinedPartOf(text, 2 * TEXT_LENGTH_MAX))
  return shortened(printableLines(examined), TEXT_LENGTH_MAX)
}

/**
 * Reports work that has not ended while a closing waited for it. `close` also waits for the callback that has
 * called it, because programs rely on that with `void app.close().then(exit)`. fenbu cannot tell such a callback
 * from one that awaits `close`, so it names this cause only when the time is over.
 */
export function warnOfUnfinishedWork(problem: string, type: WarningType = 'FenbuDrain'): void {
  const advice = 'If that code awaits the closing, it waits for itself: call close() there without await'
  warn(`${problem}. ${advice}`, { type })
}

/**
 * Reports `work` that has outlasted the wait. `remedy` names the option of that limit. It is silent for a limit of 0, with
 * which the caller wants no wait.
 */
export function warnOfDrainTimeout(work: string, limitMs: number, remedy?: string): void {
  const advice = remedy === undefined ? '' : `. After ${limitMs} ms, ${remedy}`
  if (limitMs > 0) warnOfUnfinishedWork(`${work} has not ended while a closing waited for it${advice}`)
}
