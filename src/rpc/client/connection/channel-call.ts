import type { FenbuError } from '../../../platform/base/index.ts'
import type { CANCEL_REASON, WrittenCall } from '../../core/index.ts'
import type { MemoryUsage } from '../../transport/memory-usage.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { CallerCallbacks } from '../call/callbacks.ts'

/** The names of a method, sent once per connection in a DEFINE frame. */
export interface DefinedMethod {
  /** Unique among the methods of a client. */
  readonly key: string
  readonly service: string
  readonly group: string
  readonly version: string
  readonly method: string
}

/** The connection that a call was written to. */
export interface CallConnection {
  /** Time at which bytes were last received, in monotonic ms. */
  readonly lastReceivedMs: number
  /** Cancels the call. */
  cancel(callId: number, reason: keyof typeof CANCEL_REASON): void
  /** Ends the caller's upload stream. */
  uploadEnded(callId: number): void
}

/** A connection as seen by its channel. */
export interface ChannelConnection extends CallConnection {
  /** True once the handshake has succeeded. */
  readonly established: boolean
  readonly acceptsCalls: boolean
  readonly inFlight: number
  /** Names the limit on calls in flight for an error message, if the connection has reached it. */
  readonly reachedLimit: string | undefined
  readonly load: MemoryUsage
  open(): void
  /** Returns the calls in flight. */
  calls(): readonly ChannelCall[]
  /** Writes a call and returns its id, or 0 if the connection must be replaced. */
  send(call: ChannelCall, method: DefinedMethod, timeoutMs: number): number
  /** Sends a ping unless one is pending. Returns true if that has been unanswered for `timeoutMs`. */
  probe(nowMs: number, timeoutMs: number): boolean
  retire(): void
  destroy(reason: FenbuError): void
}

/** One attempt as seen by the channel and its connections: the request to send, and the events to report. */
export interface ChannelCall extends WrittenCall {
  /** Attempt number, from 1. */
  readonly attempt: number
  /** True if the caller or the provider declares the method idempotent. */
  readonly idempotent: boolean
  readonly args: Uint8Array
  readonly metadata: Uint8Array
  /** True if an upload stream follows the arguments. */
  readonly uploads: boolean
  /** True if the provider has responded with a stream. */
  readonly streaming: boolean
  /** The names that the provider is asked for. */
  readonly names: DefinedMethod
  /** The function arguments, if any. */
  readonly callbacks: CallerCallbacks | undefined
  /** Call id on its connection. 0 until the request is written. */
  readonly callId: number
  /** True if the response has arrived and is being decompressed. */
  arrived: boolean
  /** True once the attempt has finished. Further events are ignored. */
  readonly finished: boolean
  /** Returns the timeout to send to the provider, in ms. */
  remainingMs(nowMs: number): number
  /** The call is queued, and the connection has reached `limit`, which is its `reachedLimit`. */
  waitsForSlot(limit: string, nowMs: number): void
  sent(connection: CallConnection, callId: number, nowMs: number): void
  /** Follows `sent` in a protocol with a socket for each request: true while that socket connects, and then false. */
  awaitsSocket(isWaiting: boolean): void
  /**
   * Resends the same attempt on another connection, after a retired connection returned it unprocessed. After too many
   * resends the attempt fails with `refusal`.
   */
  resend(nowMs: number, refusal: FenbuError): void
  /** The provider opened a response stream. Throws `RPC_PROTOCOL_VIOLATION` the second time. */
  opened(multiplexer: Multiplexer, callId: number, handlerMicros: number): void
  /** Returns the response stream, if there is one and `callId` matches. */
  streamAt(callId: number): StreamReader | undefined
  streamEnded(): void
  /** The server granted credit for the upload. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(multiplexer: Multiplexer, callId: number, bytes: number): void
  uploadUnread(): void
  answered(value: unknown, handlerMicros: number): void
  /** The method threw, or a value could not be encoded or decoded. */
  answeredError(error: FenbuError, handlerMicros: number | undefined): void
  /** The server rejected the call before the handler ran. */
  refused(error: FenbuError): void
  /** The request never left this process. `unreachable` is true if the instance is at fault. */
  unsent(error: FenbuError, unreachable: boolean): void
  /** The connection was lost after the request was written. */
  lost(error: FenbuError): void
}

/** Returns `service.method`. */
export function methodOf({ names }: ChannelCall): string {
  return `${names.service}.${names.method}`
}
