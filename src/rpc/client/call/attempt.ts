import { type FenbuError, isFenbuError } from '../../../base/index.ts'
import type { AttemptOutcome } from '../../../governance/index.ts'
import type { BreakerTicket, CallOutcome } from '../../../governance/internal.ts'
import { rpcError } from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { CallConnection, ChannelCall } from '../connection/channel-call.ts'
import type { Instance, InstanceMethod } from '../discovery/instance.ts'
import type { AttemptRecord } from '../monitoring/call-trace-recorder.ts'
import type { CallerCallbacks } from './callbacks.ts'
import { nameOf, type Request } from './request.ts'

/** The call that an attempt is made for, as its attempts see it. */
export interface AttemptedCall {
  readonly request: Request
  /** The messages of the stream that the call was answered with. */
  readonly messages: StreamReader | undefined
  opened(attempt: Attempt, multiplexer: Multiplexer, callId: number, handlerMicros: number): void
  streamEnded(attempt: Attempt): void
  granted(attempt: Attempt, multiplexer: Multiplexer, callId: number, bytes: number): void
  uploadUnread(): void
  answered(attempt: Attempt, value: unknown, handlerMicros: number): void
  /** The method's own error, or a value that cannot cross: never asked for again. */
  answeredError(attempt: Attempt, error: FenbuError, handlerMicros: number | undefined): void
  /** Refused before the handler, so that another instance may take it. */
  refused(attempt: Attempt, error: FenbuError): void
  failed(attempt: Attempt, error: FenbuError, surelyNotRun: boolean, outcome: AttemptOutcome): void
}

/** Connections that may give one attempt back: a server that retires all of them must not keep a client busy. */
const RESENDS_MAX = 3

export type WithdrawReason = 'aborted' | 'deadline' | 'silent' | 'producerFailed'

/**
 * One attempt of a call at one instance: where it was written, and whether the instance shows life. What happens to it
 * comes in from the connection as one of the methods below, and is told to the call until the attempt is over.
 */
export class Attempt implements ChannelCall {
  readonly attempt: number
  readonly instance: Instance
  readonly idempotent: boolean
  writtenAt = 0
  /** When the instance is looked after; monotonic ms. */
  checkAtMs: number
  /** When its stream was opened. */
  openedMs: number | undefined
  /** The provider answered with a stream. */
  streaming = false
  /** Its answer is here, and being inflated. */
  arrived = false
  finished = false
  readonly record: AttemptRecord | undefined
  readonly #call: AttemptedCall
  readonly #method: InstanceMethod
  readonly #ticket: BreakerTicket
  readonly #timeoutMs: number
  /** Where it was written; undefined while it was not. */
  #connection: CallConnection | undefined
  #callId = 0
  /** When it could be sent; connecting is not the instance's latency. */
  #startMs: number
  #sending = false
  #resends = 0
  /** The instance has shown no life since; monotonic ms. */
  #idleSinceMs: number
  #probed = false

  constructor(
    call: AttemptedCall,
    attempt: number,
    instance: Instance,
    method: InstanceMethod,
    idempotent: boolean,
    ticket: BreakerTicket,
    nowMs: number,
    timeoutMs: number,
    record: AttemptRecord | undefined,
  ) {
    this.#call = call
    this.attempt = attempt
    this.instance = instance
    this.#method = method
    this.idempotent = idempotent
    this.#ticket = ticket
    this.#startMs = nowMs
    this.#idleSinceMs = nowMs
    this.#timeoutMs = timeoutMs
    this.checkAtMs = nowMs + timeoutMs / 2
    this.record = record
  }

  get args(): Uint8Array {
    return this.#call.request.args
  }

  get metadata(): Uint8Array {
    return this.#call.request.metadata
  }

  get uploads(): boolean {
    return this.#call.request.upload !== undefined
  }

  get callbacks(): CallerCallbacks | undefined {
    return this.#call.request.callbacks
  }

  get messages(): StreamReader | undefined {
    return this.#call.messages
  }

  get callId(): number {
    return this.#callId
  }

  get written(): boolean {
    return this.#connection !== undefined
  }

  /** When the bytes of its answer came: reading them is not the instance's time. Monotonic ms. */
  get answeredMs(): number {
    return this.#connection!.lastReceivedMs
  }

