import { rpcError } from '../core/index.ts'

const BYTES_MIN = 64 * 1024 * 1024
/** Number of the largest bodies that fit at least. */
const BODIES_MIN = 16

/** Memory budget for the request bodies that one endpoint is receiving. */
export class BodyBudget {
  readonly #bytesMax: number
  #bytes = 0

  constructor(maxBodyBytes: number) {
    this.#bytesMax = Math.max(BYTES_MIN, BODIES_MIN * maxBodyBytes)
  }

  /** Throws `RPC_OVERLOADED`. */
  take(bytes: number): void {
    if (this.#bytes + bytes > this.#bytesMax)
      throw rpcError(
        'RPC_OVERLOADED',
        `request bodies being received total ${this.#bytes + bytes} bytes; the limit is ${this.#bytesMax}, and at least ${BODIES_MIN} times maxBodyBytes`,
      )
    this.#bytes += bytes
  }

  release(bytes: number): void {
    this.#bytes -= bytes
  }
}
