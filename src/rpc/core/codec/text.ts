import { readText as readUtf8 } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/** Decodes `length` bytes of UTF-8 at `at`. Throws `RPC_BODY_INVALID` if they are malformed. */
export function readText(bytes: Uint8Array, at: number, length: number): string {
  try {
    return readUtf8(bytes, at, at + length)
  } catch (cause) {
    throw rpcError('RPC_BODY_INVALID', 'text that is not UTF-8', { cause })
  }
}
