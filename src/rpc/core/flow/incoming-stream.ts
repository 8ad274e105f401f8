import { rpcError } from '../errors/errors.ts'
import { Assembly } from './assembly.ts'
import { FRAME_COST_BYTES, STREAM_WINDOW_BYTES, streamCost } from './flow.ts'
import { ReceiveWindow } from './receive-window.ts'

/** A complete stream message, not yet decoded. */
export interface ReceivedMessage {
  readonly bytes: Uint8Array
  readonly compressed: boolean
  /** The connection credit that it holds. */
  readonly cost: number
}

/** Returns the connection credit that a DATA frame needs. */
export function frameCost(bytes: number): number {
  return bytes + FRAME_COST_BYTES
}

/** The receiving side of one stream: enforces its flow-control window and reassembles fragmented messages. */
export class IncomingStream {
  readonly #window = new ReceiveWindow(STREAM_WINDOW_BYTES)
  readonly #maxMessageBytes: number
  #assembly: Assembly | undefined
  /** True if the incomplete message is compressed. */
  #compressed = false
  /** Connection credit held by the incomplete message. */
  #cost = 0
  #ended = false

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes
  }

  /** True after END or `close`. */
  get ended(): boolean {
    return this.#ended
  }

  /**
   * Handles a DATA frame. Returns the message that it completes, which may be a view of the frame. Throws
   * `RPC_PROTOCOL_VIOLATION`.
   */
  receive(piece: Uint8Array, fragment: boolean, compressed = false): ReceivedMessage | undefined {
    if (this.#ended) throw rpcError('RPC_PROTOCOL_VIOLATION', 'DATA after END')
    if (this.#cost === 0) this.#compressed = compressed
    else if (this.#compressed !== compressed)
      throw rpcError('RPC_PROTOCOL_VIOLATION', 'a message mixes compressed and uncompressed fragments')
    const cost = this.#cost + frameCost(piece.length)
    this.#window.charge(streamCost(cost) - streamCost(this.#cost))
    this.#cost = cost
    if (fragment || this.#assembly !== undefined) {
      this.#assembly ??= new Assembly(this.#maxMessageBytes)
      this.#assembly.add(piece)
      if (fragment) return undefined
    }
    const bytes = this.#assembly?.take() ?? piece
    this.#assembly = undefined
    this.#cost = 0
    return { bytes, compressed, cost }
  }

  /** Marks a message as consumed. Returns the stream credit to grant now. */
  taken({ cost }: ReceivedMessage): number {
    return this.#window.release(streamCost(cost))
  }

  /** Returns the stream credit that `taken` has held back. */
  flush(): number {
    return this.#window.flush()
  }

  /** Throws `RPC_PROTOCOL_VIOLATION` if it ended already, or inside a message. */
  end(): void {
    if (this.#ended || this.#cost > 0)
      throw rpcError('RPC_PROTOCOL_VIOLATION', this.#ended ? 'END twice' : 'END inside a message')
    this.#ended = true
  }

  /** Discards the incomplete message and returns the connection credit that it held. */
  close(): number {
    const cost = this.#cost
    this.#assembly = undefined
    this.#cost = 0
    this.#ended = true
    return cost
  }
}
