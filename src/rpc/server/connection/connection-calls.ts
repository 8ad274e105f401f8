import { type Clock, FenbuError } from '../../../platform/base/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import {
  type AnyFrame,
  agreedFlags,
  CANCEL_REASON,
  CallView,
  Definitions,
  decodeMetadata,
  encodeFrame,
  encodeResultHead,
  FRAMES,
  type Frame,
  frameCost,
  type RemoteFailure,
  recentCallsOf,
  rpcError,
  ServerCalls,
  STATISTICS_SERVICE,
  STREAM_WINDOW_BYTES,
  TIMEOUT_MS_MAX,
} from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { OwnedStream } from '../../transport/owned-stream.ts'
import { StreamReader } from '../../transport/stream-reader.ts'
import { StreamWriter } from '../../transport/stream-writer.ts'
import { type CallbackCount, CallerFunctions, checkFunctions } from '../call/caller-function.ts'
import { cancellation, streamCut } from '../call/cancellation.ts'
import { failureOf, streamsUnsupported } from '../call/failure.ts'
import type { Invoker } from '../call/invoker.ts'
import type { CallOwner } from '../call/server-call.ts'
import type { ResolvedServerLimits } from '../limits.ts'
import type { ProviderState } from '../provider-state.ts'
import { ConnectionCall } from './connection-call.ts'
import { ResponseWriter } from './response-writer.ts'
import { type AnsweringConnection, StreamAnswer } from './stream-answer.ts'

/** Time limit from the first fragment of a request to its last, in ms. The call counts as in flight meanwhile. */
const ARRIVAL_MS_MAX = 30_000

/** The fraction of `maxArgumentBytesTotal` that one connection may use. */
const CONNECTION_SHARE = 0.5

const NO_METADATA_BYTES = new Uint8Array(0)

/**
 * The calls of one established connection. Turns incoming frames into calls for the invoker, and their results into
 * frames.
 */
export class ConnectionCalls implements CallOwner, AnsweringConnection {
  readonly #connection: Connection
  readonly #principal: string | undefined
  readonly #multiplexer: Multiplexer
  readonly #clock: Clock
  readonly #limits: ResolvedServerLimits
  readonly #invoker: Invoker
  readonly #state: ProviderState
  readonly #responses: ResponseWriter
  readonly #calls: ServerCalls<ConnectionCall>
  readonly #definitions: Definitions
  readonly #view = new CallView()
  readonly #agreedFlags: number
  readonly #callbacks: CallbackCount = { outstanding: 0 }
  /** Argument bytes of the calls in flight. */
  #argumentBytes = 0
  readonly #settled: () => void
  /**
   * Calls admitted in this batch of frames. They start at its end, so that a CANCEL in the same batch prevents the
   * handler from running.
   */
  #starting: ConnectionCall[] = []

  /** `settled` is called after each call has ended and its response is written or dropped. */
  constructor(
    connection: Connection,
    principal: string | undefined,
    multiplexer: Multiplexer,
    state: ProviderState,
    settled: () => void,
  ) {
    this.#connection = connection
    this.#principal = principal
    this.#multiplexer = multiplexer
    this.#clock = state.world.clock
    this.#limits = state.limits
    this.#state = state
    this.#invoker = state.invoker
    this.#responses = new ResponseWriter(connection, multiplexer, state.invoker)
    this.#calls = new ServerCalls(state.limits.maxInFlight)
    this.#definitions = new Definitions(state.services)
    this.#agreedFlags = agreedFlags('CALL', multiplexer.features)
    this.#settled = settled
  }

  /** True if no call is in flight and all responses are written. */
  get idle(): boolean {
    return this.#calls.inFlight === 0 && this.#multiplexer.idle
  }

  /** Stops accepting calls and returns the last call id seen. */
  drain(): number {
    return this.#calls.drain()
  }

