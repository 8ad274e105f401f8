import type { IncomingMessage } from 'node:http'
import { rpcError } from '../core/index.ts'
import { codecNamed } from '../transport/codecs.ts'
import { requestInvalid } from './request-invalid.ts'

/** Bytes of bodies that have begun to arrive, of all requests of one door together. */
export class BodyBudget {
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Throws `RPC_OVERLOADED`. */
  take(bytes: number): void {
    if (this.#bytes + bytes > this.#bytesMax)
      throw rpcError(
        'RPC_OVERLOADED',
        `bodies of ${this.#bytes + bytes} bytes are arriving; at most ${this.#bytesMax}`,
      )
    this.#bytes += bytes
  }

  release(bytes: number): void {
    this.#bytes -= bytes
  }
}

/**
 * A page of another origin can send forms and plain text without being asked for, but not this type: its browser asks
 * first, and the answer is no unless `cors` says otherwise.
 */
export function checkContentType({ headers }: IncomingMessage): void {
  const type = headers['content-type']?.split(';')[0]?.trim().toLowerCase()
  if (type === 'application/json' || (type === undefined && isEmpty(headers))) return
  throw requestInvalid(415, `a body of type ${type ?? 'unknown'}: send Content-Type: application/json`)
}

function isEmpty(headers: IncomingMessage['headers']): boolean {
  return headers['transfer-encoding'] === undefined && (headers['content-length'] ?? '0') === '0'
}

/** Reads a body within its bounds. Rejects with `RPC_PAYLOAD_TOO_LARGE`, `RPC_OVERLOADED`, or when the peer is gone. */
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
    // Leaving early must not cost the request its answer.
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
      budget.take(chunk.length)
      bytes += chunk.length
      if (bytes > bytesMax) throw tooLarge(bytes, bytesMax)
      chunks.push(chunk)
    }
    return Buffer.concat(chunks, bytes)
  } finally {
    budget.release(bytes)
  }
}

/** An array holds the arguments; anything else is the only one. No body, no argument. */
export function argumentsOf(body: Uint8Array): readonly unknown[] {
  if (body.length === 0) return []
  const value = codecNamed('json').decode(body, 0, body.length)
  return Array.isArray(value) ? value : [value]
}

function tooLarge(bytes: number, bytesMax: number): Error {
  return rpcError('RPC_PAYLOAD_TOO_LARGE', `a body of ${bytes} bytes; this server takes ${bytesMax}`)
}
