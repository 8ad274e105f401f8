import { ByteWriter } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/** Reassembles a fragmented message. Memory grows with the bytes received, whatever the size of the fragments. */
export class Assembly {
  readonly #writer = new ByteWriter(0)
  readonly #maxBytes: number

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  get length(): number {
    return this.#writer.length
  }

  /** Copies a fragment. Throws `RPC_PROTOCOL_VIOLATION` for a message that is too long. */
  add(piece: Uint8Array): void {
    const length = this.#writer.length + piece.length
    if (length > this.#maxBytes)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `a fragmented message has reached ${length} bytes; the limit is ${this.#maxBytes}`,
      )
    this.#writer.bytes(piece)
  }

  /** Returns the complete message. */
  take(): Uint8Array {
    return this.#writer.take(0)
  }
}
