import type { Backlog } from '../backlog/backlog.ts'

/** Returns true if this number of ready messages, with this total body size, exceeds a length limit. */
type Limit = (messages: number, bodyBytes: number) => boolean

/**
 * The combined effect of a queue's arguments and policies. `Queue` reads only these settings and knows no argument names, so most
 * new arguments need only a row in `QUEUE_ARGUMENTS`.
 */
export interface QueueSettings {
  /** Message TTL, in ms. */
  messageTtlMs: number
  /** Time after which an unused queue is deleted, in ms. */
  expiresMs: number
  /** Time limit for acknowledging a delivery, in ms; 0 for none, and undefined for the broker's. */
  consumerTimeoutMs: number | undefined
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
  consumerTimeoutMs: undefined,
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
