import type { FenbuError } from '../../../base/index.ts'
import type { Backlog } from '../backlog/backlog.ts'
import { mqError } from '../errors.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { FieldValue } from '../wire/field-table.ts'

/** Whether so many messages, with so many bytes in their bodies, are more than may wait. */
export type Limit = (messages: number, bodyBytes: number) => boolean

/**
 * What the arguments of a queue come to. A queue follows these and knows no argument: one that limits, shortens, refuses or
 * changes something needs a file of its own and nothing else.
 */
export interface QueueSettings {
  /** How long a message waits at most, ms. */
  messageTtlMs: number
  /** How long the queue lives while nobody uses it, ms. */
  expiresMs: number
  /** Each for itself. */
  limits: readonly Limit[]
  /** A limit asks for the bytes of bodies, which takes memory for each message. */
  countsBytes: boolean
  /** What there is no room for is refused, and its publisher told. Otherwise the oldest messages make room. */
  refusesExcess: boolean
  /** What is refused goes where dead letters go. */
  buriesRefused: boolean
  deadLetterExchange: string | undefined
  deadLetterRoutingKey: string | undefined
  /** Its dead letters enter also a queue that is full and refuses others. */
  insistsOnDeadLetters: boolean
  /** The highest priority that counts; 0 for a queue without. */
  maxPriority: number
  isSingleActiveConsumer: boolean
  /** It is kept how often messages came back. */
  countsReturns: boolean
  /** How often a message may come back before it counts as poison. */
  deliveryLimit: number
  /** May change the message that the backlog shows, before it is handed out. */
  beforeDelivery: ((backlog: Backlog) => void) | undefined
  /** What lists say of the queue. */
  type: 'classic' | 'quorum'
}

export const QUEUE_SETTINGS_DEFAULTS: Readonly<QueueSettings> = {
  messageTtlMs: Number.POSITIVE_INFINITY,
  expiresMs: Number.POSITIVE_INFINITY,
  limits: [],
  countsBytes: false,
  refusesExcess: false,
  buriesRefused: false,
  deadLetterExchange: undefined,
  deadLetterRoutingKey: undefined,
  insistsOnDeadLetters: false,
  maxPriority: 0,
  isSingleActiveConsumer: false,
  countsReturns: false,
  deliveryLimit: Number.POSITIVE_INFINITY,
  beforeDelivery: undefined,
  type: 'classic',
}

/** One argument of `queue.declare`. */
export interface QueueArgument {
  readonly name: string
  /**
   * Puts into the settings what a value changes. Throws `MQ_PRECONDITION_FAILED` for a value that is not allowed, or not for
   * such a queue.
   */
  read(value: FieldValue, settings: QueueSettings, queue: QueueDeclaration): void
}

export function invalidArgument(name: string, value: FieldValue, allowed: string): FenbuError {
  const shown = typeof value === 'object' ? 'a value of another type' : `'${String(value)}'`
  return mqError('MQ_PRECONDITION_FAILED', `invalid arg '${name}': ${shown}; allowed: ${allowed}`)
}

export function wholeNumber(name: string, value: FieldValue, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max)
    throw invalidArgument(name, value, `a whole number from ${min} to ${max}`)
  return value
}

/** The name of an exchange, or a routing key: later it stands in messages, which have room for a short string. */
export function shortText(name: string, value: FieldValue): string {
  if (typeof value !== 'string' || new TextEncoder().encode(value).length > SHORT_STRING_BYTES_MAX)
    throw invalidArgument(name, value, `a string of up to ${SHORT_STRING_BYTES_MAX} bytes`)
  return value
}

const SHORT_STRING_BYTES_MAX = 255

/** Longest TTL of a message or a queue: ten years, as in RabbitMQ. */
export const DURATION_MS_MAX = 315_360_000_000