  /** Aborts all calls after the connection was lost. */
  abandon(reason: FenbuError): void {
    for (const call of this.#calls.abandon()) this.#abort(call, reason)
    this.#multiplexer.close()
  }

  /** Starts the handlers of the calls in this batch of frames. */
  startAll(): void {
    const starting = this.#starting
    if (starting.length === 0) return
    this.#starting = []
    for (const call of starting) if (!call.ended) this.#invoker.invoke(call)
  }

  /** Handles a CALL frame. The arguments are decoded last, so that refusing a call costs little. */
  call(bytes: Uint8Array, start: number, end: number): void {
    const view = this.#view
    view.move(bytes, start, end)
    const admission = this.#calls.admit(view.callId)
    try {
      // The limits of this connection, and then those of the server.
      if (admission !== 'accepted') throw this.#refusal(admission)
      if (!this.#readsStatistics()) this.#invoker.admit(this.#state.isExempt?.(this.#connection))

      // The method, the caller's authorization and the method's own limits.
      this.#checkFlags(view.flags)
      const call = this.#readHead(bytes)
      this.#invoker.begin(call)
      this.#calls.start(call.callId, call)

      // The arguments continue in MORE frames, are compressed, or can be decoded in place.
      if (view.fragment) this.#multiplexer.bodies.begin(view.callId, bytes.subarray(view.argsStart, end))
      else if (view.compressed) this.#unpack(call, bytes.subarray(view.argsStart, end))
      else this.#take(call, bytes, view.argsStart, end)
    } catch (error) {
      // A protocol violation or a bug concerns the whole connection. Any other error refuses only this call.
      if (!(error instanceof FenbuError) || error.code === 'RPC_PROTOCOL_VIOLATION') throw error
      const names = this.#definitions.namesOf(view.methodId)
      this.#invoker.refused(error.code, names && recentCallsOf(this.#state.services, names))
      this.#responses.refusal(view.callId, error)
    }
  }

  /** Handles a further fragment of a call's arguments. */
  more({ callId, flags, fields }: Frame<'MORE'>): void {
    const call = this.#calls.get(callId)
    if (call === undefined) {
      this.#checkKnown('MORE', callId)
      return
    }

    const isFragment = (flags & FRAMES.MORE.flags.fragment) !== 0
    const isCompressed = (flags & FRAMES.MORE.flags.compressed) !== 0
    const args = this.#multiplexer.bodies.add(callId, fields.piece, isFragment, isCompressed)
    if (args === undefined) return

    this.#multiplexer.finished()
    this.#arrived(call)
    if (args.compressed) this.#unpack(call, args.bytes)
    else this.#take(call, args.bytes, 0, args.bytes.length)
  }

  data(frame: Frame<'DATA'>): void {
    const cost = frameCost(frame.fields.value.length)
    this.#multiplexer.charge(cost)
    const call = this.#callOf(frame, 'upload')
    if (call === undefined) this.#multiplexer.release(cost)
    else call.upload!.data(frame.fields.value, frame.flags, cost)
  }

  uploadEnd(frame: Frame<'END'>): void {
    this.#callOf(frame, 'upload')?.upload?.end()
  }

  credit(frame: Frame<'CREDIT'>): void {
    if (frame.callId === 0) this.#multiplexer.granted(frame.fields.bytes)
    else this.#callOf(frame, 'stream')?.stream?.granted(frame.fields.bytes)
  }

  reply(frame: Frame<'REPLY'>): void {
    const call = this.#calls.get(frame.callId)
    if (call === undefined) this.#checkKnown('REPLY', frame.callId)
    else if (call.functions === undefined)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `REPLY for call ${frame.callId}, which has no function argument`,
      )
    else call.functions.replied(frame)
  }

  define(frame: Frame<'DEFINE'>): void {
    this.#definitions.define(frame.fields)
  }

  cancel({ callId, fields }: Frame<'CANCEL'>): void {
    const call = this.#calls.cancel(callId)
    if (call !== undefined) this.#abort(call, cancellation(call, fields.reason))
    this.#multiplexer.drop(callId)
    // The dropped response may have been the last thing that a draining connection was waiting for.
    this.#settled()
  }

  refuse(callId: number, error: FenbuError): void {
    this.#responses.refusal(callId, error)
  }

  /** Aborts a call whose deadline has passed or whose stream has stalled. */
  expire(call: ConnectionCall): void {
    if (this.#multiplexer.bodies.has(call.callId)) {
      this.#refuseUnfinished(call)
      return
    }

    const stalled = call.stalledUntilMs !== undefined && call.stalledUntilMs <= call.deadline
    const name = `${call.service}.${call.method}`
    const error = stalled
      ? rpcError(
          'RPC_STREAM_STALLED',
          `${name}: the consumer read no message for ${this.#limits.streamStallMs} ms (streamStallMs)`,
        )
      : rpcError('RPC_DEADLINE_EXCEEDED', `${name}: the caller's deadline has passed`)

    // The client's deadline for a stream may differ from the provider's, so a client that has not cancelled gets the error.
    const wanted = this.#calls.cancel(call.callId) !== undefined
    this.#abort(call, error, wanted ? error : undefined)
  }

  cut(call: ConnectionCall): void {
    const wanted = this.#calls.cancel(call.callId) !== undefined
    this.#abort(call, streamCut(call), wanted ? streamCut(call) : undefined)
    this.#connection.flush()
  }

  /** The handler is about to run, so grant the upload its initial credit. */
  starting(call: ConnectionCall): void {
    if (call.upload === undefined) return
    call.args = [...call.args, call.upload]
    this.#opened(call)
    this.#multiplexer.credit(call.callId, STREAM_WINDOW_BYTES)
  }

  /** Frees this connection's part of a call. Returns true if the client still waits for the response. */
  ended(call: ConnectionCall): boolean {
    call.upload?.abort(rpcError('RPC_CANCELLED', 'the call has ended'))
    call.functions?.end()
    this.#argumentBytes -= call.argumentBytes
    const wanted = this.#calls.finish(call.callId)
    if (!wanted) this.#settled()
    return wanted && !this.#connection.closed
  }

  result(call: ConnectionCall, handlerMicros: number, value: unknown): void {
    this.#responses.result(call, handlerMicros, value, this.#calls.inFlight > 0)
    this.#answered()
  }

  failure(call: ConnectionCall, handlerMicros: number, failure: RemoteFailure): void {
    this.#responses.error(call, handlerMicros, failure)
    this.#answered()
  }

  refused(call: ConnectionCall, refusal: FenbuError): void {
    this.#multiplexer.drop(call.callId)
    this.#responses.refusal(call.callId, refusal)
    this.#settled()
  }

  /** Starts the response stream, unless the call was cancelled or the client does not support streams. */
  stream(call: ConnectionCall, source: OwnedStream): void {
    if (this.#calls.get(call.callId) !== call) {
      this.#invoker.end(call)
      return
    }
    if (!this.#multiplexer.streams) {
      const error = streamsUnsupported(call.service, call.method)
      call.failed(error)
      this.#invoker.end(call, (micros) => this.failure(call, micros, failureOf(error)))
      return
    }
    encodeResultHead(this.#connection.writer, call.callId, 'stream', call.elapsedMicros())
    this.#opened(call)
    const answer = new StreamAnswer(call, this)
    call.stream = new StreamWriter(this.#multiplexer, call.callId, source, STREAM_WINDOW_BYTES, answer)
    call.stream.start()
  }

  stalled(call: ConnectionCall, waiting: boolean): void {
    call.stalledUntilMs = waiting ? this.#clock.monotonicMs() + this.#limits.streamStallMs : undefined
    this.#watch(call)
  }

  streamEnded(call: ConnectionCall): void {
    if (this.#calls.get(call.callId) === call) encodeFrame(this.#connection.writer, 'END', call.callId, 0, {})
  }

  streamFailed(call: ConnectionCall, error: unknown): void {
    call.failed(error)
    if (this.#calls.cancel(call.callId) === undefined || this.#connection.closed) return
    this.#responses.error(call, 0, this.#invoker.failureOf(call, error))
  }

  streamFinished(call: ConnectionCall): void {
    this.#invoker.end(call)
    this.#settled()
  }

  /** Flushes at once if no other call is in flight, because there is nothing to batch with. */
  #answered(): void {
    if (this.#calls.inFlight === 0) this.#connection.flush()
    this.#settled()
  }

  #refusal(admission: 'overloaded' | 'draining'): FenbuError {
    return admission === 'draining'
      ? rpcError('RPC_DRAINING', 'this server is about to stop')
      : rpcError(
          'RPC_OVERLOADED',
          `${this.#calls.inFlight} calls in flight on this connection; maxInFlight is ${this.#limits.maxInFlight}`,
        )
  }

  /**
   * True if the current CALL frame asks for the statistics, which an operator needs most when the server is full. Such a call
   * ends with its batch of frames, unless its arguments have yet to arrive or to be decompressed.
   */
  #readsStatistics(): boolean {
    const view = this.#view
    return (
      this.#definitions.namesOf(view.methodId)?.service === STATISTICS_SERVICE &&
      !view.fragment &&
      !view.compressed
    )
  }

  #checkFlags(flags: number): void {
    const { fragment, compressed } = FRAMES.CALL.flags
    const both = fragment | compressed
    if ((flags & both) === both)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        'CALL has both the fragment and the compressed flag; only its MORE frames may be flagged compressed',
      )
    if ((flags & ~this.#agreedFlags) !== 0)
      throw rpcError('RPC_FRAME_UNSUPPORTED', 'CALL has a flag of a feature that was not negotiated')
  }

  /** Creates the call from the fields that precede the arguments in the current CALL frame. */
  #readHead(bytes: Uint8Array): ConnectionCall {
    const view = this.#view
    const provided = this.#definitions.resolve(view.methodId)
    checkFunctions(provided, view.callbacks)

    const hasMetadata = view.argsStart !== view.metadataStart
    const metadataBytes = hasMetadata ? bytes.subarray(view.metadataStart, view.argsStart) : NO_METADATA_BYTES

    // Arguments in fragments must be complete within a shorter limit, which `#arrived` lifts. Clients round the timeout up,
    // so only a faulty one sends 0.
    const allowedMs = view.fragment ? Math.min(view.timeoutMs, ARRIVAL_MS_MAX) : view.timeoutMs
    const call = new ConnectionCall(
      this.#clock,
      view.callId,
      provided,
      view.idempotent,
      view.attempt,
      decodeMetadata(metadataBytes),
      this.#connection.statistics.lastReceivedMs,
      Math.max(1, allowedMs),
      this.#connection.plainAddress,
      this.#principal,
      this,
    )

    if (view.callbacks)
      call.functions = new CallerFunctions(call, {
        connection: this.#connection,
        callId: view.callId,
        codec: this.#multiplexer.codec,
        count: this.#callbacks,
      })
    call.timeoutMs = view.timeoutMs
    if (view.upload)
      call.upload = new StreamReader(this.#multiplexer, view.callId, { stopped: () => this.#unread(call) })
    return call
  }

  /** Decompresses the complete arguments. Other calls do not wait for it. */
  #unpack(call: ConnectionCall, body: Uint8Array): void {
    this.#multiplexer.unpack(
      body,
      () => !call.ended,
      (args, later) => {
        this.#take(call, args, 0, args.length, true)
        if (later) this.startAll()
      },
      (error) => this.#refuse(call, error),
      (inflatedBytes) => this.#hold(call, inflatedBytes),
    )
  }

  /** Charges the arguments to the memory limits until the call ends. Throws `RPC_OVERLOADED`. */
  #hold(call: ConnectionCall, bytes: number): void {
    const maxBytes = Math.floor(this.#limits.maxArgumentBytesTotal * CONNECTION_SHARE)
    if (this.#argumentBytes + bytes > maxBytes)
      throw rpcError(
        'RPC_OVERLOADED',
        `calls in flight on this connection hold arguments of ${this.#argumentBytes} bytes, this one has ${bytes} more; ${maxBytes} may be held, half of maxArgumentBytesTotal`,
      )
    this.#invoker.hold(call, bytes)
    this.#argumentBytes += bytes
  }

  /** Decodes the complete arguments and queues the call to start. `held` is true if they are already charged. */
  #take(call: ConnectionCall, bytes: Uint8Array, start: number, end: number, held = false): void {
    try {
      if (!held) this.#hold(call, end - start)
      const args = this.#multiplexer.codec.decode(bytes, start, end)
      if (!Array.isArray(args)) throw rpcError('RPC_BODY_INVALID', 'the arguments of a call must be an array')
      call.args = call.functions === undefined ? args : call.functions.insert(args)
    } catch (error) {
      if (!(error instanceof FenbuError)) throw error
      this.#refuse(call, error)
      return
    }
    this.#starting.push(call)
  }

  /** Rejects a call whose arguments cannot be decoded or held. */
  #refuse(call: ConnectionCall, error: FenbuError): void {
    call.code = error.code
    this.#invoker.end(call, () => this.refused(call, error))
  }

