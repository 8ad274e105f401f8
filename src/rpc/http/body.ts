import type { IncomingMessage } from 'node:http'
import { unzipSync } from 'node:zlib'
import { fromJson } from '../../platform/bytes/codec/index.ts'
import { rpcError } from '../core/index.ts'
import type { BodyBudget } from './body-budget.ts'
import { senderOf } from './json.ts'
import { requestInvalid } from './request-invalid.ts'

/** The first bytes of gzip and of zlib's deflate. No JSON text starts with either. */
const COMPRESSED_STARTS = [0x1f, 0x78]

/**
 * Requires JSON, against cross-site request forgery. Browsers send forms and plain text cross-origin without a
 * preflight, but not JSON, and the preflight fails unless `cors` allows the origin.
 */
export function checkContentType({ headers }: IncomingMessage): void {
  const type = headers['content-type']?.split(';')[0]?.trim().toLowerCase()
  if (type === 'application/json' || (type === undefined && isEmpty(headers))) return
  throw requestInvalid(415, `a body of type ${type ?? 'unknown'}: send Content-Type: application/json`)
}

function isEmpty(headers: IncomingMessage['headers']): boolean {
  return headers['transfer-encoding'] === undefined && (headers['content-length'] ?? '0') === '0'
}

/**
 * Reads and decompresses a request body. Rejects with `RPC_PAYLOAD_TOO_LARGE`, `RPC_OVERLOADED` or `RPC_BODY_INVALID`, or if
 * the peer disconnects.
 */
export async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  budget: BodyBudget,
): Promise<Uint8Array> {
  const announced = Number(request.headers['content-length'] ?? 0)
  if (announced > bytesMax) throw tooLarge(announced, bytesMax)
  const chunks: Uint8Array[] = []
  let bytes = 0
  try {
    // Leaving the loop early must not destroy the socket, which still has to carry the error response.
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
      budget.take(chunk.length)
      bytes += chunk.length
      if (bytes > bytesMax) throw tooLarge(bytes, bytesMax)
      chunks.push(chunk)
    }
    return decompressed(request, Buffer.concat(chunks, bytes), bytesMax)
  } finally {
    budget.release(bytes)
  }
}

/** The first byte decides, because Feign names both `gzip` and `deflate` and applies at most one of them. */
function decompressed({ headers }: IncomingMessage, body: Uint8Array, bytesMax: number): Uint8Array {
  if (headers['content-encoding'] === undefined || !COMPRESSED_STARTS.includes(body[0]!)) return body
  try {
    return unzipSync(body, { maxOutputLength: bytesMax })
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE')
      throw tooLarge(`over ${bytesMax} decompressed`, bytesMax)
    throw rpcError('RPC_BODY_INVALID', 'the request body is not valid gzip or deflate data', { cause })
  }
}

/** A JSON array is the argument list, any other value is the only argument, and an empty body means none. */
export function argumentsOf({ headers }: IncomingMessage, body: Uint8Array): readonly unknown[] {
  if (body.length === 0) return []
  const value = fromJson(body, 0, body.length, senderOf(headers))
  return Array.isArray(value) ? value : [value]
}

function tooLarge(bytes: number | string, bytesMax: number): Error {
  return rpcError('RPC_PAYLOAD_TOO_LARGE', `the request body has ${bytes} bytes; maxBodyBytes is ${bytesMax}`)
}
