import type { ByteWriter } from '../../../platform/bytes/index.ts'

/** V8 keeps typed arrays up to this size on the JavaScript heap, where allocation is cheapest. */
const OWN_BYTES_MAX = 64
/** Above this size the cost of a separate allocation is negligible. */
const POOLED_BYTES_MAX = 4 * 1024
const POOL_BYTES = 64 * 1024

/**
 * Allocates the copies of encoded arguments that calls keep until they settle. Medium-sized copies are cut from shared
 * blocks, because an off-heap allocation costs more than the rest of a call. A block lives as long as its longest call,
 * so each call in flight retains at most one block.
 */
export class ArgumentCopies {
  #pool = new Uint8Array(0)
  #at = 0

  /** Copies the writer's bytes and resets it. */
  take(writer: ByteWriter): Uint8Array {
    const length = writer.length
    if (length <= OWN_BYTES_MAX || length > POOLED_BYTES_MAX) return writer.copyAndReset()
    if (this.#at + length > this.#pool.length) {
      this.#pool = new Uint8Array(POOL_BYTES)
      this.#at = 0
    }
    const copy = this.#pool.subarray(this.#at, this.#at + length)
    copy.set(writer.view())
    this.#at += length
    writer.reset()
    return copy
  }
}
