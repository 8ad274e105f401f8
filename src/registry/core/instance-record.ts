import type { Instance } from './instance.ts'
import { invalidField } from './instance-fields.ts'

/**
 * Version of the instance record: one UTF-8 JSON object with the fields of `Instance` and `format`. Unknown fields are
 * ignored, so that later versions can add some. An incompatible change raises `format`.
 */
export const RECORD_FORMAT: number = 1
/** Size limit of a record; it fits 64 metadata entries of the maximum length. */
const RECORD_BYTES_MAX = 512 * 1024

/** Reason why a record was ignored. The values are stable metric labels. */
export type IgnoredReason = 'too-large' | 'not-json' | 'unknown-format' | 'invalid-field' | 'wrong-place'

export interface IgnoredRecord {
  readonly reason: IgnoredReason
  readonly detail: string
}

export type DecodedRecord =
  | { readonly type: 'instance'; readonly instance: Instance }
  | ({ readonly type: 'ignored' } & IgnoredRecord)

export function encodeInstance(instance: Instance): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ format: RECORD_FORMAT, ...instance }))
}

/** Decodes a znode's data. Any client can write there, so an invalid record is returned as a reason, not thrown. */
export function decodeInstance(bytes: Uint8Array, location: { service: string; id: string }): DecodedRecord {
  if (bytes.length > RECORD_BYTES_MAX) return ignored('too-large', `${bytes.length} bytes`)
  const decoded = readInstance(parse(bytes))
  if (decoded.type === 'ignored') return decoded
  const { service, id } = decoded.instance
  if (service !== location.service || id !== location.id)
    return ignored('wrong-place', `says service ${service}, id ${id}`)
  return decoded
}

/** Decodes the text of a record. The caller checks that it is in the right place. */
export function parseInstance(text: string): DecodedRecord {
  return readInstance(parse(new TextEncoder().encode(text)))
}

/** The same checks on a value that was parsed already, such as one of the cache file. */
export function readInstance(value: unknown): DecodedRecord {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return ignored('not-json', 'not a JSON object')
  const { format, ...fields } = value as { readonly format?: unknown } & Readonly<Record<string, unknown>>
  if (format !== RECORD_FORMAT) return ignored('unknown-format', `format ${String(format).slice(0, 40)}`)
  const wrong = invalidField(fields)
  if (wrong !== undefined) return ignored('invalid-field', wrong)
  return { type: 'instance', instance: pick(fields as unknown as Instance) }
}

/** Exactly the known fields, in one order: two equal instances have equal JSON. */
export function pick(fields: Instance): Instance {
  const { id, service, host, port, version, group, weight, zone, state, registeredMs } = fields
  // fromEntries defines the keys: a forged `__proto__` becomes a plain entry.
  const metadata = Object.fromEntries(Object.entries(fields.metadata))
  return { id, service, host, port, version, group, weight, zone, state, registeredMs, metadata }
}

function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  } catch {
    // The caller reports this as `not-json`.
    return undefined
  }
}

function ignored(reason: IgnoredReason, detail: string): DecodedRecord {
  return { type: 'ignored', reason, detail }
}
