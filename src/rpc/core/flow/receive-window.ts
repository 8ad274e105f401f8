import { assert } from '../../../base/index.ts'
import { rpcError } from '../errors/errors.ts'

/** The same credit as its receiver counts it, who gives it back by half windows. */
export class ReceiveWindow {
  readonly #windowBytes: number
  /** Received and not given back. */
  #outstanding = 0
  /** Of those, what the consumer is done with. */
  #released = 0

  constructor(windowBytes: number) {
    this.#windowBytes = windowBytes
  }

  get outstanding(): number {
    return this.#outstanding
  }

  /** Received, and the consumer is not done with it. */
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

  /** The consumer is done with so much. Returns what to give back now. */
  release(cost: number): number {
    this.#released += cost
    assert(this.#released <= this.#outstanding, 'credit is given back once')
    if (this.#released * 2 < this.#windowBytes) return 0
    const due = this.#released
    this.#outstanding -= due
    this.#released = 0
    return due
  }
}
