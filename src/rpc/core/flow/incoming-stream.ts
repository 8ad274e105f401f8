import { rpcError } from '../errors/errors.ts'
import { Assembly } from './assembly.ts'
import { FRAME_COST_BYTES, STREAM_WINDOW_BYTES, streamCost } from './flow.ts'
import { ReceiveWindow } from './receive-window.ts'

/** A whole message of a stream, not yet decoded. */
export interface ReceivedMessage {
  readonly bytes: Uint8Array
  readonly compressed: boolean
  /** What it cost the connection. */
  readonly cost: number
}

/** What a DATA frame costs its connection. */
export function frameCost(bytes: number): number {
  return bytes + FRAME_COST_BYTES
}

/** The receiving side of one stream: what its sender may still send, and the message that is not whole yet. */
export class IncomingStream {
  readonly #window = new ReceiveWindow(STREAM_WINDOW_BYTES)
  readonly #maxMessageBytes: number
  #assembly: Assembly | undefined
  /** The message that is arriving is compressed. */
  #compressed = false
  /** Cost of the message that is arriving, to the connection. */
  #cost = 0
  #ended = false

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes
  }

  /** The sender has sent its last. */
  get ended(): boolean {
    return this.#ended
  }

  /**
   * One DATA frame; returns the message that it completes, which may share the memory of the frame. Throws
   * `RPC_PROTOCOL_VIOLATION`.
   */
  receive(piece: Uint8Array, fragment: boolean, compressed = false): ReceivedMessage | undefined {
    if (this.#ended) throw rpcError('RPC_PROTOCOL_VIOLATION', 'DATA after END')
    if (this.#cost === 0) this.#compressed = compressed
    else if (this.#compressed !== compressed)
      throw rpcError('RPC_PROTOCOL_VIOLATION', 'a message of which only some is compressed')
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

  /** The consumer is done with a message. Returns the credit to give back to the stream now. */
  taken({ cost }: ReceivedMessage): number {
    return this.#window.release(streamCost(cost))
  }

  /** Throws `RPC_PROTOCOL_VIOLATION` if it ended already, or inside a message. */
  end(): void {
    if (this.#ended || this.#cost > 0)
      throw rpcError('RPC_PROTOCOL_VIOLATION', this.#ended ? 'END twice' : 'END inside a message')
    this.#ended = true
  }

  /** Forgets the message that is not whole; returns what it cost the connection. */
  close(): number {
    const cost = this.#cost
    this.#assembly = undefined
    this.#cost = 0
    this.#ended = true
    return cost
  }
}
