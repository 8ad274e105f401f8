// An event between its check and its publish, and its row in `fenbu_event`.
import { createHash } from 'node:crypto'
import type { StoredHeaders } from '../writing/event-headers.ts'

/** What a relay selects a row by. For a row without a destination, `oldDestinationsOf` has the values. */
export const DESTINATION_SQL = 'coalesce(destination, topic)'

/** A trace context as the application's propagator writes it, such as `{ traceparent }`. */
export type TraceHeaders = Readonly<Record<string, string>>

/** The options of `publish` after their check. */
export interface StoredOptions {
  readonly key?: string
  /** Earliest time of delivery, in ms since 1970. */
  readonly atMs?: number
  readonly headers?: StoredHeaders
}

/** An event that a relay has leased. */
export interface LeasedEvent extends StoredOptions {
  readonly messageId: string
  /** The name of its topic. */
  readonly topic: string
  /** The event as JSON. */
  readonly text: string
  readonly trace?: TraceHeaders
  readonly keyHash: string | null
  /** See `EventSql.address`. Empty where there is none. */
  readonly address: string
  /** Recorded failures. */
  readonly attempts: number
  /** False if it has been leased before, so that it may have been published. */
  readonly isOriginal: boolean
}

/** The columns that are read from a row. Numbers come as text, which passes no type parser of the application. */
export interface EventRow {
  readonly message_id: string
  /** The value of `DESTINATION_SQL`. */
  readonly destination: string
  readonly event: string
  readonly event_key: string | null
  readonly key_hash: string | null
  readonly deliver_at_ms: string | null
  /** As JSON, like `trace`. */
  readonly headers: string | null
  readonly trace: string | null
  readonly leases: string
  readonly attempts: string
  readonly address?: string
}

export function optionsOf({
  event_key: key,
  deliver_at_ms: atMs,
  headers,
}: Pick<EventRow, 'event_key' | 'deliver_at_ms' | 'headers'>): StoredOptions {
  return {
    ...(key !== null && { key }),
    ...(atMs !== null && { atMs: Number(atMs) }),
    ...(headers !== null && { headers: JSON.parse(headers) }),
  }
}

export function leasedEventOf(row: EventRow, topic: string): LeasedEvent {
  return {
    messageId: row.message_id,
    topic,
    text: row.event,
    keyHash: row.key_hash,
    address: row.address ?? '',
    attempts: Number(row.attempts),
    isOriginal: row.leases === '1',
    ...optionsOf(row),
    ...(row.trace !== null && { trace: JSON.parse(row.trace) }),
  }
}

/** The hash covers no route, so the events of a key keep their order when their topic gets another one. */
export function keyHashOf(topic: string, key: string): string {
  return createHash('sha256')
    .update(JSON.stringify([topic, key]))
    .digest('hex')
}