  remainingMs(nowMs: number): number {
    return Math.max(1, Math.ceil(this.#call.request.deadlineMs - nowMs))
  }

  send(nowMs: number): void {
    this.#sending = true
    try {
      this.instance.channel.send(this, this.#method, nowMs)
      this.#sending = false
    } catch (error) {
      this.#sending = false
      if (!isFenbuError(error)) throw error
      if (error.code === 'RPC_QUEUE_FULL') this.#call.failed(this, error, true, 'refused')
      else this.answeredError(error, undefined)
    }
  }

  resend(nowMs: number, refusal: FenbuError): void {
    if (this.finished) return
    if (this.#resends === RESENDS_MAX) {
      this.refused(refusal)
      return
    }
    this.#resends++
    this.#connection = undefined
    this.#callId = 0
    this.send(nowMs)
  }

  sent(connection: CallConnection, callId: number, nowMs: number): void {
    this.#connection = connection
    this.#callId = callId
    if (!this.#sending) this.#startMs = nowMs
    this.record?.sent()
  }

  opened(multiplexer: Multiplexer, callId: number, handlerMicros: number): void {
    if (this.streaming)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `RESULT of a stream for call ${callId}, which has one`)
    if (this.finished) return
    this.streaming = true
    this.#call.opened(this, multiplexer, callId, handlerMicros)
  }

  streamAt(callId: number): StreamReader | undefined {
    return this.streaming && callId === this.#callId ? this.#call.messages : undefined
  }

  streamEnded(): void {
    if (!this.finished) this.#call.streamEnded(this)
  }

  granted(multiplexer: Multiplexer, callId: number, bytes: number): void {
    this.#call.granted(this, multiplexer, callId, bytes)
  }

  uploadUnread(): void {
    this.#call.uploadUnread()
  }

  uploadEnded(): void {
    this.#connection?.uploadEnded(this.#callId)
  }

  answered(value: unknown, handlerMicros: number): void {
    if (!this.finished) this.#call.answered(this, value, handlerMicros)
  }

  answeredError(error: FenbuError, handlerMicros: number | undefined): void {
    if (!this.finished) this.#call.answeredError(this, error, handlerMicros)
  }

  refused(error: FenbuError): void {
    if (!this.finished) this.#call.refused(this, error)
  }

  unsent(error: FenbuError, unreachable: boolean): void {
    // Whom one instance does not let in, another should not be asked to.
    if (error.code === 'RPC_UNAUTHENTICATED') this.answeredError(error, undefined)
    else if (!this.finished) this.#call.failed(this, error, true, unreachable ? 'failed' : 'withdrawn')
  }

  lost(error: FenbuError): void {
    if (!this.finished) this.#call.failed(this, error, false, 'failed')
  }

  /** Takes it back, wherever it is. */
  withdraw(reason: WithdrawReason): void {
    if (this.#connection !== undefined) this.#connection.cancel(this.#callId, reason)
    else this.instance.channel.unqueue(this)
  }

  isResponsive(): boolean {
    if (this.arrived) return true
    return this.#connection !== undefined && this.#connection.lastReceivedMs > this.#idleSinceMs
  }

  /**
   * Half of its share of the time has passed: the instance is asked for a sign of life. True at the end of the share
   * without one: other calls avoid it.
   */
  checkUnresponsive(nowMs: number): boolean {
    this.checkAtMs = nowMs + this.#timeoutMs / 2
    if (this.isResponsive()) {
      this.#idleSinceMs = nowMs
      this.#probed = false
      return false
    }
    if (this.#probed) {
      this.instance.health.failed(nowMs)
      return true
    }
    this.instance.channel.probe()
    this.#probed = true
    return false
  }

  unresponsiveError(nowMs: number): FenbuError {
    const silentMs = Math.round(nowMs - this.#idleSinceMs)
    return rpcError(
      'RPC_INSTANCE_SILENT',
      `${nameOf(this.#call.request)}: ${this.instance.channel.name} gave no sign of life for ${silentMs} ms`,
      { outcome: this.written ? 'unknown' : 'not-executed' },
    )
  }

  /** Tells governance how it went; returns how long the instance took, ms. */
  end(result: string, outcome: AttemptOutcome, handlerMicros: number | undefined, nowMs: number): number {
    this.finished = true
    // How long a stream lives says nothing of how fast its provider answers.
    const durationMs = (this.openedMs ?? nowMs) - this.#startMs
    this.#method.breaker?.onEnd(nowMs, this.#ticket, breakerOutcome(outcome), durationMs)
    this.record?.ended(result, handlerMicros)
    return durationMs
  }
}

/** What a final error says about the instance; without a handler's time it never reached one, or never left us. */
export function outcomeOf(error: FenbuError, handlerMicros: number | undefined): AttemptOutcome {
  if (error.code === 'RPC_INTERNAL') return 'error'
  return handlerMicros === undefined ? 'withdrawn' : 'ok'
}

/** Connections and refusals have their own ways of keeping calls away. */
function breakerOutcome(outcome: AttemptOutcome): CallOutcome {
  if (outcome === 'ok') return 'success'
  return outcome === 'error' || outcome === 'late' ? 'failure' : 'ignored'
}
