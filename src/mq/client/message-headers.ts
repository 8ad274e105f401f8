import { shownError } from '../../base/index.ts'
import type { FieldValue, MessageProperties } from '../core/index.ts'

/** Headers that this client gives messages; `docs/guide/mq.md` lists them for those who look at a queue. */
export const HEADER = {
  /** It was sent before and not confirmed: it may be there twice. */
  RESENT: 'fenbu-resent',
  /** Which attempt at handling it comes next; 1 is left out. */
  ATTEMPT: 'fenbu-attempt',
  /** What it was published with first: the copy of another attempt comes straight to its queue. */
  ROUTING_KEY: 'fenbu-routing-key',
  /** Of a dead letter: the queue that it was in. */
  QUEUE: 'fenbu-queue',
  /** Of a dead letter and of a reply that is a failure: what the handler failed with. */
  ERROR: 'fenbu-error',
  /** The message was republished to the tail of its queue to reset the broker's delivery count. */
  REQUEUED: 'fenbu-requeued',
  /** The previous attempt crashed its consumer, so this one runs isolated. */
  CRASHED: 'fenbu-crashed',
  /** Expiry in ms since 1970. AMQP's `expiration` is relative, and the broker removes it when it dead-letters a retry. */
  EXPIRES_AT: 'fenbu-expires-at',
  /** On a dead letter whose properties could not be decoded: their original bytes. */
  PROPERTIES: 'fenbu-properties',
} as const

/** Characters of an error that a message carries: all its headers have to fit into one frame. */
const ERROR_CHARS_MAX = 1_000

export function errorText(error: unknown): string {
  return shownError(error).slice(0, ERROR_CHARS_MAX)
}

/** The same properties with more headers. */
export function withHeaders(
  properties: MessageProperties,
  more: readonly (readonly [string, FieldValue])[],
): MessageProperties {
  return { ...properties, headers: new Map([...(properties.headers ?? []), ...more]) }
}
