import { randomBytes } from 'node:crypto'
import { FenbuError } from '../../../platform/base/index.ts'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import { codecNamed } from '../../../platform/host/codecs/index.ts'
import type { Connection, ConnectionHandler, MemoryBudget } from '../../../platform/host/index.ts'
import {
  type Agreement,
  type AnyFrame,
  CANCEL_REASON,
  ClientCalls,
  checkPreface,
  decodeError,
  decodeFrame,
  encodeCall,
  encodeFrame,
  FEATURE_BITS,
  FRAGMENT_BYTES,
  FRAMES,
  type Frame,
  frameCost,
  frameType,
  GOAWAY_REASON,
  type Hello,
  type LostCalls,
  permittedFrame,
  rpcError,
} from '../../core/index.ts'
import type { ResolvedCompressionOptions } from '../../transport/compression-options.ts'
import { type MemoryUsage, NO_USAGE } from '../../transport/memory-usage.ts'
import { Multiplexer, type MultiplexerOptions } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import { ConnectionCallbacks } from '../call/callbacks.ts'
import type { ChannelCall, ChannelConnection, DefinedMethod } from './channel-call.ts'
import { ClientHandshake, type HandshakeOwner } from './client-handshake.ts'
import type { ClientCredentials } from './credentials.ts'
import { type AnsweredCalls, IncomingResults } from './incoming-results.ts'

/** The events that a connection reports to its channel. */
export interface ConnectionOwner {
  /** The handshake is complete, and calls may be written. */
  onReady(connection: ChannelConnection): void
  /** Bytes arrived, so the peer is alive. */
  onAlive(): void
  /** The server is draining. The `refused` calls did not run. */
  onGoAway(connection: ChannelConnection, refused: readonly ChannelCall[]): void
  /** The server retired this connection but keeps running. The `returned` calls did not run. */
  onRetired(connection: ChannelConnection, returned: readonly ChannelCall[]): void
  /** The connection has capacity for another call. */
  onCapacity(connection: ChannelConnection): void
  onClosed(connection: ChannelConnection, reason: FenbuError, lost: LostCalls<ChannelCall>): void
}

/** Settings and memory budget, shared by all connections of a client. */
export interface MessageOptions extends Pick<MultiplexerOptions, 'heartbeatMs' | 'unrefTimers'> {
  readonly compression: ResolvedCompressionOptions | undefined
  readonly messages: MemoryBudget
}

/** The client side of one connection: defines methods, writes calls and dispatches incoming frames. */
export class ClientConnection implements ChannelConnection, ConnectionHandler, HandshakeOwner, AnsweredCalls {
  readonly #connection: Connection
  readonly #owner: ConnectionOwner
  readonly #hello: Hello
  readonly #codec: Codec
  readonly #handshake: ClientHandshake
  readonly #messageOptions: MessageOptions
  readonly #definitions = new Map<string, number>()
  #calls: ClientCalls<ChannelCall> = new ClientCalls(0)
  #agreement: Agreement | undefined
  #multiplexer: Multiplexer | undefined
  #results: IncomingResults | undefined
  #callbacks: ConnectionCallbacks
  #prefaceSeen = false
  #goingAway = false
  #pingedMs: number | undefined
  /** The message of the server's GOAWAY frame. */
  #goAwayMessage = ''

  constructor(
    connection: Connection,
    owner: ConnectionOwner,
    hello: Hello,
    codec: Codec,
    credentials: ClientCredentials | undefined,
    messageOptions: MessageOptions,
  ) {
    this.#connection = connection
    this.#owner = owner
    this.#hello = hello
    this.#codec = codec
    this.#callbacks = new ConnectionCallbacks(connection, codec)
    this.#handshake = new ClientHandshake(connection, hello, credentials, this)
    this.#messageOptions = messageOptions
  }

  /** Starts the handshake. */
  open(): void {
    this.#connection.start(this)
    this.#handshake.begin()
  }

  /** True once the handshake is complete. */
  get established(): boolean {
    return this.#agreement !== undefined
  }

  /** True if another call may be written now. */
  get acceptsCalls(): boolean {
    return !this.#goingAway && !this.#calls.full && !this.#connection.choked
  }

