import type { AttemptOutcome } from '../../../governance/index.ts'
import { causedByCaller, type ProcessPauses } from '../../../governance/internal.ts'
import { copyOf, type FenbuError, unwatchSignal, watchSignal } from '../../../platform/base/index.ts'
import type { DependentCall } from '../../call-context.ts'
import type { Deadline } from '../../core/index.ts'
import type { DeadlineTimer } from '../../deadline-timer.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { RpcWorld } from '../../world.ts'
import type { CallTraceRecorder } from '../monitoring/call-trace-recorder.ts'
import type { MethodPolicy } from '../policies.ts'
import { RetryState } from '../retry/retry-state.ts'
import type { Attempt, AttemptedCall } from './attempt.ts'
import { endRefused, endWithError, redirectVersion } from './attempt-errors.ts'
import { Attempts } from './attempts.ts'
import { type StreamSource, suppressUnhandledRejection } from './call.ts'
import { callTimedOut, isAStream, notAStreamOnRetry, readerStopped, streamTimedOut } from './call-errors.ts'
import { CallResult, type ResultWorld } from './call-result.ts'
import { CallStart } from './call-start.ts'
import { CallStreams } from './call-streams.ts'
import { hasLiveArguments, isExpiring, type Request, shortenedToMs } from './request.ts'

/** State shared by all invocations of a client. */
export interface InvocationWorld extends ResultWorld, Pick<RpcWorld, 'random'> {
  readonly deadlines: DeadlineTimer<Invocation>
  /** Undefined with a simulated clock, about which real pauses say nothing. */
  readonly pauses: ProcessPauses | undefined
  /** Number of open streams. */
  streams: number
}

/**
 * The client-side state machine of one call, from its start until the caller has a result or an error.
 *
 * 1. `CallStart` waits for admission and for the instance list, if the call needs that.
 * 2. `#next` sends an attempt to the instance that governance picks.
 * 3. The attempt reports its end through `answered`, `answeredError`, `refused` or `failed`, or opens one of the `CallStreams`.
 * 4. After a failure, `RetryState` decides on a retry. Without one, `#giveUp` gives the caller the fallback or the error.
 * 5. `CallResult` records the end, and settles the caller's promise.
 *
 * The public methods are the events of these collaborators. The call has a single timer, which `#arm` sets to the earliest
 * of its deadline, a retry, a hedged attempt and a check of the instance. The timer calls `due`.
 */
export class Invocation implements AttemptedCall, Deadline, DependentCall, StreamSource {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  /** The promise that the caller holds. Undefined during construction. */
  promise: Promise<unknown> | undefined
  readonly request: Request
  readonly #world: InvocationWorld
  readonly #recorder: CallTraceRecorder | undefined
  readonly #attempts: Attempts
  readonly #result: CallResult
  #start: CallStart | undefined
  /** Created on the first failure. */
  #retryState: RetryState | undefined
  #streams: CallStreams | undefined
  #settled = false
  /** Start times of the next retry after a push-back, and of the hedged attempt, in monotonic ms. */
  #retryAtMs: number = Number.POSITIVE_INFINITY
  #hedgeAtMs: number = Number.POSITIVE_INFINITY
  #reading = false

  constructor(
    world: InvocationWorld,
    request: Request,
    resolve: (value: unknown) => void,
    reject: (error: unknown) => void,
    recorder: CallTraceRecorder | undefined,
  ) {
    this.#world = world
    this.request = request
    this.#recorder = recorder
    this.#attempts = new Attempts(this, recorder)
    this.#result = new CallResult(world, request, this.#attempts, recorder, resolve, reject)
    if (request.upload !== undefined) this.#streams = this.#newStreams()
  }

  get messages(): StreamReader | undefined {
    return this.#streams?.messages
  }

