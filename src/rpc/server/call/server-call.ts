import { setMaxListeners } from 'node:events'
import {
  type AdaptiveConcurrency,
  causedByCaller,
  isShortened,
  type LoadShedder,
  type OverloadLimit,
} from '../../../governance/internal.ts'
import { AsyncContext } from '../../../platform/async-context/index.ts'
import type { Clock, FenbuError } from '../../../platform/base/index.ts'
import { guardListeners } from '../../../platform/telemetry/index.ts'
import type { AmbientCall, DependentCall } from '../../call-context.ts'
import {
  type Deadline,
  IDEMPOTENCY_KEY,
  type Metadata,
  OK_CODE,
  type ProvidedMethod,
  type RemoteFailure,
  streamTimeoutMs,
  TIMEOUT_MS_MAX,
} from '../../core/index.ts'
import type { Admission } from '../../policy/admission.ts'
import type { CallOverloadWarning } from '../../policy/overload-warnings.ts'
import type { ProviderSpan } from '../../telemetry/index.ts'
import type { OwnedStream } from '../../transport/owned-stream.ts'
import { CallView } from './call-view.ts'
import type { DrainListener, DrainSignals } from './drain-signals.ts'
import { codeOf } from './failure.ts'

/**
 * The transport that received a call and sends its response. It gets `ended` and then, if that returned true, `result`,
 * `failure` or `refused`. For a stream it gets `stream` first, and `ended` when the stream ends.
 */
export interface CallOwner {
  /** The deadline of the call has passed. */
  expire(call: ServerCall): void
  /** Aborts an open stream, and sends `streamCut` to its reader at once. `abort` marks its reason as caused by the caller, so the reader gets a copy. */
  cut(call: ServerCall): void
  /** The call is admitted and its handler runs next. */
  starting(call: ServerCall): void
  /** The handler has ended, or its stream was aborted. Returns true if the response is still wanted. */
  ended(call: ServerCall): boolean
  /** Sends the result. If it cannot be encoded, calls `ServerCall.failed` and sends the error. */
  result(call: ServerCall, handlerMicros: number, value: unknown): void
  /** `thrown` is the handler's error, of which `failure` is the wire form. */
  failure(call: ServerCall, handlerMicros: number, failure: RemoteFailure, thrown?: unknown): void
  /** Admission failed after waiting. The handler did not run, so another instance may take the call. */
  refused(call: ServerCall, refusal: FenbuError): void
  /** The handler returned a stream. The owner ends the call with `Invoker.end`. */
  stream(call: ServerCall, source: OwnedStream): void
}

/** The server-side state of one call, on either transport. The handler gets its `view` from `currentCall()`. */
export class ServerCall implements AmbientCall, Deadline, DrainListener {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  readonly attempt: number
  readonly idempotent: boolean
  readonly metadata: Metadata
  readonly principal: string | undefined
  readonly peer: string
  args: readonly unknown[]
  readonly provided: ProvidedMethod
  readonly owner: CallOwner
  /** The async context of the call's hooks, handler and stream. Each interceptor replaces it with its own. */
  context: AsyncContext = AsyncContext.empty()
  /** Arrival time of the request, in monotonic ms. */
  readonly arrivedMs: number
  ended = false
  /** True once the call's resources are free. The handler of an aborted stream may still be running then. */
  released = false
  /** The handler's stream, if the response is one. */
  source: OwnedStream | undefined
  /** Time from the arrival until the handler returned its stream, if it has. */
  openingMicros: number | undefined
  span: ProviderSpan | undefined
  /** True once the handler has produced a result, error or stream. Later ones are ignored. */
  answered = false
  /** Argument bytes charged to the memory limits. */
  argumentBytes = 0
  /** The result code, as far as it is known. */
  code: string = OK_CODE
  /** True while the call holds governance permits. */
  governed = false
  adaptive: AdaptiveConcurrency | undefined
  shedder: LoadShedder | undefined
  admission: Admission | undefined
  /** The limit that counts the call, until its handler has ended or has opened a stream. */
  overloadLimit: OverloadLimit | undefined
  overloadWarning: CallOverloadWarning | undefined
  /** `waits`: the call is not yet admitted. `ready`: its handler can run as soon as it is. */
  waits = false
  ready = false
  /** True once the handler has been called. The handler then ends the call. */
  running = false
  isBeforeMethod: boolean | undefined
  /** True once the handler has passed the call's idempotency key to `inbox.keyed`. */
  isKeyInInbox = false
  /** A refusal by governance that is withheld because the call may be a repeat. The call can replay a result, but not run. */
  refusal: FenbuError | undefined
  /** Called when the call's resources are free. */
  onReleased: (() => void) | undefined
  readonly #clock: Clock
  #abortReason: FenbuError | undefined
  #aborted = false
  #counted = false
  /** Time at which the caller gave up, as `overloadLimit` was told. */
  #abandonedMs: number | undefined
  /** True while an abort is withheld from the handler. */
  #shielded = false
  #deadline: number
  #view: CallView | undefined
  #controller: AbortController | undefined
  #drainController: AbortController | undefined
  #drainSignals: DrainSignals | undefined
  #dependents: Set<DependentCall> | undefined

