import { deflateRaw, deflateRawSync, inflateRaw, inflateRawSync, type ZlibOptions } from 'node:zlib'
import { FenbuError } from '../../base/index.ts'
import { type CompressedBody, compressionInvalid, encodeCompressed, FRAGMENT_BYTES } from '../core/index.ts'
import type { ResolvedCompressionOptions } from './compression-options.ts'
import { schedulePoolJob } from './thread-pool.ts'

/** Up to here a body is compressed on the spot, which takes less than a millisecond; above in the thread pool. */
const PACK_NOW_BYTES_MAX: number = FRAGMENT_BYTES
/** The same for inflating, which is several times faster. */
const UNPACK_NOW_BYTES_MAX: number = 256 * 1024
/**
 * What the bodies of one connection that wait for the thread pool to inflate them may come to, inflated. Above it they
 * are inflated on the spot: that blocks for a moment, but a peer cannot make anything pile up.
 */
const UNPACKING_BYTES_MAX: number = 16 * 1024 * 1024

/** Of zlib. */
const CHUNK_BYTES_MIN = 64

/** Takes a body that is as it shall cross. */
export type OnPacked = (bytes: Uint8Array, compressed: boolean) => void

/** Takes what was in a body; `later`: not in the turn in which it was asked for. */
export type OnUnpacked = (inflated: Uint8Array, later: boolean) => void
export type OnFailure = (error: FenbuError, later: boolean) => void

/** The bodies of one connection whose two sides asked for compression. */
export class Compression {
  readonly #options: ResolvedCompressionOptions
  #unpackingBytes = 0

  constructor(options: ResolvedCompressionOptions) {
    this.#options = options
  }

  /** Worth the attempt. */
  takes(bytes: number): boolean {
    return bytes >= this.#options.thresholdBytes
  }

  /** The body as it crosses, of at most one fragment; undefined if it is not smaller for it. */
  packNow(body: Uint8Array): Uint8Array | undefined {
    return this.takes(body.length) ? this.#packed(body, deflateRawSync(body, this.#zlib)) : undefined
  }

  /** Hands on the body as it crosses: at once if it is short, else when the thread pool has had it and it is `wanted`. */
  pack(body: Uint8Array, wanted: () => boolean, take: OnPacked): void {
    const deliver = (packed: Uint8Array | undefined): void => take(packed ?? body, packed !== undefined)
    if (body.length <= PACK_NOW_BYTES_MAX || !this.takes(body.length)) {
      deliver(this.packNow(body))
      return
    }
    const begin = (done: () => void): boolean => {
      if (!wanted()) return false
      deflateRaw(body, this.#zlib, (error, deflated) => {
        done()
        // What cannot be compressed crosses as it is.
        if (wanted()) deliver(error === null ? this.#packed(body, deflated) : undefined)
      })
      return true
    }
    schedulePoolJob(this, { begin })
  }

  /**
   * Hands on what is in a body that may lie in a receive buffer: at once if that is short, else when the thread pool
   * has had it and it is `wanted`. `fail` hears of what does not inflate to what it says: `RPC_COMPRESSION_INVALID`.
   */
  unpack(body: CompressedBody, wanted: () => boolean, take: OnUnpacked, fail: OnFailure): void {
    const { inflatedBytes } = body
    if (inflatedBytes <= UNPACK_NOW_BYTES_MAX || this.#unpackingBytes + inflatedBytes > UNPACKING_BYTES_MAX) {
      const inflated = inflatedNow(body)
      if (inflated instanceof FenbuError) fail(inflated, false)
      else take(inflated, false)
      return
    }
    // The receive buffer is used again meanwhile.
    const bytes = new Uint8Array(body.bytes)
    this.#unpackingBytes += inflatedBytes
    const begin = (done: () => void): boolean => {
      if (!wanted()) {
        this.#unpackingBytes -= inflatedBytes
        return false
      }
      inflateRaw(bytes, inflation(inflatedBytes), (error, result) => {
        this.#unpackingBytes -= inflatedBytes
        done()
        if (!wanted()) return
        const inflated = error === null ? whole(body, result as unknown as Inflated) : invalid(body, error)
        if (inflated instanceof FenbuError) fail(inflated, true)
        else take(inflated, true)
      })
      return true
    }
    schedulePoolJob(this, { begin })
  }

  get #zlib(): ZlibOptions {
    return { level: this.#options.level }
  }

  #packed(body: Uint8Array, bytes: Uint8Array): Uint8Array | undefined {
    return encodeCompressed({ algorithm: 'deflate', inflatedBytes: body.length, bytes })
  }
}

/** What `info: true` makes zlib return. */
interface Inflated {
  readonly buffer: Uint8Array
  /** `bytesWritten`: how much of the input it used. */
  readonly engine: { readonly bytesWritten: number }
}

/** One output buffer of the length that the body says, and no byte more: inflating stops there. */
function inflation(inflatedBytes: number): ZlibOptions {
  return {
    maxOutputLength: inflatedBytes,
    chunkSize: Math.max(CHUNK_BYTES_MIN, inflatedBytes + 1),
    info: true,
  }
}

function inflatedNow(body: CompressedBody): Uint8Array | FenbuError {
  try {
    const result: unknown = inflateRawSync(body.bytes, inflation(body.inflatedBytes))
    return whole(body, result as Inflated)
  } catch (error) {
    return invalid(body, error)
  }
}

/** Neither shorter than it says, nor with bytes behind its end. */
function whole(body: CompressedBody, { buffer, engine }: Inflated): Uint8Array | FenbuError {
  const { inflatedBytes, bytes } = body
  if (buffer.length === inflatedBytes && engine.bytesWritten === bytes.length) return buffer
  return compressionInvalid(
    `${engine.bytesWritten} of ${bytes.length} bytes inflate to ${buffer.length}, not to ${inflatedBytes} as they say`,
  )
}

function invalid({ bytes, inflatedBytes }: CompressedBody, cause: unknown): FenbuError {
  const why = cause instanceof Error ? cause.message : String(cause)
  return compressionInvalid(`${bytes.length} bytes do not inflate to ${inflatedBytes}, as they say: ${why}`)
}
