import type { FenbuError } from '../../../base/index.ts'
import type { CANCEL_REASON, WrittenCall } from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { CallerCallbacks } from '../call/callbacks.ts'

/** A method as DEFINE names it, once for each connection. */
export interface DefinedMethod {
  /** Unique among the methods of a client. */
  readonly key: string
  readonly service: string
  readonly group: string
  readonly version: string
  readonly method: string
}

/** A connection, as a call that was written to it sees it. */
export interface CallConnection {
  /** Monotonic ms of the last sign of life. */
  readonly lastReceivedMs: number
  /** The answer is no longer wanted. */
  cancel(callId: number, reason: keyof typeof CANCEL_REASON): void
  /** The stream that the caller sends has ended. */
  uploadEnded(callId: number): void
}

/** One attempt of a call, as the channel and its connections see it: what crosses, and what became of it. */
export interface ChannelCall extends WrittenCall {
  /** 1 for the first. */
  readonly attempt: number
  /** The caller or the provider says that running it twice does no harm. */
  readonly idempotent: boolean
  readonly args: Uint8Array
  readonly metadata: Uint8Array
  /** A stream follows the arguments. */
  readonly uploads: boolean
  /** Functions of the caller. */
  readonly callbacks: CallerCallbacks | undefined
  /** On its connection; 0 while it was not written. */
  readonly callId: number
  /** Its answer is here, and being inflated. */
  arrived: boolean
  /** Nobody wants to hear of it any more. */
  readonly finished: boolean
  /** Time that the provider gets, ms. */
  remainingMs(nowMs: number): number
  sent(connection: CallConnection, callId: number, nowMs: number): void
  /**
   * Its connection gave it back unread, and the instance goes on: it is the same attempt on another connection. A
   * server that does this to one all the time refuses it.
   */
  resend(nowMs: number, refusal: FenbuError): void
  /** The provider answers with a stream. Throws `RPC_PROTOCOL_VIOLATION` if it has done so before. */
  opened(multiplexer: Multiplexer, callId: number, handlerMicros: number): void
  /** Its stream, if this is its number and there is one. */
  streamAt(callId: number): StreamReader | undefined
  streamEnded(): void
  /** Credit for what the caller sends. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(multiplexer: Multiplexer, callId: number, bytes: number): void
  uploadUnread(): void
  answered(value: unknown, handlerMicros: number): void
  /** The method's own error, or a value that cannot cross. */
  answeredError(error: FenbuError, handlerMicros: number | undefined): void
  /** Refused before the handler. */
  refused(error: FenbuError): void
  /** It never left this process; `unreachable` if the instance is to blame. */
  unsent(error: FenbuError, unreachable: boolean): void
  /** Its connection broke after it was written. */
  lost(error: FenbuError): void
}
