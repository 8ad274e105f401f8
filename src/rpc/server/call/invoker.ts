import { type Clock, type FenbuError, isFenbuError, isThenable } from '../../../platform/base/index.ts'
import { runInCall } from '../../call-context.ts'
import { OK_CODE, type RecentCalls, type RemoteFailure, rpcError } from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import { type ProviderSpans, providerSpans } from '../../telemetry/index.ts'
import { OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn } from '../../transport/stream-kinds.ts'
import type { RpcWorld } from '../../world.ts'
import { type Authorize, checkAuthorized } from '../auth/authorization.ts'
import { deduplicatorOf } from '../deduplication/deduplicator.ts'
import type { ResolvedServerLimits } from '../limits.ts'
import type { ProviderGovernance } from '../provider-governance.ts'
import { isAsyncIterable } from './async-iterable.ts'
import { DrainSignals } from './drain-signals.ts'
import { failureForCaller, failureOf, type HandlerFailure } from './failure.ts'
import { handlerRunner } from './handler-runner.ts'
import type { ProviderInterceptor } from './interceptors.ts'
import type { ServerCall } from './server-call.ts'

/**
 * Runs the calls of a provider, for both the binary protocol and HTTP. It enforces limits, authorization and
 * governance, tracks deadlines, runs the handler as the current call, and ends each call exactly once. A transport
 * calls `admit`, `begin` and `invoke` in that order, and receives the result as the call's `owner`.
 */
export class Invoker {
  readonly #clock: Clock
  readonly #limits: ResolvedServerLimits
  readonly #report: (failure: HandlerFailure) => void
  readonly #authorize: Authorize | undefined
  readonly #runHandler: (call: ServerCall) => unknown
  readonly #deadlines: DeadlineTimer<ServerCall>
  readonly #refusals = new Map<string, number>()
  readonly #governance: ProviderGovernance
  readonly #spans: ProviderSpans | undefined = providerSpans()
  readonly #drainSignals = new DrainSignals()
  readonly #streams = new Set<ServerCall>()
  #inFlight = 0
  #argumentBytes = 0
  #draining = false
  #onIdle: (() => void) | undefined
  #onOnlyStreams: (() => void) | undefined

  constructor(
    world: RpcWorld,
    limits: ResolvedServerLimits,
    governance: ProviderGovernance,
    report: (failure: HandlerFailure) => void,
    authorize: Authorize | undefined,
    interceptors: readonly ProviderInterceptor[] = [],
  ) {
    this.#runHandler = handlerRunner(interceptors)
    this.#clock = world.clock
    this.#governance = governance
    this.#limits = limits
    this.#authorize = authorize
    this.#report = report
    this.#deadlines = new DeadlineTimer(world, (call) => this.#due(call))
  }

  /** Number of calls whose handlers have not ended, without aborted streams. */
  get inFlight(): number {
    return this.#inFlight
  }

  /** Number of calls in flight that respond with a stream. */
  get streams(): number {
    return this.#streams.size
  }

  get draining(): boolean {
    return this.#draining
  }

  /** Stops admitting calls, and aborts the `drainSignal` of each call. */
  drain(): void {
    this.#draining = true
    this.#drainSignals.begin()
  }

