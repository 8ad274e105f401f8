import type { Codec } from '../../../platform/bytes/codec/index.ts'
import {
  agreedFlags,
  asExecuted,
  FRAMES,
  type Frame,
  frameCallId,
  resultFlags,
  resultHandlerMicros,
  resultValueStart,
  rpcError,
} from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { ChannelCall } from './channel-call.ts'

/** The pending calls of a connection. */
export interface AnsweredCalls {
  /**
   * Returns the call that a frame addresses, or undefined if it is settled. Throws `RPC_PROTOCOL_VIOLATION` for an id
   * that was never issued.
   */
  pending(name: string, callId: number): ChannelCall | undefined
  /** Like `pending`, and removes the call because its response has arrived. */
  settle(callId: number): ChannelCall | undefined
  /** A call was settled, so another may be written. */
  settled(): void
  /** The first fragment of the response to a call with callbacks has arrived. */
  answerBegun(callId: number): void
}

/** Handles the results of one connection: single frames on a fast path, fragmented ones by reassembly. */
export class IncomingResults {
  readonly #calls: AnsweredCalls
  readonly #multiplexer: Multiplexer
  readonly #codec: Codec
  /** Handler time of each incomplete result, from its first frame, by call id. */
  readonly #partial = new Map<number, number>()

  constructor(calls: AnsweredCalls, multiplexer: Multiplexer, codec: Codec) {
    this.#calls = calls
    this.#multiplexer = multiplexer
    this.#codec = codec
  }

  /** Handles the bytes of a RESULT frame. */
  frame(bytes: Uint8Array, start: number, end: number): void {
    const valueStart = resultValueStart(bytes, start, end)
    if (resultFlags(bytes, start) !== 0) this.#unfinished(bytes, start, valueStart, end)
    else this.#whole(frameCallId(bytes, start), resultHandlerMicros(bytes, start), bytes, valueStart, end)
  }

  /** Handles a further fragment of a result. */
  more({ callId, flags, fields }: Frame<'MORE'>): void {
    if (this.#calls.pending('MORE', callId) === undefined) return
    const multiplexer = this.#multiplexer
    const fragment = (flags & FRAMES.MORE.flags.fragment) !== 0
    const body = multiplexer.bodies.add(
      callId,
      fields.piece,
      fragment,
      (flags & FRAMES.MORE.flags.compressed) !== 0,
    )
    if (body === undefined) return
    multiplexer.finished()
    const { bytes, compressed } = body
    const handlerMicros = this.#partial.get(callId)!
    if (compressed) this.#compressed(callId, handlerMicros, bytes)
    else this.#whole(callId, handlerMicros, bytes, 0, bytes.length)
  }

  /** Drops the state of a settled call. */
  forget(callId: number): void {
    if (this.#partial.size > 0) this.#partial.delete(callId)
  }

  #whole(callId: number, handlerMicros: number, bytes: Uint8Array, valueStart: number, end: number): void {
    const call = this.#calls.settle(callId)
    if (call === undefined) return
    this.#answered(call, handlerMicros, bytes, valueStart, end)
    this.#calls.settled()
  }

  #answered(
    call: ChannelCall,
    handlerMicros: number,
    bytes: Uint8Array,
    valueStart: number,
    end: number,
  ): void {
    let value: unknown
    try {
      value = this.#codec.decode(bytes, valueStart, end)
    } catch (error) {
      call.answeredError(asExecuted(error), handlerMicros)
      return
    }
    call.answered(value, handlerMicros)
  }

  /** Settles the call on its connection at once, even if decompression finishes later. */
  #compressed(callId: number, handlerMicros: number, body: Uint8Array): void {
    const call = this.#calls.settle(callId)
    if (call === undefined) return
    call.arrived = true
    this.#multiplexer.unpack(
      body,
      () => !call.finished,
      (value) => this.#answered(call, handlerMicros, value, 0, value.length),
      (error) => call.answeredError(asExecuted(error), handlerMicros),
    )
    this.#calls.settled()
  }

  /** Handles a RESULT with flags: a stream, a first fragment or a compressed value. */
  #unfinished(bytes: Uint8Array, start: number, valueStart: number, end: number): void {
    const callId = frameCallId(bytes, start)
    const flags = resultFlags(bytes, start)
    const call = this.#calls.pending('RESULT', callId)
    const multiplexer = this.#multiplexer
    const known = flags === RESULT.stream || flags === RESULT.fragment || flags === RESULT.compressed
    if (!known || (flags & ~agreedFlags('RESULT', multiplexer.features)) !== 0 || this.#partial.has(callId))
      throw rpcError('RPC_PROTOCOL_VIOLATION', `RESULT with flags ${flags} for call ${callId}`)
    if (call === undefined) return
    const handlerMicros = resultHandlerMicros(bytes, start)
    if (flags === RESULT.stream) {
      call.opened(multiplexer, callId, handlerMicros)
      return
    }
    if (flags === RESULT.compressed) {
      this.#compressed(callId, handlerMicros, bytes.subarray(valueStart, end))
      return
    }
    this.#partial.set(callId, handlerMicros)
    if (call.callbacks !== undefined) this.#calls.answerBegun(callId)
    multiplexer.bodies.begin(callId, bytes.subarray(valueStart, end))
  }
}

const RESULT = FRAMES.RESULT.flags
