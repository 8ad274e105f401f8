// The headers of an outbox event.

import { resolveHeaders } from '../../mq/shared.ts'
import { invalidOption } from '../../platform/base/index.ts'

/** Headers are stored as JSON, so only the values that JSON keeps are allowed. */
export type StoredHeaders = Readonly<Record<string, string | number | boolean | null>>

/**
 * Largest JSON form of an event's headers, and of its trace context, in bytes. All properties of a message must fit into one
 * AMQP frame, which has 128 KiB by default.
 */
export const HEADERS_BYTES_MAX: number = 16 * 1024

/** The broker takes these for lists of further routing keys, and refuses a message in which they are anything else. */
const ROUTE_HEADERS: readonly string[] = ['CC', 'BCC']

/** Validates the option `headers` of `publish`. Undefined if no header is left to store. Throws `OPTION_INVALID`. */
export function storedHeadersOf(where: string, given: unknown): StoredHeaders | undefined {
  const headers = resolveHeaders(where, given)
  if (headers.size === 0) return undefined

  for (const [name, value] of headers) {
    if (ROUTE_HEADERS.includes(name))
      throw invalidOption(where, `headers.${name}`, value, 'none; publish one event to each topic')
    const isKept =
      typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)
    if (!isKept)
      throw invalidOption(
        where,
        `headers.${name}`,
        value,
        'a string, a finite number, a boolean or null, because the outbox stores it as JSON',
      )
  }

  const stored = Object.fromEntries(headers) as StoredHeaders
  const bytes = Buffer.byteLength(JSON.stringify(stored))
  if (bytes > HEADERS_BYTES_MAX)
    throw invalidOption(where, 'the size of headers', bytes, `up to ${HEADERS_BYTES_MAX} bytes as JSON`)
  return stored
}
