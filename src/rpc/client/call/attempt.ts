import type { AttemptOutcome } from '../../../governance/index.ts'
import { type BreakerTicket, breakerOutcome, OWN_PAUSE_MS } from '../../../governance/internal.ts'
import { type FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { log } from '../../../platform/telemetry/index.ts'
import { rpcError } from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { CallConnection, ChannelCall, DefinedMethod } from '../connection/channel-call.ts'
import type { Instance, InstanceMethod } from '../discovery/instance.ts'
import type { AttemptRecord } from '../monitoring/call-trace-recorder.ts'
import { configuredTimeoutMs } from '../policies.ts'
import type { CallerCallbacks } from './callbacks.ts'
import { nameOf, type Request } from './request.ts'
import { describeSlotWait, type SlotWait } from './slot-wait.ts'
import type { VersionSearch } from './version-search.ts'

/** The call that an attempt belongs to. The attempt reports its events through this interface. */
export interface AttemptedCall {
  readonly request: Request
  /** Reader of the response stream, if there is one. */
  readonly messages: StreamReader | undefined
  /** The time of the last pause of this process. Only a change of it has a meaning. */
  lastPauseMs(): number
  opened(attempt: Attempt, multiplexer: Multiplexer, callId: number, handlerMicros: number): void
  streamEnded(attempt: Attempt): void
  granted(attempt: Attempt, multiplexer: Multiplexer, callId: number, bytes: number): void
  uploadUnread(): void
  answered(attempt: Attempt, value: unknown, handlerMicros: number): void
  /** The method threw, or a value could not be encoded or decoded. Never retried. */
  answeredError(attempt: Attempt, error: FenbuError, handlerMicros: number | undefined): void
  /** The server rejected the call before the handler ran, so another instance may take it. */
  refused(attempt: Attempt, error: FenbuError): void
  failed(attempt: Attempt, error: FenbuError, outcome: AttemptOutcome): void
}

/**
 * Maximum number of times that one attempt is resent on a new connection. A server that retires every connection must
 * not keep the client in a loop.
 */
const RESENDS_MAX = 3

/** Shortest silence for which a call with a shortened timeout marks an instance unhealthy, in ms. */
const SILENCE_MS_MIN = 250

/**
 * Time for which a stream must stay open to count as a success, in ms. Its opening is no evidence: the body of a
 * generator runs after it.
 */
const ESTABLISHED_AFTER_MS = 1_000

export type WithdrawReason = 'aborted' | 'deadline' | 'silent' | 'producerFailed'

/**
 * One attempt of a call on one instance. It tracks where the request was written and whether the instance is
 * responsive, and forwards connection events to the call until the attempt has finished.
 */
export class Attempt implements ChannelCall {
  readonly attempt: number
  readonly instance: Instance
  readonly idempotent: boolean
  writtenAt = 0
  /** Time of the next responsiveness check, in monotonic ms. */
  checkAtMs: number
  /** True if the provider responded with a stream. */
  streaming = false
  /** True if the response has arrived and is being decompressed. */
  arrived = false
  finished = false
  /** True from the writing of the request, until there is proof that the method had no effect. */
  mayHaveRun = false
  readonly record: AttemptRecord | undefined
  /** Present if the balancer has picked an instance whose version is only assumed. */
  search: VersionSearch | undefined
  /** The names that the provider is asked for. */
  names: DefinedMethod
  readonly #call: AttemptedCall
  readonly #method: InstanceMethod
  #ticket: BreakerTicket
  /** True once its open stream was reported as a success. */
  #established = false
  readonly #timeoutMs: number
  /** The connection that the request was written to. Undefined until then. */
  #connection: CallConnection | undefined
  #callId = 0
  #awaitsSocket = false
  /** Start of the latency measurement, in monotonic ms. Connecting is not the instance's latency. */
  #startMs: number
  /** The time of the last pause of this process before `#startMs`. */
  #earlierPauseMs: number
  /** Time at which its stream was opened, in monotonic ms. */
  #openedMs: number | undefined
  /** Latency up to the opening of its stream, in ms, unless it was discarded. */
  #openingMs: number | undefined
  #sending = false
  #resends = 0
  /** Start of the period in which nothing was received from the instance, in monotonic ms. */
  #idleSinceMs: number
  #probed = false
  /** Time from the start of the attempt to the call's deadline, in ms. */
  readonly #allowedMs: number
  /** True if this process paused during the attempt, so that the request or the PING may have left late. */
  #paused = false
  /** Its wait for the connection's limit on calls in flight, if there was one. The times are monotonic, in ms. */
  #slotWait: { readonly limit: string; readonly fromMs: number; untilMs?: number } | undefined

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
    this.names = method
    this.idempotent = idempotent
    this.#ticket = ticket
    this.#startMs = nowMs
    this.#earlierPauseMs = call.lastPauseMs()
    this.#idleSinceMs = nowMs
    this.#timeoutMs = timeoutMs
    this.#allowedMs = call.request.deadlineMs - nowMs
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
    return this.#connection !== undefined && !this.#awaitsSocket
  }

  /** Arrival time of the response bytes, in monotonic ms. Decoding does not count as the instance's latency. */
  get answeredMs(): number {
    return this.#connection!.lastReceivedMs
  }

  remainingMs(nowMs: number): number {
    return Math.max(1, Math.ceil(this.#call.request.deadlineMs - nowMs))
  }

  send(nowMs: number): void {
    this.#sending = true
    try {
      this.instance.channel.send(this, this.names, nowMs)
      this.#sending = false
    } catch (error) {
      this.#sending = false
      if (!isFenbuError(error)) throw error
      if (error.code === 'RPC_QUEUE_FULL') this.#call.failed(this, error, 'refused')
      else this.answeredError(error, undefined)
    }
  }

  resend(nowMs: number, refusal: FenbuError): void {
    if (this.finished) return
    this.mayHaveRun = false
    if (this.#resends === RESENDS_MAX) {
      this.refused(refusal)
      return
    }
    this.#resends++
    this.#connection = undefined
    this.#callId = 0
    this.send(nowMs)
  }

  waitsForSlot(limit: string, nowMs: number): void {
    this.#slotWait = { limit, fromMs: this.#slotWait?.fromMs ?? nowMs }
  }

  /** Returns its wait for a slot up to now, if there was one. */
  slotWait(nowMs: number): SlotWait | undefined {
    if (this.#slotWait === undefined) return undefined
    const { limit, fromMs, untilMs = nowMs } = this.#slotWait
    return { address: this.instance.channel.name, limit, waitedMs: untilMs - fromMs }
  }

  sent(connection: CallConnection, callId: number, nowMs: number): void {
    if (this.#slotWait !== undefined) this.#slotWait.untilMs ??= nowMs
    this.#connection = connection
    this.#callId = callId
    this.mayHaveRun = true
    if (!this.#sending) {
      this.#startMs = nowMs
      this.#earlierPauseMs = this.#call.lastPauseMs()
    }
    this.record?.sent()
  }

  awaitsSocket(isWaiting: boolean): void {
    this.#awaitsSocket = isWaiting
    this.mayHaveRun = !isWaiting
  }

  opened(multiplexer: Multiplexer, callId: number, handlerMicros: number): void {
    if (this.streaming)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `received a second stream RESULT for call ${callId}`)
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
    if (this.finished) return
    if (error.outcome === 'not-executed') this.mayHaveRun = false
    this.#call.answeredError(this, error, handlerMicros)
  }

  refused(error: FenbuError): void {
    if (this.finished) return
    this.mayHaveRun = false
    this.#call.refused(this, error)
  }

  unsent(error: FenbuError, unreachable: boolean): void {
    if (this.finished) return
    this.mayHaveRun = false
    // Credentials that one instance rejected are not tried on another.
    if (error.code === 'RPC_UNAUTHENTICATED') this.answeredError(error, undefined)
    else this.#call.failed(this, error, unreachable ? 'failed' : 'withdrawn')
  }

  lost(error: FenbuError): void {
    if (this.finished) return
    this.mayHaveRun = true
    this.#call.failed(this, error, 'failed')
  }

  /** Cancels the attempt, whether it is queued or already written. */
  withdraw(reason: WithdrawReason): void {
    if (this.#connection !== undefined) this.#connection.cancel(this.#callId, reason)
    else this.instance.channel.unqueue(this)
  }

  isResponsive(): boolean {
    if (this.arrived) return true
    return this.#connection !== undefined && this.#connection.lastReceivedMs > this.#idleSinceMs
  }

  /**
   * Runs every half of the per-attempt timeout. The first check without traffic sends a PING. The second marks the
   * instance unhealthy, so that other calls avoid it, and returns true.
   */
  checkUnresponsive(nowMs: number): boolean {
    this.#noticePause(nowMs)
    this.checkAtMs = nowMs + this.#timeoutMs / 2
    if (this.isResponsive()) {
      this.#idleSinceMs = nowMs
      this.#probed = false
      return false
    }
    if (this.#probed) {
      if (!this.#isSilenceConclusive(nowMs)) return true
      this.instance.health.failed(nowMs)
      return true
    }
    this.instance.channel.probe()
    this.#probed = true
    return false
  }

  /**
   * Classifies the attempt when its time is up. A shortened timeout does not count against the instance, except in its
   * `shortTimeouts`. Nor does a timeout after a pause of this process.
   */
  timedOut(nowMs: number): AttemptOutcome {
    const { shortened, policy, timeoutMs } = this.#call.request
    this.#noticePause(nowMs)
    const isSilent = !this.isResponsive() && (this.#probed || !this.written)
    if (isSilent && !this.#paused && this.#isSilenceConclusive(nowMs)) return 'failed'
    if (this.#paused) return 'withdrawn'
    if (!shortened) return 'late'
    this.#method.shortTimeouts.onTimeout(nowMs, this.#allowedMs, configuredTimeoutMs(policy, timeoutMs))
    return 'withdrawn'
  }

  #noticePause(nowMs: number): void {
    if (nowMs - this.checkAtMs > OWN_PAUSE_MS) this.#paused = true
  }

  #isSilenceConclusive(nowMs: number): boolean {
    return !this.#call.request.shortened || nowMs - this.#idleSinceMs >= SILENCE_MS_MIN
  }

  unresponsiveError(nowMs: number): FenbuError {
    const silentMs = Math.round(nowMs - this.#idleSinceMs)
    return rpcError(
      'RPC_INSTANCE_SILENT',
      `${nameOf(this.#call.request)}: ${this.instance.channel.name} was unresponsive for ${silentMs} ms${describeSlotWait(this.slotWait(nowMs))}`,
      { outcome: this.written ? 'unknown' : 'not-executed' },
    )
  }

  /** Records the opening of the response stream or the upload. */
  streamOpened(nowMs: number): void {
    this.#openingMs = this.#latencyMs(nowMs)
    this.#openedMs = nowMs
  }

  /** Time at which `establish` is due, in monotonic ms. A breaker probe must report before `probeTimeoutMs`. */
  get establishAtMs(): number {
    if (this.#openedMs === undefined || this.#established) return Number.POSITIVE_INFINITY
    const probeTimeoutMs =
      this.#call.request.policy.choices.breaker?.probeTimeoutMs ?? Number.POSITIVE_INFINITY
    return this.#openedMs + Math.min(ESTABLISHED_AFTER_MS, probeTimeoutMs / 2)
  }

  /** Reports an open stream as a success, since its end may be hours away. */
  establish(nowMs: number): void {
    this.#established = true
    this.#report('ok', nowMs)
    this.#call.request.policy.governance.onEstablished(this.instance, nowMs)
  }

  /** Reports the result to the circuit breaker and the call trace. Returns the instance's latency, in ms, unless it was discarded. */
  end(
    result: string,
    outcome: AttemptOutcome,
    handlerMicros: number | undefined,
    nowMs: number,
  ): number | undefined {
    this.finished = true
    if (!this.#established) this.#report(outcome, nowMs)
    else if (outcome === 'error' && this.#method.breaker?.state(nowMs) === 'closed') {
      // The first ticket is used up, so a later failure counts as another call.
      this.#ticket = this.#method.breaker.acquire(nowMs)
      this.#report(outcome, nowMs)
    }
    this.record?.ended(result, handlerMicros)
    return this.#latencyMs(nowMs)
  }

  /**
   * Undefined if it spans a pause of this process. For a stream, latency ends when the stream opens: its lifetime does not measure
   * the provider's speed.
   */
  #latencyMs(nowMs: number): number | undefined {
    if (this.#openedMs !== undefined) return this.#openingMs
    return this.#call.lastPauseMs() === this.#earlierPauseMs ? nowMs - this.#startMs : undefined
  }

  #report(outcome: AttemptOutcome, nowMs: number): void {
    const durationMs = this.#latencyMs(nowMs)
    const { breaker, service, method } = this.#method
    const openings = breaker?.openings
    breaker?.onEnd(nowMs, this.#ticket, breakerOutcome(outcome), durationMs, this.#call.request.shortened)
    if (outcome === 'ok' || outcome === 'error' || outcome === 'degraded')
      this.#method.shortTimeouts.onResponse()
    if (breaker?.openings !== openings)
      log('breaker.opened', {
        service,
        method,
        instance: this.instance.channel.name,
        openMs: breaker?.retryAfterMs(nowMs),
      })
  }
}
