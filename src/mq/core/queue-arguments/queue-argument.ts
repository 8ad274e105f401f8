import type { FenbuError } from '../../../base/index.ts'
import type { Backlog } from '../backlog/backlog.ts'
import { mqError } from '../errors.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { FieldValue } from '../wire/field-table.ts'

/** Returns true if this number of ready messages, with this total body size, exceeds a length limit. */
export type Limit = (messages: number, bodyBytes: number) => boolean

/**
 * The combined effect of a queue's arguments. `Queue` reads only these settings and knows no argument names, so most
 * new arguments need only their own file.
 */
export interface QueueSettings {
  /** Message TTL, in ms. */
  messageTtlMs: number
  /** Time after which an unused queue is deleted, in ms. */
  expiresMs: number
  /** The length limits, each of which applies independently. */
  limits: readonly Limit[]
  /** True if a limit needs the body sizes, which costs memory per message. */
  countsBytes: boolean
  /** True if a full queue nacks new messages. Otherwise it drops its oldest ones. */
  refusesExcess: boolean
  /** True if messages that a full queue rejects are dead-lettered. */
  deadLettersRefused: boolean
  deadLetterExchange: string | undefined
  deadLetterRoutingKey: string | undefined
  /** True if its dead letters also enter a queue that is full and rejects publishes. */
  deadLettersAtLeastOnce: boolean
  /** The highest priority level; 0 for a queue without priorities. */
  maxPriority: number
  isSingleActiveConsumer: boolean
  /** True if delivery counts are tracked. */
  countsDeliveries: boolean
  /** Maximum number of requeues before a message is treated as poison. */
  deliveryLimit: number
  /** A hook that can replace the backlog's peeked message before it is delivered. */
  beforeDelivery: ((backlog: Backlog) => void) | undefined
  /** The declared queue type. */
  type: 'classic' | 'quorum'
}

export const QUEUE_SETTINGS_DEFAULTS: Readonly<QueueSettings> = {
  messageTtlMs: Number.POSITIVE_INFINITY,
  expiresMs: Number.POSITIVE_INFINITY,
  limits: [],
  countsBytes: false,
  refusesExcess: false,
  deadLettersRefused: false,
  deadLetterExchange: undefined,
  deadLetterRoutingKey: undefined,
  deadLettersAtLeastOnce: false,
  maxPriority: 0,
  isSingleActiveConsumer: false,
  countsDeliveries: false,
  deliveryLimit: Number.POSITIVE_INFINITY,
  beforeDelivery: undefined,
  type: 'classic',
}

/** One argument of `queue.declare`. */
export interface QueueArgument {
  readonly name: string
  /**
   * Applies the value to the settings. Throws `MQ_PRECONDITION_FAILED` if it is invalid, in general or for this queue.
   */
  read(value: FieldValue, settings: QueueSettings, queue: QueueDeclaration): void
}

export function invalidArgument(name: string, value: FieldValue, allowed: string): FenbuError {
  const shown = typeof value === 'object' ? 'a value of another type' : `'${String(value)}'`
  return mqError('MQ_PRECONDITION_FAILED', `invalid arg '${name}': ${shown}; allowed: ${allowed}`)
}

export function wholeNumber(name: string, value: FieldValue, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max)
    throw invalidArgument(name, value, `an integer from ${min} to ${max}`)
  return value
}

/** Validates an exchange name or routing key, which must fit the short string of a message. */
export function shortText(name: string, value: FieldValue): string {
  if (typeof value !== 'string' || new TextEncoder().encode(value).length > SHORT_STRING_BYTES_MAX)
    throw invalidArgument(name, value, `a string of up to ${SHORT_STRING_BYTES_MAX} bytes`)
  return value
}

const SHORT_STRING_BYTES_MAX = 255

/** Longest TTL of a message or a queue: ten years, as in RabbitMQ. */
export const DURATION_MS_MAX = 315_360_000_000
