import { assert } from '../../../platform/base/index.ts'
import { rpcError } from '../errors/errors.ts'

/**
 * The receiver's side of a flow-control window. It returns credit once half of the window has been consumed, or on
 * `flush`.
 */
export class ReceiveWindow {
  readonly #windowBytes: number
  /** Credit that the sender has used and not yet regained. */
  #outstanding = 0
  /** The consumed part of `#outstanding`. */
  #released = 0

  constructor(windowBytes: number) {
    this.#windowBytes = windowBytes
  }

  get outstanding(): number {
    return this.#outstanding
  }

  /** Bytes received and not yet consumed. */
  get unread(): number {
    return this.#outstanding - this.#released
  }

  /** Throws `RPC_PROTOCOL_VIOLATION` for a peer that sends beyond its credit. */
  charge(cost: number): void {
    if (this.#outstanding + cost > this.#windowBytes)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `DATA beyond its credit: ${this.#outstanding + cost} bytes of ${this.#windowBytes}`,
      )
    this.#outstanding += cost
  }

  /** Marks bytes as consumed. Returns the credit to grant now. */
  release(cost: number): number {
    this.#released += cost
    assert(this.#released <= this.#outstanding, 'credit is released once')
    return this.#released * 2 < this.#windowBytes ? 0 : this.flush()
  }

  /** Returns the credit of all consumed bytes, to be granted now. */
  flush(): number {
    const due = this.#released
    this.#outstanding -= due
    this.#released = 0
    return due
  }
}
