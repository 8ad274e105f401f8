import { channel } from 'node:diagnostics_channel'
import { isNativeError } from 'node:util/types'
import { runDetached } from '../async-context/index.ts'
import { shownError } from '../base/index.ts'
import { LOG_EVENTS, type LogEvent, type LogLevel } from './log-events.ts'

/** A record on the diagnostics channel `fenbu:log`. */
export interface LogRecord {
  readonly level: LogLevel
  readonly message: string
  /** `event`, and the fields of that event. They can be serialised as JSON. */
  readonly fields: Readonly<Record<string, unknown>>
}

/** Fields of an event. `error` may be any thrown value. */
export type LogFields = Readonly<Record<string, unknown>> & { readonly error?: unknown }

export const LOG_CHANNEL = 'fenbu:log'
/** Each event is logged at most `RECORDS_MAX` times in a window. */
const RECORDS_MAX = 10
/** These tell who has changed what, and who can log in, so none may be dropped. */
const UNLIMITED: readonly LogEvent[] = ['management.changed', 'users.loaded', 'users.deleted']
const WINDOW_MS = 10_000
const TEXT_LENGTH_MAX = 4_000
const CAUSES_MAX = 3

const records = channel(LOG_CHANNEL)
/** Occurrences of each event in its current window. */
const windows = new Map<LogEvent, { count: number }>()

/** True if this process has a logger. */
export function isLogging(): boolean {
  return records.hasSubscribers
}

/** Passes an event to the loggers of this process, if there are any. */
export function log(event: LogEvent, fields: LogFields): void {
  if (isLogging() && (UNLIMITED.includes(event) || isWithinRate(event))) publish(event, fields)
}

/** Logs a problem. Without a logger it becomes a process warning of that type. */
export function warn(problem: string, options: { readonly type: string; readonly detail?: string }): void {
  if (isLogging()) log('warning', { ...options, problem })
  else process.emitWarning(problem, options)
}

/** Like `warn`, but without the rate limit: these problems are found once, and the operator must see each. */
export function warnAtStart(problem: string, type = 'FenbuServer'): void {
  if (isLogging()) publish('warning', { type, problem })
  else process.emitWarning(problem, { type })
}

function isWithinRate(event: LogEvent): boolean {
  const open = windows.get(event)
  if (open !== undefined) return ++open.count <= RECORDS_MAX
  const window = { count: 1 }
  windows.set(event, window)
  const close = (): void => {
    windows.delete(event)
    if (window.count > RECORDS_MAX)
      publish('log.suppressed', { suppressed: event, count: window.count - RECORDS_MAX })
  }
  runDetached(() => setTimeout(close, WINDOW_MS).unref())
  return true
}

function publish(event: LogEvent, given: LogFields): void {
  const fields: Record<string, unknown> = { event }
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue
    if (name === 'error') fields[name] = describeError(value, CAUSES_MAX)
    else fields[name] = typeof value === 'string' ? withoutSecrets(value) : value
  }
  records.publish({ ...LOG_EVENTS[event], fields } satisfies LogRecord)
}

/** Leaves out all other properties, because drivers and HTTP clients keep parameters and headers in them. */
function describeError(error: unknown, causes: number): object {
  try {
    if (!isNativeError(error)) return { message: withoutSecrets(shownError(error)) }
    const { name, message, stack, cause, code } = error as Error & { readonly code?: unknown }
    return {
      name,
      ...((typeof code === 'string' || typeof code === 'number') && { code }),
      message: withoutSecrets(String(message)),
      ...(typeof stack === 'string' && { stack: withoutSecrets(stack) }),
      ...(cause !== undefined && causes > 0 && { cause: describeError(cause, causes - 1) }),
    }
  } catch {
    return { message: 'a value that cannot be printed' }
  }
}

/** Removes the credentials of URLs, `password=…` and its like, and the values of authorization headers. */
function withoutSecrets(text: string): string {
  return text
    .slice(0, 2 * TEXT_LENGTH_MAX)
    .replace(/:\/\/[^\s:/@]*:\S*@|:\/\/[^\s/@]+@/g, '://')
    .replace(
      /((?:password|passwd|pwd|secret|token|api[-_]?key)["']?\s?[=:]\s?)(?:"[^"]*"|'[^']*'|[^\s&;,]+)/gi,
      '$1…',
    )
    .replace(/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, '$1 …')
    .slice(0, TEXT_LENGTH_MAX)
}
