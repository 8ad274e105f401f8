import { ByteWriter } from '../../bytes/index.ts'
import { type RemoteFailure, withoutDetails } from '../core/index.ts'
import { codecNamed } from '../transport/codecs.ts'

const json = codecNamed('json')

/** Encodes a value as JSON. Throws `RPC_VALUE_UNENCODABLE` if JSON cannot represent it. */
export function jsonBytes(value: unknown): Buffer {
  const writer = new ByteWriter(256)
  json.encode(writer, value)
  return Buffer.from(writer.copyAndReset())
}

/** Encodes `{ code, message, outcome, details? }`. Details that JSON cannot represent are omitted. */
export function jsonFailure({ code, message, outcome, details }: RemoteFailure): string {
  const body = { code, message, outcome }
  if (details === undefined) return JSON.stringify(body)
  try {
    return jsonBytes({ ...body, details }).toString()
  } catch (error) {
    return jsonFailure(withoutDetails({ ...body, details }, error))
  }
}
