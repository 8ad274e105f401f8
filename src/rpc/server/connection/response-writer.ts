import type { FenbuError } from '../../../platform/base/index.ts'
import { type Codec, unencodableIn } from '../../../platform/bytes/codec/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import {
  encodeError,
  encodeResult,
  encodeResultHead,
  FRAGMENT_BYTES,
  type RemoteFailure,
  resultValueStart,
  rpcError,
  withoutDetails,
} from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import { failureOf } from '../call/failure.ts'
import type { Invoker } from '../call/invoker.ts'
import type { ConnectionCall } from './connection-call.ts'

/** Rejections after which another instance may accept the call. */
const ELSEWHERE: readonly string[] = [
  'RPC_OVERLOADED',
  'RPC_DRAINING',
  'RPC_NO_SUCH_SERVICE',
  'RPC_NO_SUCH_METHOD',
  'GOVERNANCE_LIMITED',
  'GOVERNANCE_BULKHEAD_FULL',
  'GOVERNANCE_OVERLOADED',
]

/** Limit on the large results queued for one client. Further ones fail with `RPC_OVERLOADED`. */
const WAITING_RESULTS_BYTES_MAX: number = 64 * 1024 * 1024

/**
 * Writes the RESULT and ERROR frames of one connection. If a result cannot be sent, the caller receives an error
 * instead.
 */
export class ResponseWriter {
  readonly #connection: Connection
  readonly #multiplexer: Multiplexer
  readonly #codec: Codec
  readonly #bytesMax: number
  readonly #invoker: Invoker

  constructor(connection: Connection, multiplexer: Multiplexer, invoker: Invoker) {
    this.#connection = connection
    this.#multiplexer = multiplexer
    this.#codec = multiplexer.codec
    this.#bytesMax = Math.min(multiplexer.peerMaxMessageBytes, multiplexer.maxMessageBytes)
    this.#invoker = invoker
  }

  /** Writes a handler's result. `busy` is true if other calls of the connection are in flight. */
  result(call: ConnectionCall, micros: number, value: unknown, busy: boolean): void {
    const writer = this.#connection.writerFor(busy)
    const start = writer.length

    try {
      // The size of a result is known only once it is encoded. So it is written as a plain frame, and replaced if necessary.
      encodeResult(writer, call.callId, micros, value, this.#codec)
      const bytes = writer.length - start
      this.#checkLength(bytes)
      if (bytes > FRAGMENT_BYTES && this.#multiplexer.streams) this.#fragment(call.callId, micros, start)
      else if (this.#multiplexer.compresses(bytes)) this.#compress(call.callId, micros, start)
    } catch (error) {
      writer.truncate(start)
      call.failed(error)

      // The handler has run, and the caller must know that although it gets no result.
      const unencodable = unencodableIn(`the result of ${call.service}.${call.method}`, error)
      this.error(call, micros, { ...this.#invoker.failureOf(call, unencodable), outcome: 'executed' })
    }
  }

  error(call: ConnectionCall, micros: number, failure: RemoteFailure): void {
    this.#write(call.callId, failure, false, micros)
  }

  /** Rejects a call whose handler did not run. */
  refusal(callId: number, error: FenbuError): void {
    const failure = { ...failureOf(error), outcome: 'not-executed' as const }
    this.#write(callId, failure, ELSEWHERE.includes(error.code), 0)
  }

  /** Replaces the large RESULT written at `start` by fragments, so that it does not block other calls. */
  #fragment(callId: number, micros: number, start: number): void {
    const writer = this.#connection.writer
    const frame = writer.view(start)
    const bytes = frame.slice(resultValueStart(frame, 0, frame.length))
    const waiting = this.#multiplexer.queuedBytes
    if (waiting + bytes.length > WAITING_RESULTS_BYTES_MAX)
      throw rpcError(
        'RPC_OVERLOADED',
        `${waiting} bytes are waiting for this client to read them; the limit is ${WAITING_RESULTS_BYTES_MAX}`,
        { outcome: 'executed' },
      )
    writer.truncate(start)
    encodeResultHead(writer, callId, 'fragment', micros)
    this.#multiplexer.sendBody(callId, bytes, () => {})
  }

  /** Replaces the small RESULT written at `start` by its compressed form, if that is smaller. */
  #compress(callId: number, micros: number, start: number): void {
    const writer = this.#connection.writer
    const frame = writer.view(start)
    const packed = this.#multiplexer.packNow(frame.subarray(resultValueStart(frame, 0, frame.length)))
    if (packed === undefined) return
    writer.truncate(start)
    encodeResultHead(writer, callId, 'compressed', micros, packed)
  }

  #write(callId: number, failure: RemoteFailure, elsewhere: boolean, micros: number): void {
    const writer = this.#connection.writer
    const start = writer.length
    try {
      encodeError(writer, callId, failure, elsewhere, micros, this.#codec)
      this.#checkLength(writer.length - start)
    } catch (error) {
      // The details cannot be sent, so send the error without them.
      writer.truncate(start)
      encodeError(writer, callId, withoutDetails(failure, error), elsewhere, micros, this.#codec)
    }
  }

  #checkLength(bytes: number): void {
    if (bytes <= this.#bytesMax) return
    throw rpcError(
      'RPC_PAYLOAD_TOO_LARGE',
      `the response has ${bytes} bytes; the limit is ${this.#bytesMax} (maxFrameBytes)`,
      { outcome: 'executed' },
    )
  }
}