  constructor(
    clock: Clock,
    provided: ProvidedMethod,
    args: readonly unknown[],
    idempotent: boolean,
    attempt: number,
    metadata: Metadata,
    arrivedMs: number,
    timeoutMs: number,
    peer: string,
    principal: string | undefined,
    owner: CallOwner,
  ) {
    this.#clock = clock
    this.provided = provided
    this.args = args
    this.idempotent = idempotent
    this.attempt = attempt
    this.metadata = metadata
    this.arrivedMs = arrivedMs
    this.#deadline = arrivedMs + Math.min(timeoutMs, TIMEOUT_MS_MAX)
    this.peer = peer
    this.principal = principal
    this.owner = owner
  }

  get service(): string {
    return this.provided.service.service
  }

  get group(): string {
    return this.provided.service.group
  }

  get version(): string {
    return this.provided.service.version
  }

  get method(): string {
    return this.provided.name
  }

  get idempotencyKey(): string | undefined {
    return this.metadata[IDEMPOTENCY_KEY]
  }

  /** True if the caller sends a stream. */
  get hasUpload(): boolean {
    return false
  }

  /** The call's deadline, or the stream's once one is open. */
  get deadline(): number {
    return this.#deadline
  }

  set deadline(atMs: number) {
    this.#deadline = atMs
    if (this.#view) this.#view.deadline = atMs
  }

  get view(): CallView {
    this.#view ??= new CallView(this)
    return this.#view
  }

  /** Created on first use: most handlers need no signal, and one costs more than the rest of a call. */
  get signal(): AbortSignal {
    this.#controller ??= this.#makeController()
    return this.#controller.signal
  }

  get drainSignal(): AbortSignal {
    if (this.#drainController === undefined) {
      this.#drainController = this.#makeController()
      if (!this.released) this.#drainSignals?.add(this)
    }
    return this.#drainController.signal
  }

  notifyOfDrain(reason: FenbuError): void {
    this.#drainController?.abort(reason)
  }

  /** The call has begun. A hook may have read its `drainSignal` already. */
  joinDrainSignals(signals: DrainSignals): void {
    this.#drainSignals = signals
    if (this.#drainController !== undefined) signals.add(this)
  }

  leaveDrainSignals(): void {
    if (this.#drainController !== undefined) this.#drainSignals?.delete(this)
  }

  #makeController(): AbortController {
    const controller = new AbortController()
    // A handler may legitimately add more than ten listeners, and the signal ends with the call.
    setMaxListeners(0, controller.signal)
    guardListeners(controller.signal, {
      occasion: () => `in ${this.service}.${this.method}`,
      bind: inCurrentContext,
    })
    if (this.#aborted) controller.abort(this.#abortReason)
    return controller
  }

  get aborted(): boolean {
    return this.#aborted
  }

  /** Switches from the call's timeout to the stream's. */
  opened(nowMs: number): void {
    this.deadline = nowMs + streamTimeoutMs(this.metadata)
    this.admission?.streamOpened()
  }

  /** Records an error of the handler or its stream. An aborted call keeps its abort reason. */
  failed(error: unknown): void {
    if (this.#abortReason !== undefined) return
    this.code = this.#drainSignals?.reasonIn(error)?.code ?? codeOf(error)
    this.span?.failed(error)
  }

  /** Returns the time since the request arrived, which is reported to the caller. */
  elapsedMicros(nowMs: number = this.#clock.monotonicMs()): number {
    return Math.min(0xffff_ffff, Math.round((nowMs - this.arrivedMs) * 1000))
  }

  /**
   * Adds the call to the recent calls of its method, once, with the result that its caller has seen. `micros` is the time
   * since its arrival.
   */
  countResult(nowMs: number, micros: number): void {
    if (this.#counted) return
    this.#counted = true
    const { recent } = this.provided

    if (this.openingMicros !== undefined) {
      // An HTTP caller ends a stream by closing its connection.
      const code = this.code === 'RPC_CONNECTION_LOST' ? 'RPC_CANCELLED' : this.code
      recent.add(nowMs, code, this.openingMicros)
      this.overloadWarning?.endedInTime()
      return
    }

    // A handler that blocks the event loop ends before the timer of its deadline can fire.
    recent.add(nowMs, nowMs >= this.deadline ? 'RPC_DEADLINE_EXCEEDED' : this.code, micros)

    if (this.#hasTimedOut(nowMs)) this.overloadWarning?.timedOut(nowMs, this)
    else if (this.answered) this.overloadWarning?.endedInTime()
  }

  /** Ends the call's part in `overloadLimit`. */
  leaveOverloadLimit(nowMs: number): void {
    // A handler that blocks the event loop ends before the timer of its deadline can fire.
    if (nowMs >= this.deadline) this.#abandon(nowMs)

    const limit = this.overloadLimit
    this.overloadLimit = undefined
    if (this.#abandonedMs !== undefined) limit?.abandonedEnded(this.#abandonedMs)
    else limit?.responded(nowMs, this.arrivedMs, this.deadline - this.arrivedMs)
  }

  #abandon(nowMs: number): void {
    const limit = this.overloadLimit
    if (limit === undefined || this.#abandonedMs !== undefined) return

    this.#abandonedMs = nowMs
    if (this.#hasTimedOut(nowMs)) limit.timedOut(nowMs, this.arrivedMs, this.deadline - this.arrivedMs)
    else limit.cancelled(nowMs)
  }

  #hasTimedOut(nowMs: number): boolean {
    if (nowMs >= this.deadline) return true
    if (this.#abortReason === undefined) return false

    // The caller's timer fires a little before this one. An HTTP or Dubbo caller, or one with an inherited deadline,
    // then cancels the call without naming the deadline.
    const isNearDeadline = !isShortened(nowMs - this.arrivedMs, this.deadline - this.arrivedMs)
    return isNearDeadline || this.#abortReason.code === 'RPC_DEADLINE_EXCEEDED'
  }

  remainingMs(): number {
    return Math.max(0, this.deadline - this.#clock.monotonicMs())
  }

  /** Aborts the handler's signal and its outgoing calls. Its result will be discarded. */
  abort(reason: FenbuError): void {
    if (this.#abortReason !== undefined) return
    // Keep an earlier error code, which is the one that the caller received.
    if (this.code === OK_CODE) {
      this.code = reason.code
      this.span?.failed(reason)
    }
    this.#abortReason = causedByCaller(reason)

    // The call is over for its caller, while a handler that hangs may never end.
    const nowMs = this.#clock.monotonicMs()
    this.countResult(nowMs, this.elapsedMicros(nowMs))
    this.#abandon(nowMs)
    if (this.#shielded) return

    this.#aborted = true
    const dependents = [...(this.#dependents ?? [])]
    this.#dependents = undefined
    for (const dependent of dependents) dependent.abort(reason)
    this.#controller?.abort(reason)
    this.#drainController?.abort(reason)
  }

  /** Withholds an abort from the handler, whose result another caller may want. */
  shield(): void {
    this.#shielded = true
  }

  /** Ends `shield`. The handler is aborted with `reason`, by default that of a withheld abort. */
  unshield(reason: FenbuError | undefined = this.#abortReason): void {
    this.#shielded = false
    if (reason === undefined || this.#aborted) return
    this.#abortReason = undefined
    this.abort(reason)
  }

  attach(call: DependentCall): void {
    if (this.#aborted) {
      call.abort(this.#abortReason)
      return
    }
    this.#dependents ??= new Set()
    this.#dependents.add(call)
  }

  detach(call: DependentCall): void {
    this.#dependents?.delete(call)
  }
}

/** A listener of a call's signal runs in the async context that has added it. */
function inCurrentContext(listener: (event: unknown) => void): (event: unknown) => void {
  const context = AsyncContext.current()
  return (event) => context.run(() => listener(event))
}