  /** The last fragment has arrived, so the caller's full timeout replaces the arrival limit. */
  #arrived(call: ConnectionCall): void {
    call.deadline = call.arrivedMs + Math.min(call.timeoutMs, TIMEOUT_MS_MAX)
    // A call that waits for admission keeps its admission timer.
    if (!call.waits) this.#invoker.due(call, call.deadline)
  }

  /** Rejects a call whose fragments arrive too slowly, so that it does not hold capacity. */
  #refuseUnfinished(call: ConnectionCall): void {
    const error = rpcError(
      'RPC_DEADLINE_EXCEEDED',
      `${call.service}.${call.method}: the arguments did not arrive within the call's timeout or ${ARRIVAL_MS_MAX} ms`,
      { outcome: 'not-executed' },
    )
    const wanted = this.#calls.cancel(call.callId) !== undefined
    this.#abort(call, error)
    if (wanted) this.#responses.refusal(call.callId, error)
    this.#settled()
  }

  /** Returns the call that a stream frame addresses, or undefined if it has finished. */
  #callOf({ name, callId }: AnyFrame, stream: 'upload' | 'stream'): ConnectionCall | undefined {
    const call = this.#calls.get(callId)
    if (call === undefined) this.#checkKnown(name, callId)
    else if (call[stream] === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${name} for call ${callId}, which has no such stream`)
    return call
  }

  #checkKnown(name: string, callId: number): void {
    if (!this.#calls.known(callId))
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${name} for call ${callId}, which was never made`)
  }

  /** Asks the client to stop an upload that the handler no longer reads. */
  #unread(call: ConnectionCall): void {
    if (call.ended || this.#calls.get(call.callId) !== call) return
    encodeFrame(this.#connection.writer, 'CANCEL', call.callId, 0, { reason: CANCEL_REASON.unread })
  }

  /** Switches to the stream's deadline. */
  #opened(call: ConnectionCall): void {
    call.opened(this.#clock.monotonicMs())
    this.#watch(call)
  }

  #watch(call: ConnectionCall): void {
    this.#invoker.due(call, Math.min(call.deadline, call.stalledUntilMs ?? Number.POSITIVE_INFINITY))
  }

  /** The reader of a response stream receives `forReader`, if it is given. */
  #abort(call: ConnectionCall, reason: FenbuError, forReader?: FenbuError): void {
    call.abort(reason)
    call.upload?.abort(reason)
    if (call.stream !== undefined) {
      call.stream.stop()
      if (forReader) this.#responses.error(call, 0, failureOf(forReader))
      this.#invoker.release(call)
    }
    if (call.running) return

    // No handler is running to end the call: its arguments are incomplete, or it is not yet admitted.
    this.#multiplexer.drop(call.callId)
    this.#invoker.end(call)
  }
}
