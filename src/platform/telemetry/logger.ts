import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { invalidOption } from '../base/index.ts'
import { defaultWriters, LOG_CHANNEL, type LogRecord } from './log.ts'
import { ObserverHook } from './user-hook.ts'

/**
 * A pino, winston or bunyan logger, `console`, or any object whose methods take a message and an object of fields.
 */
export interface Logger {
  info(message: string, fields: never): unknown
  warn(message: string, fields: never): unknown
  error(message: string, fields: never): unknown
}

const LEVELS = ['info', 'warn', 'error'] as const

/** The loggers in use, so that one that several applications share gets each record once. */
const subscriptions = new Map<Logger, { users: number; readonly write: (record: unknown) => void }>()

/**
 * Sends the log records of all fenbu clients in this process to a logger, until the returned function is called.
 * `connect(url, { logger })` does this for the life of the application. Throws `OPTION_INVALID`.
 */
export function useLogger(logger: Logger): () => void {
  if (!LEVELS.every((level) => typeof logger?.[level] === 'function'))
    throw invalidOption('connect', 'logger', logger, 'an object with info, warn and error, such as console')
  const subscription = subscriptions.get(logger) ?? { users: 0, write: writerOf(logger) }
  if (subscription.users++ === 0) {
    subscriptions.set(logger, subscription)
    subscribe(LOG_CHANNEL, subscription.write)
  }
  let isReleased = false
  return () => {
    if (isReleased) return
    isReleased = true
    if (--subscription.users > 0) return
    subscriptions.delete(logger)
    unsubscribe(LOG_CHANNEL, subscription.write)
  }
}

/**
 * Like `useLogger`, but only for the times in which the application has no logger. Warnings also remain
 * process warnings, because the application may listen for them.
 */
export function useDefaultLogger(logger: Logger): () => void {
  const write = writerOf(logger)
  defaultWriters.add(write)
  return () => void defaultWriters.delete(write)
}

function writerOf(logger: Logger): (record: unknown) => void {
  // pino has `bindings` and bunyan `addSerializers`; both take the fields first.
  const takesFieldsFirst = 'bindings' in logger || 'addSerializers' in logger
  const hook = new ObserverHook('the logger', 'FenbuLogger')
  return (record) => {
    const { level, message, fields } = record as LogRecord
    // A copy, because winston adds to the object.
    const args = takesFieldsFirst ? [{ ...fields }, message] : [message, { ...fields }]
    hook.call(() => Reflect.apply(logger[level], logger, args))
  }
}