  /** Number of calls written and not yet settled. */
  get inFlight(): number {
    return this.#calls.size
  }

  get reachedLimit(): string | undefined {
    if (!this.#calls.full) return undefined
    return `the provider's maxInFlight of ${this.#calls.size} calls and open streams`
  }

  calls(): readonly ChannelCall[] {
    return this.#calls.all()
  }

  get load(): MemoryUsage {
    return this.#multiplexer?.load ?? NO_USAGE
  }

  get lastReceivedMs(): number {
    return this.#connection.statistics.lastReceivedMs
  }

  /**
   * Writes a call and returns its id, or 0 if the connection has run out of method ids or call ids. Throws
   * `RPC_PAYLOAD_TOO_LARGE`.
   */
  send(call: ChannelCall, method: DefinedMethod, timeoutMs: number): number {
    const multiplexer = this.#multiplexer!
    const bytesMax = this.#agreement!.peerMaxFrameBytes
    const { args } = call
    const bytes = args.length + call.metadata.length + CALL_OVERHEAD_BYTES
    if (bytes > bytesMax)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `the request has ${bytes} bytes, but its provider accepts at most ${bytesMax} (maxFrameBytes)`,
      )

    // The first call of a method on this connection defines a number for it, which replaces its names in every CALL frame.
    const methodId = this.#definitions.get(method.key) ?? this.#define(method)
    if (methodId === -1 || this.#calls.closing) return 0
    this.#checkFeatures(call, multiplexer)

    const writer = this.#connection.writerFor(this.#calls.size > 0)
    const callId = this.#calls.open(call, this.#connection.writtenBytes)
    let flags = 0
    if (call.idempotent) flags |= CALL.idempotent
    if (call.uploads) flags |= CALL.upload
    if (call.callbacks !== undefined) flags |= CALL.callbacks

    // Large arguments follow in MORE frames, so that they do not block other calls.
    if (args.length > FRAGMENT_BYTES && multiplexer.streams) {
      flags |= CALL.fragment
      encodeCall(writer, callId, flags, methodId, timeoutMs, call.attempt, call.metadata, NOTHING)
      this.#sendFragmented(call, callId, args)
      return callId
    }

    const compressed = multiplexer.packNow(args)
    if (compressed !== undefined) flags |= CALL.compressed
    encodeCall(writer, callId, flags, methodId, timeoutMs, call.attempt, call.metadata, compressed ?? args)
    return callId
  }

  cancel(callId: number, reason: keyof typeof CANCEL_REASON): void {
    if (this.#calls.settle(callId) === undefined || this.#connection.closed) return
    this.#forget(callId)
    encodeFrame(this.#connection.writer, 'CANCEL', callId, 0, { reason: CANCEL_REASON[reason] })
    this.settled()
  }

  /** Sends a PING unless one is pending. Returns true if a pending PING is at least `timeoutMs` old. */
  probe(nowMs: number, timeoutMs: number): boolean {
    if (this.#pingedMs !== undefined && this.lastReceivedMs >= this.#pingedMs) this.#pingedMs = undefined
    if (this.#pingedMs !== undefined) return nowMs - this.#pingedMs >= timeoutMs
    if (this.#agreement === undefined) return false
    this.#pingedMs = nowMs
    encodeFrame(this.#connection.writer, 'PING', 0, 0, { token: randomBytes(8) })
    return false
  }

  /** Stops accepting calls, and closes when those in flight have finished. */
  retire(): void {
    this.#goingAway = true
    if (this.#calls.size === 0) this.#connection.end()
  }

  destroy(reason: FenbuError): void {
    this.#connection.destroy(reason)
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (!this.#prefaceSeen) {
      checkPreface(bytes, start, end)
      this.#prefaceSeen = true
    } else if (this.#results !== undefined && frameType(bytes, start) === FRAMES.RESULT.type)
      this.#results.frame(bytes, start, end)
    else this.#other(decodeFrame(bytes, start, end))
  }

  batchEnd(): void {
    this.#owner.onAlive()
    this.#multiplexer?.batchEnd()
  }

  writable(): void {
    this.#multiplexer?.kick()
    this.#owner.onCapacity(this)
  }

  uploadEnded(callId: number): void {
    if (this.#calls.get(callId) !== undefined) encodeFrame(this.#connection.writer, 'END', callId, 0, {})
  }

  closed(reason: FenbuError): void {
    // A half-closed socket would keep sending buffered requests. Destroy it, because unsent calls are retried
    // elsewhere.
    this.#connection.destroy()
    this.#multiplexer?.close()
    const lost = this.#calls.lost(this.#connection.statistics.bytesSent)
    this.#owner.onClosed(
      this,
      this.#goAwayMessage === '' ? reason : withGoAwayMessage(reason, this.#goAwayMessage),
      lost,
    )
  }

  drain(): void {
    this.retire()
  }

  agreed(agreement: Agreement): void {
    this.#agreement = agreement
    this.#calls = new ClientCalls(agreement.peerMaxInFlight)
    const { maxFrameBytes } = this.#hello
    const { messages, ...settings } = this.#messageOptions
    const messageOptions = { ...settings, maxFrameBytes, incoming: messages, outgoing: undefined }
    const codec = codecNamed(agreement.codec)
    this.#callbacks = new ConnectionCallbacks(this.#connection, codec)
    this.#multiplexer = new Multiplexer(this.#connection, codec, agreement, messageOptions, () => {})
    this.#results = new IncomingResults(this, this.#multiplexer, this.#codec)
    this.#connection.established()
    this.#owner.onReady(this)
  }

  pending(name: string, callId: number): ChannelCall | undefined {
    const call = this.#calls.get(callId)
    if (call === undefined && !this.#calls.issued(callId))
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${name} for call ${callId}, which was never made`)
    return call
  }

  settle(callId: number): ChannelCall | undefined {
    const call = this.#calls.settle(callId)
    if (call === undefined && !this.#calls.issued(callId))
      throw rpcError('RPC_PROTOCOL_VIOLATION', `a response to call ${callId}, which was never made`)
    if (call !== undefined) this.#forget(callId)
    return call
  }

  settled(): void {
    if (this.#goingAway && this.#calls.size === 0) this.#connection.end()
    else this.#owner.onCapacity(this)
  }

  answerBegun(callId: number): void {
    this.#callbacks.answered(callId)
  }

  /** Throws if the call needs a feature that was not negotiated with this provider. */
  #checkFeatures(call: ChannelCall, multiplexer: Multiplexer): void {
    if (call.uploads && !multiplexer.streams) {
      const text = `${this.#connection.remoteAddress} does not support streams`
      throw rpcError('RPC_STREAMS_UNSUPPORTED', text, { outcome: 'not-executed' })
    }
    if (call.callbacks !== undefined && (multiplexer.features & FEATURE_BITS.callbacks) === 0) {
      const text = `${this.#connection.remoteAddress} does not support callbacks`
      throw rpcError('RPC_CALLBACKS_UNSUPPORTED', text)
    }
  }

  /** Sends a DEFINE frame and returns the method's new id, or -1 if the provider accepts no further definition. */
  #define(method: DefinedMethod): number {
    const methodId = this.#definitions.size
    if (methodId >= this.#agreement!.peerMaxDefinitions) return -1
    this.#definitions.set(method.key, methodId)
    encodeFrame(this.#connection.writer, 'DEFINE', 0, 0, {
      methodId,
      service: method.service,
      group: method.group,
      version: method.version,
      method: method.method,
    })
    return methodId
  }

  #data(multiplexer: Multiplexer, { callId, flags, fields }: Frame<'DATA'>): void {
    const cost = frameCost(fields.value.length)
    multiplexer.charge(cost)
    const call = this.pending('DATA', callId)
    if (call === undefined) multiplexer.release(cost)
    else this.#streamOf(call, callId).data(fields.value, flags, cost)
  }

  #end(callId: number): void {
    const call = this.pending('END', callId)
    if (call === undefined) return
    this.#streamOf(call, callId).end()
    this.settle(callId)
    call.streamEnded()
    this.settled()
  }

  #credit(multiplexer: Multiplexer, callId: number, bytes: number): void {
    if (callId === 0) multiplexer.granted(bytes)
    else this.pending('CREDIT', callId)?.granted(multiplexer, callId, bytes)
  }

  #streamOf(call: ChannelCall, callId: number): StreamReader {
    const stream = call.streamAt(callId)
    if (stream === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `a stream frame for call ${callId}, which has no stream`)
    return stream
  }

  #sendFragmented(call: ChannelCall, callId: number, args: Uint8Array): void {
    // The call cannot run before its last fragment is written.
    call.writtenAt = Number.MAX_SAFE_INTEGER
    const sent = (): void => {
      call.writtenAt = this.#connection.writtenBytes - 1
    }
    this.#multiplexer!.sendBody(callId, args, sent)
  }

  /** Drops the buffered fragments and callbacks of a settled call. */
  #forget(callId: number): void {
    this.#multiplexer?.drop(callId)
    this.#callbacks.forget(callId)
    this.#results?.forget(callId)
  }

  #other(any: AnyFrame): void {
    if (!this.#handshake.permits(any.name))
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${any.name} before the handshake was complete`)
    const { agreement } = this.#handshake
    const frame = permittedFrame(any, 'server', agreement?.features ?? 0)
    if (frame === undefined)
      throw rpcError(
        'RPC_FRAME_UNSUPPORTED',
        `the server sent ${any.name}, which belongs to a feature that was not negotiated`,
      )
    switch (frame.name) {
      case 'HELLO':
      case 'CHALLENGE':
      case 'ADMIT':
        this.#handshake.frame(frame)
        return
      case 'ERROR':
        this.#error(frame)
        return
      case 'PING':
        encodeFrame(this.#connection.writer, 'PONG', 0, 0, frame.fields)
        return
      case 'PONG':
        return
      case 'GOAWAY':
        this.#goAwayMessage = frame.fields.message
        if (frame.fields.reason === GOAWAY_REASON.unauthenticated)
          this.destroy(rpcError('RPC_UNAUTHENTICATED', 'the server rejected the credentials of this client'))
        else this.#goAway(frame.fields.lastCallId, frame.fields.reason === GOAWAY_REASON.retired)
        return
      case 'MORE':
        this.#results!.more(frame)
        return
      case 'DATA':
        this.#data(this.#multiplexer!, frame)
        return
      case 'END':
        this.#end(frame.callId)
        return
      case 'CREDIT':
        this.#credit(this.#multiplexer!, frame.callId, frame.fields.bytes)
        return
      case 'CALLBACK':
        this.#callbacks.called(frame, this.pending('CALLBACK', frame.callId))
        return
      case 'CANCEL':
        this.pending('CANCEL', frame.callId)?.uploadUnread()
        return
      default:
        // RESULT frames take the fast path in `frame`.
        frame satisfies Frame<'RESULT'>
    }
  }

  #error(frame: Frame<'ERROR'>): void {
    // Decode first: a malformed frame closes the connection, and the call must still be pending then.
    const error = decodeError(frame.fields, this.#codec)
    const call = this.settle(frame.callId)
    if (call === undefined) return
    if ((frame.flags & FRAMES.ERROR.flags.elsewhere) !== 0) call.refused(error)
    else call.answeredError(error, frame.fields.handlerMicros)
    this.settled()
  }

  #goAway(lastCallId: number, retired: boolean): void {
    this.#goingAway = true
    const refused = this.#calls.goAway(lastCallId)
    for (const call of refused) this.#forget(call.callId)
    if (retired) this.#owner.onRetired(this, refused)
    else this.#owner.onGoAway(this, refused)
    if (this.#calls.size === 0) this.#connection.end()
  }
}

function withGoAwayMessage(reason: FenbuError, goAwayMessage: string): FenbuError {
  return new FenbuError(
    reason.code,
    reason.outcome,
    `${reason.message} (GOAWAY from the server: ${goAwayMessage})`,
    {
      cause: reason,
    },
  )
}

const CALL = FRAMES.CALL.flags
const NOTHING = new Uint8Array(0)

/** Header and fixed fields of a CALL. */
const CALL_OVERHEAD_BYTES = 19