  /** The current deadline: that of the request, or of its stream once that is open. */
  get #deadlineMs(): number {
    return this.#streams?.deadlineMs ?? this.request.deadlineMs
  }

  lastPauseMs(): number {
    return this.#world.pauses?.lastMs() ?? 0
  }

  readingStarted(): void {
    this.#reading = true
  }

  stop(): void {
    this.abort(readerStopped(this.request))
  }

  /** Starts the call. The first attempt is sent synchronously if the call is admitted and the instances are known. */
  start(nowMs: number): void {
    this.#result.startMs = nowMs
    this.#followCancellation()
    if (this.#settled) return

    const { mock } = this.request.policy.choices
    if (nowMs >= this.#deadlineMs) this.#timeOut()
    else if (mock !== undefined) this.#answerWithMock(copyOf(mock.value))
    else if (CallStart.isNeededFor(this.request)) this.#waitToBegin(nowMs)
    else this.#begin(nowMs)
  }

  /** The provider has responded with a stream. */
  opened(attempt: Attempt, multiplexer: Multiplexer, callId: number, handlerMicros: number): void {
    this.#attempts.withdrawOthers(attempt, this.#now())
    this.#recorder?.opened()
    attempt.record?.opened(handlerMicros)

    const isRetry = this.messages !== undefined
    this.#openedStreams().responded(attempt, multiplexer, callId, this.#now())

    // After a retry, the caller knows already that the response is a stream.
    if (isRetry) return

    // A stream is read by iterating over the call. The rejection is for a caller that awaits it instead.
    this.#world.streams++
    if (this.promise !== undefined) suppressUnhandledRejection(this.promise)
    this.#result.reject(isAStream(this.request))
  }

  streamEnded(attempt: Attempt): void {
    // Unread messages must not hold the connection's credit.
    this.messages?.detach()
    const nowMs = this.#now()
    this.#attempts.ended(attempt, 'ok', 'ok', undefined, nowMs)
    this.#settle()
    this.#result.recordSuccess(nowMs, 'executed')
  }

  /** The provider has granted credit for the upload. */
  granted(attempt: Attempt, multiplexer: Multiplexer, callId: number, bytes: number): void {
    this.#openedStreams().granted(attempt, multiplexer, callId, bytes, this.#now())
  }

  uploadUnread(): void {
    this.#streams?.stopUpload()
  }

  /** The provider has responded with a value. */
  answered(attempt: Attempt, value: unknown, handlerMicros: number): void {
    // An earlier attempt has opened a stream, so the caller can no longer receive a value.
    if (this.messages !== undefined) {
      this.answeredError(attempt, notAStreamOnRetry(this.request), handlerMicros)
      return
    }

    const nowMs = attempt.answeredMs
    this.#attempts.ended(attempt, 'ok', 'ok', handlerMicros, nowMs)
    this.#attempts.withdrawOthers(undefined, nowMs)
    this.#settle()
    this.#result.answer(value, nowMs)
  }

  /** An attempt has ended with an error that is not retried. */
  answeredError(attempt: Attempt, error: FenbuError, handlerMicros: number | undefined): void {
    const isInternal = error.code === 'RPC_INTERNAL'
    const nowMs = this.#now()
    const isLate = this.#isExpiring(nowMs)

    // The provider got the same deadline, and its error for it can arrive before the timer here fires.
    if (isInternal && isLate) {
      this.#timeOut()
      return
    }

    endWithError(this.request, this.#attempts, { attempt, error, nowMs }, handlerMicros, isLate)
    if (this.#attempts.newest !== undefined) return

    // A fallback may replace an internal error. Any other one is the method's own response, and reaches the caller.
    if (isInternal) this.#giveUp(error)
    else this.#fail(error)
  }

  /** The provider has refused the call without running it. */
  refused(attempt: Attempt, error: FenbuError): void {
    const nowMs = this.#now()
    const refused = { attempt, error, nowMs }
    const next = redirectVersion(
      this.request,
      this.#attempts,
      refused,
      !this.#irrevocable,
      this.#world.random,
    )
    if ('attempt' in next) {
      this.#send(next.attempt, nowMs)
      return
    }

    const verdict = endRefused(this.request, this.#attempts, this.#retry(), { ...refused, ...next })
    this.#continue(attempt, verdict.error, verdict.worthwhile, verdict.delayMs)
  }

  /** An attempt has ended without a response, so the call mode may retry it. */
  failed(attempt: Attempt, error: FenbuError, outcome: AttemptOutcome): void {
    const nowMs = this.#now()
    this.#attempts.ended(attempt, error.code, outcome, undefined, nowMs)

    // A failed connection starts a DNS lookup. If no other instance is left, the retry leaves time for its result.
    const awaitsLookup = attempt.instance.isFromDns && outcome === 'failed'
    this.#continue(attempt, error, true, awaitsLookup ? this.#retry().replacementDelayMs(nowMs) : undefined)
  }

  /** The caller cancelled, or the parent call was aborted. */
  abort(reason: unknown): void {
    if (this.#settled) return
    const nowMs = this.#now()

    // An inherited deadline usually aborts the parent call before the timer of this one fires. The attempts then count as
    // timed out, not as cancelled.
    const isTimeout = this.#isExpiring(nowMs)
    for (const attempt of this.#attempts.running) {
      attempt.withdraw('aborted')
      const outcome = isTimeout ? attempt.timedOut(nowMs) : 'withdrawn'
      this.#attempts.ended(attempt, 'aborted', outcome, undefined, nowMs)
    }

    this.#cutOff(reason)
  }

  /** The timer of this call has fired. */
  due(): void {
    if (this.#settled) return
    const nowMs = this.#now()
    if (nowMs >= this.#deadlineMs) this.#timeOut()
    else if (this.#streams?.isOpen) this.#streams.check(nowMs)
    else {
      this.#proceed(nowMs)
      if (!this.#settled && !this.#streams?.isOpen) this.#arm()
    }
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }

  #isExpiring(nowMs: number): boolean {
    return this.#streams?.isOpen !== true && isExpiring(this.request, nowMs)
  }

  /** Does whatever is due before the deadline. The single timer does not say for which event it has fired. */
  #proceed(nowMs: number): void {
    this.#start?.proceed(nowMs)

    if (nowMs >= this.#retryAtMs) {
      this.#retryAtMs = Number.POSITIVE_INFINITY
      this.#next(nowMs)
    }
    if (nowMs >= this.#hedgeAtMs) this.#hedge(nowMs)

    if (this.#attempts.newest !== undefined) this.#checkAttempt(this.#attempts.newest, nowMs)
    if (this.#attempts.older !== undefined) this.#checkAttempt(this.#attempts.older, nowMs)
  }

  #waitToBegin(nowMs: number): void {
    const call = {
      begin: (atMs: number) => this.#begin(atMs),
      giveUp: (error: unknown) => this.#giveUp(error),
      arm: () => this.#arm(),
      due: () => this.due(),
    }
    this.#start = new CallStart(call, this.request, this.#world.clock, this.#recorder)
    this.#start.start(nowMs)
  }

  /** Sends the first attempt, and schedules the hedged one. */
  #begin(nowMs: number): void {
    if (this.#settled) return
    const { target, policy } = this.request
    this.#recorder?.lookedUp(target, nowMs)
    policy.budget?.onCall(nowMs)

    this.#next(nowMs)

    // A call for one given instance is not hedged, nor is one with an upload or a function argument.
    if (
      policy.choices.hedge !== undefined &&
      this.request.only === undefined &&
      !hasLiveArguments(this.request)
    ) {
      this.#hedgeAtMs = nowMs + this.#attempts.hedgeDelayMs
      if (!this.#settled) this.#arm()
    }
  }

  /** Starts the next attempt, or fails the call if no instance is available. */
  #next(nowMs: number): void {
    if (this.#settled) return
    const fits = this.#retryState?.candidates(nowMs)
    const attempt = this.#attempts.begin(nowMs, this.#world.random, fits)
    if (!this.#send(attempt, nowMs)) this.#noInstance(nowMs)
  }

  #noInstance(nowMs: number): void {
    // Every instance that routing allows may have refused the call and named a time for a retry. Wait for the earliest one.
    const retryAtMs = this.#retryState?.earliestRetryAtMs(nowMs) ?? Number.POSITIVE_INFINITY
    if (retryAtMs < this.#deadlineMs) {
      this.#retryAtMs = retryAtMs
      this.#arm()
      return
    }

    const { target, method, policy } = this.request
    this.#giveUp(
      this.#retryState?.lastError ??
        target.noInstance(policy, method, nowMs, shortenedToMs(this.request, nowMs)),
    )
  }

  #hedge(nowMs: number): void {
    this.#hedgeAtMs = Number.POSITIVE_INFINITY
    if (this.#attempts.mayHedge(nowMs, this.#deadlineMs))
      this.#send(this.#attempts.beginParallel(nowMs, this.#world.random), nowMs)
  }

  /** Returns false if there is no attempt to send. */
  #send(attempt: Attempt | undefined, nowMs: number): boolean {
    if (attempt === undefined) return false
    this.#streams?.reset()
    this.#arm()
    attempt.send(nowMs)
    return true
  }

  #retry(): RetryState {
    this.#retryState ??= new RetryState(
      this.request,
      this.#attempts,
      () => this.#reading || this.messages !== undefined,
    )
    return this.#retryState
  }

  get #irrevocable(): boolean {
    return this.#streams?.isIrrevocable === true
  }

  /** An attempt has failed. Once no parallel attempt is in flight, the call mode decides the next step. */
  #continue(attempt: Attempt, error: FenbuError, worthwhile: boolean, pushBackMs: number | undefined): void {
    const retryState = this.#retry()
    retryState.failed(attempt, error)
    if (this.#attempts.newest !== undefined) return

    const nowMs = this.#now()
    const mayRetry = worthwhile && !this.#irrevocable && retryState.possible
    const step = retryState.stepAfter(attempt, mayRetry, pushBackMs, nowMs)
    if (step.type === 'retry') this.#retryAfter(step.afterMs, nowMs)
    else this.#giveUp(error)
  }

  /** Ends a call that gets no further attempt, with its fallback or with the error. */
  #giveUp(error: unknown): void {
    if (this.#settled) return
    const { policy, mayFallBack } = this.request

    // No fallback can replace a stream that the caller has already received.
    if (policy.fallback !== undefined && mayFallBack && this.messages === undefined)
      this.#fallBack(policy.fallback, error)
    else this.#fail(error)
  }

  #retryAfter(delayMs: number, nowMs: number): void {
    if (delayMs > 0) {
      this.#retryAtMs = nowMs + delayMs
      this.#arm()
    } else {
      this.#retryAtMs = Number.POSITIVE_INFINITY
      this.#next(nowMs)
    }
  }

  /** Abandons an attempt whose instance has stopped responding, if the call can then fail over to another instance. */
  #checkAttempt(attempt: Attempt, nowMs: number): void {
    if (attempt.finished || nowMs < attempt.checkAtMs || !attempt.checkUnresponsive(nowMs)) return
    if (this.#irrevocable || !this.#retry().mayAbandon(attempt, nowMs)) return

    attempt.withdraw('silent')
    const error = attempt.unresponsiveError(nowMs)
    const outcome = attempt.timedOut(nowMs)
    if (this.request.shortened && outcome === 'withdrawn') causedByCaller(error)
    this.failed(attempt, error, outcome)
  }

  #timeOut(): void {
    const nowMs = this.#now()
    const { running, mayHaveRun } = this.#attempts
    const isStreamOpen = this.#streams?.isOpen === true

    // An instance that has opened a stream has responded in time, so the expiry of that stream does not count against it.
    for (const attempt of running) {
      attempt.withdraw('deadline')
      const outcome = isStreamOpen ? 'withdrawn' : attempt.timedOut(nowMs)
      this.#attempts.ended(attempt, 'RPC_DEADLINE_EXCEEDED', outcome, undefined, nowMs)
    }

    const error = isStreamOpen
      ? streamTimedOut(this.request, mayHaveRun)
      : callTimedOut(this.request, running[0], mayHaveRun, this.#attempts.slotWait)
    if (this.request.shortened) causedByCaller(error)
    this.messages?.abort(error)
    this.#giveUp(error)
  }

  /** Fails the call at once, without delivering the messages that its stream has buffered. */
  #cutOff(reason: unknown): void {
    const error = this.#result.withOverallOutcome(reason)
    this.messages?.abort(error)
    this.#fail(error)
  }

  #fail(reason: unknown): void {
    if (this.#settled) return
    const error = this.#result.withOverallOutcome(reason)
    this.#settle()
    this.#result.recordFailure(error)
    if (this.#streams?.messages !== undefined) this.#streams.fail(error)
    else this.#result.reject(error)
  }

  #answerWithMock(value: unknown): void {
    this.#settle()
    this.#result.answerWithMock(value)
  }

  #fallBack(fallback: NonNullable<MethodPolicy['fallback']>, reason: unknown): void {
    const error = this.#result.withOverallOutcome(reason)

    // The fallback receives the arguments, so `#settle` must not release the upload.
    const upload = this.#streams?.takeUpload()
    this.#settle()
    this.#result.fallBack(fallback, error, upload)
  }

  #openedStreams(): CallStreams {
    this.#result.hasStreamed = true
    this.#start?.streamOpened()
    this.#streams ??= this.#newStreams()
    return this.#streams
  }

  #newStreams(): CallStreams {
    const call = {
      isReading: () => this.#reading,
      wakeAt: (atMs: number) => this.#wakeAt(atMs),
      abort: (reason: unknown) => this.abort(reason),
      readerStopped: () => this.#unread(),
      uploadFailed: (error: unknown) => this.#uploadFailed(error),
    }
    return new CallStreams(call, this.request, this.#attempts)
  }

  #uploadFailed(error: unknown): void {
    if (this.#settled) return
    this.#attempts.withdrawAll('producerFailed', 'aborted', 'withdrawn', this.#now())
    this.#cutOff(error)
  }

  /** The caller stopped reading. The handler sees a cancellation, but the call counts as successful. */
  #unread(): void {
    if (this.#settled) return
    const nowMs = this.#now()
    this.#attempts.withdrawAll('aborted', 'ok', 'ok', nowMs)
    this.#settle()
    this.#result.recordSuccess(nowMs, 'executed')
  }

  /** Releases everything that the call holds, and removes it from everything that refers to it. */
  #settle(): void {
    this.#settled = true
    this.#world.deadlines.remove(this)
    if (this.#start !== undefined) {
      const nowMs = this.#now()
      this.#start.end(nowMs, this.#isExpiring(nowMs))
    }

    if (this.messages !== undefined) {
      this.#world.streams--
      this.#recorder?.streamed(this.messages.received)
    }
    this.#streams?.takeUpload()?.release()

    const { signal, parent } = this.request
    if (signal !== undefined) unwatchSignal(signal, this)
    parent?.detach(this)
  }

  #followCancellation(): void {
    const { signal, parent } = this.request
    if (signal?.aborted) {
      this.abort(signal.reason)
      return
    }
    if (signal !== undefined) watchSignal(signal, this)
    parent?.attach(this)
  }

  /** Sets the timer to the earliest pending event. */
  #arm(): void {
    let atMs = Math.min(this.#retryAtMs, this.#hedgeAtMs, this.#attempts.checkAtMs)
    if (this.#start !== undefined) atMs = Math.min(atMs, this.#start.dueMs)
    this.#wakeAt(atMs)
  }

  #wakeAt(atMs: number): void {
    this.#world.deadlines.remove(this)
    this.#world.deadlines.add(this, Math.min(atMs, this.#deadlineMs))
  }
}
