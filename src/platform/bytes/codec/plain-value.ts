import { builtInTypeOf, type FenbuError, isFenbuError, opaqueTypeOf } from '../../base/index.ts'
import { codecError } from './errors.ts'

/** Types that the codec carries. One that reaches `plainRecord` was made in another realm, such as a `vm` context. */
const CARRIED_TYPES: readonly string[] = ['Date', 'Map', 'Set']

/** Returns the value to encode for an object: the result of `toJSON()` if it has one, otherwise the object itself. */
export function plainRecord(value: object): unknown {
  const type = builtInTypeOf(value)
  if (CARRIED_TYPES.includes(type)) throw unencodable(`a ${type} of another realm has no form on the wire`)
  const toJson = (value as { toJSON?: unknown }).toJSON
  if (typeof toJson === 'function') return toJson.call(value)
  refuseOpaque(value)
  return value
}

/** Throws for an object whose enumerable properties are not its content. */
export function refuseOpaque(value: object): void {
  const type = opaqueTypeOf(value)
  if (type !== undefined)
    throw unencodable(
      `${type} objects have no form on the wire: their content is not in enumerable fields or toJSON()`,
    )
}

export function unencodable(why: string): FenbuError {
  return codecError(
    'RPC_VALUE_UNENCODABLE',
    `${why}; pass plain data: objects, arrays, strings, numbers, bigint, Date, Map, Set, Uint8Array, Buffer`,
  )
}

/** Adds the name of the value to an `RPC_VALUE_UNENCODABLE` error. Returns other errors unchanged. */
export function unencodableIn(what: string, error: unknown): unknown {
  if (!isFenbuError(error, 'RPC_VALUE_UNENCODABLE')) return error
  return codecError(error.code, `${what} cannot be sent: ${error.message}`, { cause: error.cause })
}

/** The error for a function that reaches a codec. Top-level function arguments are removed before encoding. */
export function functionInside(): FenbuError {
  return codecError(
    'RPC_VALUE_UNENCODABLE',
    'a function can be sent only as a top-level argument, not inside another value or as a result; pass it as a separate argument',
  )
}
