import { hash } from 'node:crypto'
import type { StoredHeaders } from '../../writing/event-headers.ts'
import type { KafkaMessage } from './kafka-producer.ts'

/** The header by which consumers deduplicate. Debezium's outbox router uses the same name. */
export const ID_HEADER = 'id'

/** Upper bounds for the lengths and offsets in a record and in each of its headers, in bytes. */
const RECORD_OVERHEAD_BYTES = 32
const HEADER_OVERHEAD_BYTES = 6

/** The message of an event, without its id. */
export function messageOf(
  value: Buffer | null,
  { key, headers = {} }: { readonly key?: string; readonly headers?: StoredHeaders },
): KafkaMessage {
  const texts: Record<string, string> = {}
  for (const name of Object.keys(headers)) if (headers[name] !== null) texts[name] = String(headers[name])
  return key === undefined ? { value, headers: texts } : { key, value, headers: texts }
}

/** The most bytes that a message adds to an uncompressed record batch. */
export function bytesOf({ key = '', value, headers }: KafkaMessage): number {
  let bytes = RECORD_OVERHEAD_BYTES + Buffer.byteLength(key) + (value?.length ?? 0)
  for (const [name, text] of Object.entries(headers))
    bytes += HEADER_OVERHEAD_BYTES + Buffer.byteLength(name) + Buffer.byteLength(text)
  return bytes
}

/** A UUID of version 8 (RFC 9562 §5.8). Inboxes store it, so every release must derive the same one. */
export function uuidOf(messageId: string): string {
  const hex = hash('sha256', messageId)
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20, 32)}`
}