  /** Ends the open streams, whose readers get `RPC_DRAINING`. */
  cutStreams(): void {
    for (const call of [...this.#streams]) call.owner.cut(call)
  }

  /** Resolves when every call in flight is an open stream. Supports one waiter. */
  onlyStreams(): Promise<void> {
    return new Promise((resolve) => {
      this.#onOnlyStreams = resolve
      this.#checkOnlyStreams()
    })
  }

  #checkOnlyStreams(): void {
    if (this.#onOnlyStreams !== undefined && this.#inFlight === this.#streams.size) this.#onOnlyStreams()
  }

  /** Resolves when no call is in flight. Supports one waiter. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#inFlight === 0) resolve()
      else this.#onIdle = resolve
    })
  }

  /** Checks the server-wide conditions, before the call is parsed. Throws `RPC_DRAINING` or `RPC_OVERLOADED`. */
  admit(isExemptFromDrain = false): void {
    if (this.#draining && !isExemptFromDrain) throw rpcError('RPC_DRAINING', 'this server is about to stop')
    const { maxInFlightTotal } = this.#limits
    if (this.#inFlight >= maxInFlightTotal)
      throw rpcError(
        'RPC_OVERLOADED',
        `${this.#inFlight} calls in flight; maxInFlightTotal is ${maxInFlightTotal}`,
      )
  }

  /** Counts a call that was rejected before `begin`. `recent` is undefined if its service is not provided. */
  refused(code: string, recent: RecentCalls | undefined): void {
    recent?.add(this.#clock.monotonicMs(), code)
    this.#refusals.set(code, (this.#refusals.get(code) ?? 0) + 1)
  }

  /** Number of calls rejected before `begin`, by code. */
  get refusals(): ReadonlyMap<string, number> {
    return this.#refusals
  }

  /**
   * Counts the call as in flight and starts its deadline, before its arguments are decoded. Throws `RPC_UNAUTHORIZED`
   * or a `GovernanceRefusal`, in which case the call has not begun. With `active`, the active OpenTelemetry span may
   * become the call's parent.
   */
  begin(call: ServerCall, active: boolean = false): void {
    const authorize = this.#authorize
    if (authorize !== undefined) call.context.resume(() => checkAuthorized(authorize, call.view))
    try {
      this.#governance.start(call, this.#waiter)
      deduplicatorOf(call)?.noteAccepted(call)
    } catch (refusal) {
      if (!isFenbuError(refusal) || !withhold(call, refusal)) throw refusal
    }
    this.#inFlight++
    call.provided.statistics.inFlight++
    call.joinDrainSignals(this.#drainSignals)

    if (this.#spans !== undefined) {
      const arrivedWallMs = this.#clock.wallMs() - (this.#clock.monotonicMs() - call.arrivedMs)
      call.span = this.#spans.start(call, arrivedWallMs, active)
    }

    // The call's one timer also ends its wait for admission.
    const admissionDueMs = call.admission?.dueMs ?? call.deadline
    this.#deadlines.add(call, Math.min(call.deadline, admissionDueMs))
  }

  /** Charges arguments that are about to be decoded, until the call ends. Throws `RPC_OVERLOADED`. */
  hold(call: ServerCall, bytes: number): void {
    const { maxArgumentBytesTotal } = this.#limits
    if (this.#argumentBytes + bytes > maxArgumentBytesTotal)
      throw rpcError(
        'RPC_OVERLOADED',
        `calls in flight hold arguments of ${this.#argumentBytes} bytes, this one has ${bytes} more; maxArgumentBytesTotal is ${maxArgumentBytesTotal}`,
      )
    call.argumentBytes = bytes
    this.#argumentBytes += bytes
  }

  /** Reschedules the call's timer to `atMs`, in monotonic ms. */
  due(call: ServerCall, atMs: number): void {
    this.#deadlines.remove(call)
    if (!call.ended && !call.aborted) this.#deadlines.add(call, atMs)
  }

  /** Runs the handler. Never throws, because other calls of the same batch still have to start. */
  invoke(call: ServerCall): void {
    // A call that still waits for admission is invoked again by `#admitted`.
    if (call.waits) {
      call.ready = true
      return
    }

    call.running = true
    call.owner.starting(call)

    // The result is not awaited, so a synchronous handler is answered without a promise.
    let result: unknown
    let isAsync = false
    try {
      result = runInCall(call, this.#runHandler)
      isAsync = isThenable(result)
      if (isAsync)
        (result as PromiseLike<unknown>).then(
          (value) => this.#succeeded(call, value),
          (error: unknown) => this.#rejected(call, result, error),
        )
    } catch (error) {
      this.#failed(call, error)
      return
    }
    if (!isAsync) this.#succeeded(call, result)
  }

  /**
   * Ends a call whose handler has finished or will never run. `answer` sends the response if it is still wanted, and
   * may change the code that the metrics record.
   */
  end(call: ServerCall, answer?: (micros: number) => void): void {
    call.ended = true
    this.release(call, answer)
  }

  /**
   * Frees the resources of a call. An aborted stream does this without waiting for its handler, because a generator that
   * is suspended in an `await` cannot be stopped. Until `end`, the handler's outgoing calls are still aborted.
   */
  release(call: ServerCall, answer?: (micros: number) => void): void {
    if (call.released) return
    const nowMs = this.#clock.monotonicMs()
    const micros = call.elapsedMicros(nowMs)
    if (this.#free(call, nowMs)) answer?.(micros)
    record(call, nowMs, micros)
  }

  /** Releases the call's resources. Returns true if the response is still wanted. */
  #free(call: ServerCall, nowMs: number): boolean {
    call.released = true
    call.onReleased?.()
    if (--this.#inFlight === 0) this.#onIdle?.()
    call.provided.statistics.inFlight--
    call.leaveDrainSignals()
    if (call.source !== undefined) {
      this.#streams.delete(call)
      void call.source.close()
    }
    this.#checkOnlyStreams()
    this.#argumentBytes -= call.argumentBytes
    this.#deadlines.remove(call)
    call.admission?.end(nowMs, hasTimedOut(call, nowMs))
    this.#governance.end(call, nowMs)
    return call.owner.ended(call)
  }

  /** Converts a handler's error to its wire form, and reports it locally if it is hidden from the caller. */
  failureOf(call: ServerCall, error: unknown): RemoteFailure {
    const drained = this.#drainSignals.reasonIn(error)
    if (drained !== undefined) return failureOf(drained)
    return runInCall(call, () => failureForCaller(error, call.service, call.method, this.#report))
  }

  /** The call's timer has fired, for admission or for its deadline. */
  #due(call: ServerCall): void {
    // Another call that was due in the same tick may have ended it.
    if (call.released) return
    const nowMs = this.#clock.monotonicMs()
    if (call.waits && nowMs < call.deadline) this.#checkAdmission(call, nowMs)
    else call.owner.expire(call)
  }

  #checkAdmission(call: ServerCall, nowMs: number): void {
    try {
      if (call.admission!.due(nowMs)) this.#admitted(call)
      else this.#deadlines.add(call, Math.min(call.deadline, call.admission!.dueMs))
    } catch (refusal) {
      if (!isFenbuError(refusal)) throw refusal
      call.waits = false
      this.#governance.refused(call, nowMs, refusal)
      // It will not run, so no repeat may wait for it.
      call.onReleased?.()
      if (withhold(call, refusal)) this.#admitted(call)
      else this.#refuse(call, refusal)
    }
  }

  #refuse(call: ServerCall, refusal: FenbuError): void {
    call.code = refusal.code
    this.end(call, () => call.owner.refused(call, refusal))
  }

  readonly #admitted = (call: ServerCall): void => {
    call.waits = false
    if (call.ended) return
    this.due(call, call.deadline)
    if (call.ready) this.invoke(call)
  }

  readonly #waiter = { admitted: this.#admitted, due: (call: ServerCall): void => this.due(call, 0) }

  /** A handler may return another service's call. If that turns out to be a stream, forward the stream. */
  #rejected(call: ServerCall, result: unknown, error: unknown): void {
    if (looksLikeStream(result) && isFenbuError(error, 'RPC_IS_A_STREAM')) this.#succeeded(call, result)
    else this.#failed(call, error)
  }

  #succeeded(call: ServerCall, value: unknown): void {
    if (call.ended || call.answered) return
    call.answered = true
    if (looksLikeStream(value)) {
      this.#answerStream(call, value)
      return
    }

    // These lines do the work of `end`, without the closure that it would need for each call.
    call.ended = true
    const nowMs = this.#clock.monotonicMs()
    const micros = call.elapsedMicros(nowMs)
    if (this.#free(call, nowMs)) call.owner.result(call, micros, value)

    // The call was aborted or its result could not be sent, so nobody will read the streams within that result.
    if (call.code !== OK_CODE) destroyStreamsIn(value)
    record(call, nowMs, micros)
  }

  #answerStream(call: ServerCall, source: AsyncIterable<unknown>): void {
    // A stream's lifetime does not measure the method's latency. It keeps its bulkhead permit.
    call.admission?.streamOpened()
    const nowMs = this.#clock.monotonicMs()
    this.#governance.end(call, nowMs)
    call.openingMicros = call.elapsedMicros(nowMs)
    call.source = new OwnedStream(source, (action) => runInCall(call, action))
    this.#streams.add(call)
    this.#checkOnlyStreams()
    call.owner.stream(call, call.source)
  }

  #failed(call: ServerCall, error: unknown): void {
    if (call.ended || call.answered) return
    if (call.refusal !== undefined && error === call.refusal) {
      this.#refuse(call, call.refusal)
      return
    }
    call.answered = true
    call.failed(error)

    // An error after the deadline probably comes from that deadline. The call expires instead of sending the error, so that
    // the caller reports its own timeout.
    if (this.#clock.monotonicMs() >= call.deadline) call.owner.expire(call)
    this.end(call, (micros) => call.owner.failure(call, micros, this.failureOf(call, error), error))
  }
}

/** Withholds the refusal of a possible repeat, which would fail over and run again. Returns false for any other call. */
function withhold(call: ServerCall, refusal: FenbuError): boolean {
  if (!deduplicatorOf(call)?.mayBeRepeat(call)) return false
  call.refusal = refusal
  return true
}

/** Records metrics and ends the span. Called after the response is written, which may change the code. */
function record(call: ServerCall, nowMs: number, micros: number): void {
  call.countResult(nowMs, micros)
  call.provided.statistics.ended(call.code, micros)
  call.span?.ended(call.code, micros / 1000)
}

/** A value whose inspection throws is not a stream. Encoding it reports the error. */
function looksLikeStream(value: unknown): value is AsyncIterable<unknown> {
  try {
    return isAsyncIterable(value)
  } catch {
    return false
  }
}

/** True if the call has not responded in time. The caller's cancellation can arrive just before the deadline. */
function hasTimedOut(call: ServerCall, nowMs: number): boolean {
  if (call.source !== undefined) return false
  return nowMs >= call.deadline || (call.aborted && call.code === 'RPC_DEADLINE_EXCEEDED')
}
