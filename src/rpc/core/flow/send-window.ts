import { assert } from '../../../platform/base/index.ts'
import { rpcError } from '../errors/errors.ts'

/** The sender's side of a flow-control window. Its credit stays between 0 and the window size. */
export class SendWindow {
  readonly #windowBytes: number
  #available: number

  constructor(windowBytes: number, available: number = windowBytes) {
    this.#windowBytes = windowBytes
    this.#available = available
  }

  get available(): number {
    return this.#available
  }

  spend(cost: number): void {
    assert(cost <= this.#available, `spending ${cost} of ${this.#available} bytes of credit`)
    this.#available -= cost
  }

  /** Throws `RPC_PROTOCOL_VIOLATION` for credit that was never spent. */
  grant(bytes: number): void {
    if (this.#available + bytes > this.#windowBytes)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `CREDIT of ${bytes} bytes on top of ${this.#available}; the window is ${this.#windowBytes}`,
      )
    this.#available += bytes
  }
}
