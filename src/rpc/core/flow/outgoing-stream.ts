import { assert } from '../../../platform/base/index.ts'
import { messageCost, STREAM_WINDOW_BYTES, streamCost } from './flow.ts'
import { SendWindow } from './send-window.ts'

/** The sending side of one stream: its credit, and at most one message that waits for more. */
export class OutgoingStream {
  readonly #window: SendWindow
  #held: Uint8Array | undefined

  /** `available` is the initial credit. */
  constructor(available: number) {
    this.#window = new SendWindow(STREAM_WINDOW_BYTES, available)
  }

  /** Bytes of the message that waits for credit. */
  get heldBytes(): number {
    return this.#held?.length ?? 0
  }

  get available(): number {
    return this.#window.available
  }

  /**
   * Returns true if the message may be sent now. Otherwise it is held, and no other may be offered until `grant`
   * returns it.
   */
  offer(message: Uint8Array): boolean {
    assert(this.#held === undefined, 'one message of a stream waits at a time')
    if (this.#spend(message)) return true
    this.#held = message
    return false
  }

  /** Handles CREDIT. Returns the held message if it may now be sent. Throws `RPC_PROTOCOL_VIOLATION`. */
  grant(bytes: number): Uint8Array | undefined {
    this.#window.grant(bytes)
    const held = this.#held
    if (held === undefined || !this.#spend(held)) return undefined
    this.#held = undefined
    return held
  }

  /** Discards the held message. */
  close(): void {
    this.#held = undefined
  }

  #spend(message: Uint8Array): boolean {
    const cost = streamCost(messageCost(message.length))
    if (cost > this.#window.available) return false
    this.#window.spend(cost)
    return true
  }
}
