import type { FenbuError } from '../../../platform/base/index.ts'
import { codecNamed } from '../../../platform/host/codecs/index.ts'
import type { Connection, ConnectionHandler } from '../../../platform/host/index.ts'
import {
  type Agreement,
  type AnyFrame,
  agree,
  CancelBudget,
  checkPreface,
  decodeFrame,
  encodeFrame,
  FEATURE_BITS,
  FRAMES,
  type Frame,
  type FrameFrom,
  frameType,
  GOAWAY_REASON,
  type Hello,
  isPreface,
  PREFACE,
  permittedFrame,
  rpcError,
} from '../../core/index.ts'
import { type MemoryUsage, NO_USAGE } from '../../transport/memory-usage.ts'
import { Multiplexer } from '../../transport/multiplexer.ts'
import { Authenticator, certifiedPrincipal } from '../auth/authentication.ts'
import type { ProviderState } from '../provider-state.ts'
import { ConnectionCalls } from './connection-calls.ts'
import { Keepalive } from './keepalive.ts'

/** Well below the time that a client waits for a response to its PING, in ms. */
const HEARTBEAT_MS = 1_000

/** The state of an established connection. */
interface Session {
  readonly multiplexer: Multiplexer
  readonly calls: ConnectionCalls
}

/** The server side of one connection: preface, handshake, frame dispatch and GOAWAY. */
export class ServerConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #state: ProviderState
  readonly #cancels: CancelBudget
  #calls: ConnectionCalls | undefined
  #session: Session | undefined
  /** Set between negotiation and the end of authentication. */
  #authenticating: { readonly agreement: Agreement; readonly authenticator: Authenticator } | undefined
  #keepalive: Keepalive | undefined
  #prefaceSeen = false
  #draining = false

  constructor(connection: Connection, state: ProviderState) {
    this.#connection = connection
    this.#state = state
    this.#cancels = new CancelBudget(state.world.clock.monotonicMs())
  }

  get load(): MemoryUsage {
    return this.#session?.multiplexer.load ?? NO_USAGE
  }

  get isExempt(): boolean {
    return this.#state.isExempt?.(this.#connection) === true
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (!this.#prefaceSeen) this.#preface(bytes, start, end)
    else if (this.#calls !== undefined && frameType(bytes, start) === FRAMES.CALL.type)
      this.#calls.call(bytes, start, end)
    else this.#other(decodeFrame(bytes, start, end))
  }

  batchEnd(): void {
    this.#calls?.startAll()
    this.#session?.multiplexer.batchEnd()
  }

  writable(): void {
    this.#session?.multiplexer.kick()
  }

  refused(error: FenbuError): void {
    if (!this.#prefaceSeen || error.code === 'RPC_PREFACE_INVALID') return
    const reason =
      error.code === 'RPC_VERSION_MISMATCH'
        ? GOAWAY_REASON.versionMismatch
        : error.code === 'RPC_CODEC_MISMATCH'
          ? GOAWAY_REASON.codecMismatch
          : GOAWAY_REASON.violation
    this.#goAway(reason, 0, `${error.code}: ${error.message}`)
  }

  drain(): void {
    if (this.#draining) return
    // The preface and HELLO must come first, even if the client has not sent its own.
    if (!this.#prefaceSeen) this.#sendHello()
    this.#goAway(GOAWAY_REASON.draining, this.#state.drainMs, 'the server is stopping')
    this.#endIfDone()
  }

  closed(): void {
    this.#state.connections.delete(this)
    this.#keepalive?.stop()
    const { remoteAddress } = this.#connection
    this.#calls?.abandon(
      rpcError('RPC_CONNECTION_LOST', `the connection to the caller ${remoteAddress} is gone`),
    )
  }

  #preface(bytes: Uint8Array, start: number, end: number): void {
    // Send our preface even to a peer with another framing version, so that it can report the mismatch.
    if (isPreface(bytes.subarray(start, end))) this.#connection.writer.bytes(PREFACE)
    checkPreface(bytes, start, end)
    this.#prefaceSeen = true
    encodeFrame(this.#connection.writer, 'HELLO', 0, 0, this.#state.hello)
  }

  #sendHello(): void {
    this.#connection.writer.bytes(PREFACE)
    encodeFrame(this.#connection.writer, 'HELLO', 0, 0, this.#state.hello)
  }

  #other(any: AnyFrame): void {
    const session = this.#session
    if (session === undefined && this.#authenticating !== undefined) {
      this.#unadmitted(any, this.#authenticating.agreement, this.#authenticating.authenticator)
      return
    }
    if (session === undefined && any.name !== 'HELLO')
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${any.name} before HELLO`)
    const frame = permittedFrame(any, 'client', session?.multiplexer.features ?? 0)
    if (frame?.name === 'HELLO') this.#hello(frame.fields)
    else if (frame === undefined) unsupported(any, session!.calls)
    else this.#agreed(frame, session!.calls)
  }

  #agreed(frame: Exclude<FrameFrom<'client'>, Frame<'HELLO'>>, calls: ConnectionCalls): void {
    switch (frame.name) {
      case 'DEFINE':
        calls.define(frame)
        return
      case 'CANCEL':
        calls.cancel(frame)
        if (!this.#cancels.take(this.#state.world.clock.monotonicMs()))
          this.#retire('too many calls were cancelled')
        return
      case 'PING':
        encodeFrame(this.#connection.writer, 'PONG', 0, 0, frame.fields)
        return
      case 'PONG':
        return
      case 'AUTH':
        throw rpcError('RPC_PROTOCOL_VIOLATION', 'AUTH without a pending CHALLENGE')
      case 'MORE':
        calls.more(frame)
        return
      case 'DATA':
        calls.data(frame)
        return
      case 'END':
        calls.uploadEnd(frame)
        return
      case 'CREDIT':
        calls.credit(frame)
        return
      case 'REPLY':
        calls.reply(frame)
        return
      default:
        // CALL frames take the fast path in `frame`.
        frame satisfies Frame<'CALL'>
    }
  }

  #hello(peer: Hello): void {
    if (this.#session !== undefined) throw rpcError('RPC_PROTOCOL_VIOLATION', 'HELLO twice')
    const agreement = agree(this.#state.hello, peer, 'server')
    const { authenticate, principalOf } = this.#state
    const certified = certifiedPrincipal(this.#connection.peerCertificate, principalOf)
    if (authenticate === undefined) {
      this.#admit(agreement, certified)
      return
    }
    const authenticator = new Authenticator(
      this.#connection,
      authenticate,
      certified,
      (principal) => this.#admit(agreement, principal),
      (why) => this.#rejectClient(why),
    )
    this.#authenticating = { agreement, authenticator }
    authenticator.open((agreement.features & FEATURE_BITS.authentication) !== 0)
  }

  /** An unauthenticated client may send only AUTH. */
  #unadmitted(any: AnyFrame, { features }: Agreement, authenticator: Authenticator): void {
    const frame = permittedFrame(any, 'client', features)
    if (frame?.name !== 'AUTH')
      throw rpcError('RPC_PROTOCOL_VIOLATION', `${any.name} before the client was admitted`)
    authenticator.answer(frame)
  }

  #rejectClient(why: string): void {
    if (this.#draining) return
    this.#goAway(GOAWAY_REASON.unauthenticated, 0, `RPC_UNAUTHENTICATED: ${why}`)
    this.#connection.end()
  }

  #admit(agreement: Agreement, principal: string | undefined): void {
    if (this.#draining) return
    this.#authenticating = undefined
    const done = (): void => this.#endIfDone()
    const { compression, limits, messages, world, keepalive } = this.#state
    const options = {
      maxFrameBytes: limits.maxFrameBytes,
      compression,
      ...messages,
      heartbeatMs: HEARTBEAT_MS,
      unrefTimers: world.unrefTimers,
    }
    const multiplexer = new Multiplexer(
      this.#connection,
      codecNamed(agreement.codec),
      agreement,
      options,
      done,
    )
    this.#calls = new ConnectionCalls(this.#connection, principal, multiplexer, this.#state, done)
    this.#session = { multiplexer, calls: this.#calls }
    this.#connection.established()
    this.#keepalive = new Keepalive(world, this.#connection, keepalive, () =>
      this.#retire('it has reached maxConnectionAgeMs'),
    )
    if (this.#state.invoker.draining && !this.isExempt) this.drain()
  }

  /** Stops accepting calls on this connection. The client opens a new one. */
  #retire(why: string): void {
    if (this.#draining) return
    this.#goAway(GOAWAY_REASON.retired, 0, `this connection accepts no more calls: ${why}`)
    this.#endIfDone()
  }

  #goAway(reason: number, drainMs: number, message: string): void {
    this.#draining = true
    encodeFrame(this.#connection.writer, 'GOAWAY', 0, 0, {
      lastCallId: this.#calls?.drain() ?? 0,
      reason,
      drainMs,
      message: message.slice(0, 1000),
    })
  }

  #endIfDone(): void {
    if (this.#draining && this.#calls?.idle !== false) this.#connection.end()
  }
}

function unsupported(frame: AnyFrame, calls: ConnectionCalls): void {
  const error = rpcError(
    'RPC_FRAME_UNSUPPORTED',
    `${frame.name} frames belong to a feature that was not negotiated`,
  )
  if (frame.callId === 0) throw error
  calls.refuse(frame.callId, error)
}
