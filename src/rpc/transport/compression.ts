import { deflateRaw, deflateRawSync, inflateRaw, inflateRawSync, type ZlibOptions } from 'node:zlib'
import { errorMessage, FenbuError } from '../../platform/base/index.ts'
import { type CompressedBody, compressionInvalid, encodeCompressed, FRAGMENT_BYTES } from '../core/index.ts'
import type { ResolvedCompressionOptions } from './compression-options.ts'
import { schedulePoolJob } from './thread-pool.ts'

/** Compressing a smaller body costs more time than it saves on the network. */
const THRESHOLD_BYTES = 1024
/** Bodies up to this size are compressed synchronously, in under a millisecond. Larger ones use the thread pool. */
const PACK_NOW_BYTES_MAX: number = FRAGMENT_BYTES
/** The same limit for decompression, which is several times faster. */
const UNPACK_NOW_BYTES_MAX: number = 256 * 1024
/**
 * Limit on the decompressed size of the bodies that one connection has queued for the thread pool. Above it, bodies are
 * decompressed synchronously: that blocks briefly, but a peer cannot grow the queue.
 */
const UNPACKING_BYTES_MAX: number = 16 * 1024 * 1024

/** The minimum `chunkSize` of zlib. */
const CHUNK_BYTES_MIN = 64

/** Receives a body in its wire form. */
export type OnPacked = (bytes: Uint8Array, compressed: boolean) => void

/** Receives a decompressed body. `later` is true if the call is asynchronous. */
export type OnUnpacked = (inflated: Uint8Array, later: boolean) => void
export type OnFailure = (error: FenbuError, later: boolean) => void

/** Compresses and decompresses the bodies of one connection that negotiated compression. */
export class Compression {
  readonly #options: ResolvedCompressionOptions
  #unpackingBytes = 0

  constructor(options: ResolvedCompressionOptions) {
    this.#options = options
  }

  /** True if a body of this size reaches the threshold. */
  takes(bytes: number): boolean {
    return bytes >= THRESHOLD_BYTES
  }

  /** Compresses a body of at most one fragment synchronously. Returns undefined if it is better sent uncompressed. */
  packNow(body: Uint8Array): Uint8Array | undefined {
    return this.takes(body.length) ? this.#packed(body, deflateRawSync(body, this.#zlib)) : undefined
  }

  /**
   * Passes the wire form of a body to `take`: synchronously if it is small, otherwise from the thread pool if it is
   * still `wanted`.
   */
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
        // If compression fails, send the body uncompressed.
        if (wanted()) deliver(error === null ? this.#packed(body, deflated) : undefined)
      })
      return true
    }
    schedulePoolJob(this, { begin })
  }

  /**
   * Decompresses a body, which may be a view of a receive buffer: synchronously if it is small, otherwise in the thread
   * pool if it is still `wanted`. `fail` receives `RPC_COMPRESSION_INVALID` if the result does not have the declared
   * length.
   */
  unpack(body: CompressedBody, wanted: () => boolean, take: OnUnpacked, fail: OnFailure): void {
    const { inflatedBytes } = body
    if (inflatedBytes <= UNPACK_NOW_BYTES_MAX || this.#unpackingBytes + inflatedBytes > UNPACKING_BYTES_MAX) {
      const inflated = inflatedNow(body)
      if (inflated instanceof FenbuError) fail(inflated, false)
      else take(inflated, false)
      return
    }
    // Copy, because the receive buffer is reused.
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

/** The result of zlib with `info: true`. */
interface Inflated {
  readonly buffer: Uint8Array
  /** `bytesWritten` is the number of input bytes consumed. */
  readonly engine: { readonly bytesWritten: number }
}

/** Options that allocate one output buffer and stop at the declared length. */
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

/** Rejects output that is shorter than declared, and trailing input. */
function whole(body: CompressedBody, { buffer, engine }: Inflated): Uint8Array | FenbuError {
  const { inflatedBytes, bytes } = body
  if (buffer.length === inflatedBytes && engine.bytesWritten === bytes.length) return buffer
  return compressionInvalid(
    `${engine.bytesWritten} of ${bytes.length} bytes inflate to ${buffer.length}, not to the declared ${inflatedBytes}`,
  )
}

function invalid({ bytes, inflatedBytes }: CompressedBody, cause: unknown): FenbuError {
  const why = errorMessage(cause)
  return compressionInvalid(`${bytes.length} bytes do not inflate to the declared ${inflatedBytes}: ${why}`)
}
