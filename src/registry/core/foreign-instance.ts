import type { Instance } from './instance.ts'
import { INSTANCE_FIELDS, invalidField, NAME_LENGTH_MAX } from './instance-fields.ts'
import { type DecodedRecord, pick } from './instance-record.ts'

/**
 * Validates an instance that was converted from the record of another framework. That framework's clients call it whatever
 * its metadata holds, so fenbu's limits on metadata do not apply, and the fields that only describe it are made valid. It
 * is ignored only if it cannot be addressed or selected.
 */
export function readForeignInstance(found: Instance): DecodedRecord {
  const fields = {
    ...found,
    id: typeof found.id === 'string' ? asName(found.id) : found.id,
    zone: typeof found.zone === 'object' ? '' : asName(String(found.zone)),
    registeredMs: INSTANCE_FIELDS.registeredMs.check(found.registeredMs) ? found.registeredMs : 0,
  }
  const wrong = invalidField({ ...fields, metadata: {} })
  if (wrong !== undefined) return { type: 'ignored', reason: 'invalid-field', detail: wrong }
  return { type: 'instance', instance: pick({ ...fields, metadata: textsOf(found.metadata) }) }
}

/** The same for the result of `encodeInstance`, in which form a `LeaseStore` passes on what it has converted. */
export function decodeForeignInstance(bytes: Uint8Array): DecodedRecord {
  return readForeignInstance(JSON.parse(new TextDecoder().decode(bytes)))
}

/** A long text keeps both its ends, because an id usually differs from others in its host or its port. */
function asName(text: string): string {
  const half = NAME_LENGTH_MAX / 2
  const short = text.length > NAME_LENGTH_MAX ? text.slice(0, half) + text.slice(-half) : text
  return short.replace(/[\p{Cc}\p{Cs}]/gu, ' ').trim()
}

/** Java reads a number or a boolean in JSON as its text, and `null` as no value. */
function textsOf(metadata: Readonly<Record<string, unknown>>): Instance['metadata'] {
  const scalars = Object.entries(metadata).filter(([, value]) => typeof value !== 'object')
  return Object.fromEntries(scalars.map(([key, value]) => [key, String(value).replace(/\p{Cs}/gu, '\ufffd')]))
}
