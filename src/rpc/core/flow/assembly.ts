import { ByteWriter } from '../../../bytes/index.ts'
import { rpcError } from '../errors/errors.ts'

/** A message that comes in fragments. Its memory grows with what has arrived, whatever the size of the fragments. */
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
        `a message in fragments of ${length} bytes so far; this side takes ${this.#maxBytes}`,
      )
    this.#writer.bytes(piece)
  }

  /** The whole message. */
  take(): Uint8Array {
    return this.#writer.take(0)
  }
}
