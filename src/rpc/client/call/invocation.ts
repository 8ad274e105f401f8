import type { AttemptOutcome } from '../../../governance/index.ts'
import { causedByCaller, type NextStep } from '../../../governance/internal.ts'
import {
  copyOf,
  type FenbuError,
  isFenbuError,
  type Outcome,
  unwatchSignal,
  watchSignal,
  withOverallOutcome,
} from '../../../platform/base/index.ts'
import type { DependentCall } from '../../call-context.ts'
import { type Deadline, OK_CODE, rpcError } from '../../core/index.ts'
import type { DeadlineTimer } from '../../deadline-timer.ts'
import { Admission, type AdmissionWaiter } from '../../policy/admission.ts'
import { remoteCallerCause } from '../../policy/caller-cause.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import { StreamReader } from '../../transport/stream-reader.ts'
import type { RpcWorld } from '../../world.ts'
import type { ChannelWorld } from '../connection/channel-world.ts'
import type { ListWaiter } from '../discovery/service-target.ts'
import type { CallTrace } from '../monitoring/call-trace.ts'
import type { CallTraceRecorder } from '../monitoring/call-trace-recorder.ts'
import type { MethodPolicy } from '../policies.ts'
import { pushBackOf, refusalOf } from '../retry/refusal.ts'
import { RetryState } from '../retry/retry-state.ts'
import type { Attempt, AttemptedCall } from './attempt.ts'
import { Attempts } from './attempts.ts'
import { type StreamSource, suppressUnhandledRejection } from './call.ts'
import {
  callTimedOut,
  isAStream,
  notAStreamOnRetry,
  readerStopped,
  streamTimedOut,
  streamUnread,
} from './call-errors.ts'
import { evidenceOf } from './error-evidence.ts'
import { OpenStream } from './open-stream.ts'
import { hasLiveArguments, nameOf, type Request, shortenedToMs } from './request.ts'
import { Upload, type UploadingCall, withSentUpload } from './upload.ts'

/** Time by which the timers of two processes may differ on one deadline, in ms. */
const DEADLINE_SLACK_MS = 3

/** State shared by all invocations of a client. */
export interface InvocationWorld extends Pick<RpcWorld, 'clock' | 'random'>, Pick<ChannelWorld, 'foreign'> {
  readonly deadlines: DeadlineTimer<Invocation>
  /** Retries a call in the background, for the `failback` mode. */
  retryInBackground(request: Request): void
  /** Number of open streams. */
  streams: number
}

/**
 * The client-side state machine of one call, from its start until the caller has a result or an error.
 *
 * 1. `start` asks the client's rate limits and bulkhead for admission, which may take a wait.
 * 2. `#lookUp` waits for the instance list, unless it is known.
 * 3. `#next` sends an attempt to the instance that governance picks.
 * 4. The attempt reports its end through `answered`, `answeredError`, `refused`, `failed` or `opened`.
 * 5. After a failure, the call mode chooses the next step, and `#follow` takes it: a retry, a substitute or the error.
 *
 * The public methods are the events of these collaborators. The call has a single timer, which `#arm` sets to the earliest
 * of its deadline, a retry, a hedged attempt and a check of the instance. The timer calls `due`.
 */
export class Invocation
  implements AttemptedCall, Deadline, DependentCall, ListWaiter, StreamSource, AdmissionWaiter, UploadingCall
{
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  /** The promise that the caller holds. Undefined during construction. */
  promise: Promise<unknown> | undefined
  readonly request: Request
  readonly #world: InvocationWorld
  readonly #resolve: (value: unknown) => void
  readonly #reject: (error: unknown) => void
  readonly #recorder: CallTraceRecorder | undefined
  #admission: Admission | undefined
  readonly #attempts: Attempts
  /** Created on the first failure. */
  #retryState: RetryState | undefined
  #stream: OpenStream | undefined
  #settled = false
  #awaitsList = false
  /** Start times of the next retry after a push-back, and of the hedged attempt, in monotonic ms. */
  #retryAtMs: number = Number.POSITIVE_INFINITY
  #hedgeAtMs: number = Number.POSITIVE_INFINITY
  #upload: Upload | undefined
  #startMs = 0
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
    this.#resolve = resolve
    this.#reject = reject
    this.#recorder = recorder
    this.#attempts = new Attempts(this, recorder)
    if (request.upload !== undefined) this.#upload = new Upload(request.upload, this)
  }

  get messages(): StreamReader | undefined {
    return this.#stream?.messages
  }

  /** The current deadline: that of the request, or of its stream once that is open. */
  get #deadlineMs(): number {
    return this.#stream === undefined ? this.request.deadlineMs : this.#stream.deadlineMs
  }

  unpausedMs(nowMs: number): number {
    return this.#world.deadlines.unpausedMs(nowMs)
  }

  readingStarted(): void {
    this.#reading = true
  }

  stop(): void {
    this.abort(readerStopped(this.request))
  }

  /** Starts the call. The first attempt is sent synchronously if the call is admitted and the instances are known. */
  start(nowMs: number): void {
    this.#startMs = nowMs
    this.#followCancellation()
    if (this.#settled) return

    const { choices, limits, permits } = this.request.policy
    if (nowMs >= this.#deadlineMs) this.#timeOut()
    else if (choices.mock !== undefined) this.#resolveDegraded(copyOf(choices.mock.value), 'mock', undefined)
    else if (limits === undefined && permits === undefined) this.#lookUp(nowMs)
    else this.#requestAdmission(nowMs)
  }

  /** The call has waited for admission, and may now go on. */
  admitted(): void {
    if (this.#settled) return
    this.#recorder?.admitted()
    this.#lookUp(this.#now())
  }

  /** The instance list for which the call has waited has arrived. */
  listed(): void {
    this.#begin(this.#now())
  }

  unlisted(reason: unknown): void {
    this.#giveUp(reason)
  }

  /** The provider has responded with a stream. */
  opened(attempt: Attempt, multiplexer: Multiplexer, callId: number, handlerMicros: number): void {
    this.#attempts.withdrawOthers(attempt, this.#now())
    this.#recorder?.opened()
    attempt.record?.opened(handlerMicros)

    const earlierReader = this.messages
    const stream = this.#streamOpened(attempt)
    const owner = { readsAhead: true, stopped: (): void => this.#unread() }
    stream.messages = new StreamReader(multiplexer, callId, owner, earlierReader)
    this.#armStream(stream)

    // After a retry, the caller knows already that the response is a stream.
    if (earlierReader !== undefined) return

    // A stream is read by iterating over the call. The rejection is for a caller that awaits it instead.
    this.#world.streams++
    if (this.promise !== undefined) suppressUnhandledRejection(this.promise)
    this.#reject(isAStream(this.request))
  }

  streamEnded(attempt: Attempt): void {
    // Unread messages must not hold the connection's credit.
    this.messages?.detach()
    const nowMs = this.#now()
    this.#attempts.ended(attempt, 'ok', 'ok', undefined, nowMs)
    this.#settle()
    this.#succeeded(nowMs, 'executed')
  }

  /** The provider has granted credit for the upload. */
  granted(attempt: Attempt, multiplexer: Multiplexer, callId: number, bytes: number): void {
    if (this.#upload === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `CREDIT for call ${callId}, which sends no stream`)
    if (!this.#upload.started) this.#armStream(this.#streamOpened(attempt))
    this.#upload.granted(multiplexer, callId, bytes)
  }

  uploadUnread(): void {
    this.#upload?.stop()
  }

  uploadEnded(): void {
    this.#attempts.newest?.uploadEnded()
  }

  uploadFailed(error: unknown): void {
    if (this.#settled) return
    this.#attempts.withdrawAll('producerFailed', 'aborted', 'withdrawn', this.#now())
    this.#cutOff(error)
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
    this.#succeeded(nowMs, 'executed')
    this.request.policy.fallback?.keep(nowMs, this.request, value)
    this.#resolve(value)
  }

  /** An attempt has ended with an error that is not retried. */
  answeredError(attempt: Attempt, error: FenbuError, handlerMicros: number | undefined): void {
    const outcome = evidenceOf(error, handlerMicros, attempt.streaming)
    const isInternal = error.code === 'RPC_INTERNAL'
    const nowMs = this.#now()

    // The provider got the same deadline, and its error for it can arrive before the timer here fires.
    if (isInternal && this.#isExpiring(nowMs)) {
      this.#timeOut()
      return
    }

    // An error that this caller has caused, for example by allowing too little time, must not count against the instance
    // like others. All callers share its breaker and its health.
    const isCutShort = this.request.shortened && outcome !== 'withdrawn' && this.#isExpiring(nowMs)
    const cause = isCutShort ? 'deadline' : remoteCallerCause(error, this.request.shortened)
    let counted = outcome
    if (cause !== undefined) {
      causedByCaller(error, cause)
      counted = isCutShort ? attempt.timedOut(nowMs) : 'withdrawn'
    }
    this.#attempts.ended(attempt, error.code, counted, handlerMicros, nowMs)

    // An error from a healthy instance is the response of the call. After any other, a parallel attempt may still succeed.
    if (outcome === 'ok') this.#attempts.withdrawOthers(undefined, nowMs)
    if (this.#attempts.newest !== undefined) return

    // A fallback may replace an internal error. Any other one is the method's own response, and reaches the caller.
    if (isInternal) this.#giveUp(error)
    else this.#fail(error)
  }

  /** The provider has refused the call without running it. */
  refused(attempt: Attempt, error: FenbuError): void {
    const { search } = attempt
    const { assumed } = attempt.instance
    if (error.code !== 'RPC_NO_SUCH_SERVICE' || search === undefined || assumed === undefined) {
      this.#refused(attempt, error)
      return
    }

    const nowMs = this.#now()
    if (!search.isExhausted && !this.#irrevocable) {
      assumed.refused(nowMs)
      this.#send(this.#attempts.redirect(attempt, search, nowMs, this.#world.random), nowMs)
      return
    }

    // The server has no matching version at all. It may be starting, and about to provide 1.0.0.
    assumed.forgetRefusal()

    // Only this instance was asked for the consumer's range, and another one may have a version within it.
    const isListed = assumed.fallback !== undefined
    if (isListed && !this.#irrevocable) {
      assumed.fallbackRefused(nowMs)
      if (this.#send(this.#attempts.redirectInRange(attempt, search, nowMs, this.#world.random), nowMs))
        return
    }

    // As with any registry, a consumer that no entry of the list matches gets `RPC_NO_INSTANCE`.
    const what = `${nameOf(this.request)}: no instance matches; ${attempt.instance.channel.name} answered: ${error.message}`
    this.#refused(attempt, isListed ? error : rpcError('RPC_NO_INSTANCE', what, { cause: error }))
  }

  #refused(attempt: Attempt, error: FenbuError): void {
    const nowMs = this.#now()
    const cause = remoteCallerCause(error, this.request.shortened)
    this.#attempts.ended(attempt, error.code, cause === undefined ? 'refused' : 'withdrawn', undefined, nowMs)

    const retryState = this.#retry()
    const pushBackMs = retryState.pushedBack(attempt.instance, pushBackOf(error), nowMs)
    const refusal = refusalOf(error)
    if (cause !== undefined) causedByCaller(refusal, cause)

    // Behind an address of a static list, a new connection may reach another server.
    const isStopping = error.code === 'RPC_DRAINING' || error.code === 'RPC_UNREACHABLE'
    const isReplaceable = isStopping && this.request.target.isStatic
    const delayMs = pushBackMs ?? (isReplaceable ? retryState.replacementDelayMs(nowMs) : undefined)

    // A retry needs an untried instance, or a time at which this one accepts calls again. A refusal that the caller has caused
    // is never retried: that would spend the retry budget and hold a bulkhead permit, which other callers need.
    const worthwhile = cause === undefined && (delayMs !== undefined || retryState.untried)
    this.#continue(attempt, refusal, worthwhile, delayMs)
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
    else if (this.#stream?.open) this.#checkStream(nowMs, this.#stream)
    else {
      this.#proceed(nowMs)
      if (!this.#settled && !this.#stream?.open) this.#arm()
    }
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }

  /** True if the deadline for the response has passed or is about to. */
  #isExpiring(nowMs: number): boolean {
    return this.#stream?.open !== true && nowMs >= this.request.deadlineMs - DEADLINE_SLACK_MS
  }

  /** Does whatever is due before the deadline. The single timer does not say for which event it has fired. */
  #proceed(nowMs: number): void {
    if (this.#admission !== undefined && this.#isAdmitted((admission) => admission.due(nowMs)))
      this.admitted()

    if (nowMs >= this.#retryAtMs) {
      this.#retryAtMs = Number.POSITIVE_INFINITY
      this.#next(nowMs)
    }
    if (nowMs >= this.#hedgeAtMs) this.#hedge(nowMs)

    if (this.#attempts.newest !== undefined) this.#checkAttempt(this.#attempts.newest, nowMs)
    for (const attempt of this.#attempts.parallel) this.#checkAttempt(attempt, nowMs)
  }

  /** Asks the rate limits and the bulkhead. They admit the call, refuse it, or make it wait for `admitted` or the timer. */
  #requestAdmission(nowMs: number): void {
    const { policy, key } = this.request
    this.#admission = new Admission(policy.limits, policy.permits, this, nameOf(this.request))
    policy.counters.checked++

    if (this.#isAdmitted((admission) => admission.take(nowMs, key, this.#deadlineMs))) this.#lookUp(nowMs)
    else if (!this.#settled) this.#arm()
  }

  /** True if the rate limits and the bulkhead admit the call now. A refusal ends the call. */
  #isAdmitted(ask: (admission: Admission) => boolean): boolean {
    try {
      return ask(this.#admission!)
    } catch (refusal) {
      this.request.policy.counters.refused(refusal)
      this.#giveUp(refusal)
      return false
    }
  }

  /** Begins the attempts if the instance list is known. Otherwise waits for `listed` or `unlisted`, until the deadline. */
  #lookUp(nowMs: number): void {
    const { target } = this.request
    if (target.list !== undefined) {
      this.#begin(nowMs)
      return
    }

    this.#awaitsList = true
    this.#arm()
    try {
      target.awaitList(this)
    } catch (error) {
      this.#giveUp(error)
    }
  }

  /** Sends the first attempt, and starts or schedules the parallel ones. */
  #begin(nowMs: number): void {
    if (this.#settled) return
    const { target, policy } = this.request
    this.#recorder?.lookedUp(target, nowMs)
    policy.budget?.onCall(nowMs)
    this.#next(nowMs)

    // A call for one given instance has no parallel attempts, nor has one with an upload or a function argument.
    if (this.request.only !== undefined || hasLiveArguments(this.request)) return

    if (policy.choices.mode === 'forking') {
      const width = this.#attempts.forkingWidth
      for (let fork = 1; fork < width && !this.#settled; fork++) this.#beginParallel(nowMs)
    } else if (policy.choices.hedge !== undefined) {
      this.#hedgeAtMs = nowMs + this.#attempts.hedgeDelayMs
      if (!this.#settled) this.#arm()
    }
  }

  /** Starts the next attempt, or fails the call if no instance is available. */
  #next(nowMs: number): void {
    if (this.#settled) return
    const fits = this.#retryState?.candidates(nowMs)
    const attempt = this.#attempts.begin(nowMs, this.#world.random, fits)
    if (this.#send(attempt, nowMs)) return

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

  #beginParallel(nowMs: number): void {
    this.#send(this.#attempts.beginParallel(nowMs, this.#world.random), nowMs)
  }

  #hedge(nowMs: number): void {
    this.#hedgeAtMs = Number.POSITIVE_INFINITY
    if (this.#attempts.mayHedge(nowMs, this.#deadlineMs)) this.#beginParallel(nowMs)
  }

  /** Returns false if there is no attempt to send. */
  #send(attempt: Attempt | undefined, nowMs: number): boolean {
    if (attempt === undefined) return false
    this.#stream?.reset()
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

  /** True once stream messages were sent or received. The call cannot be retried then. */
  get #irrevocable(): boolean {
    return this.#upload?.started === true || (this.messages?.received ?? 0) > 0
  }

  /** An attempt has failed. Once no parallel attempt is in flight, the call mode decides the next step. */
  #continue(attempt: Attempt, error: FenbuError, worthwhile: boolean, pushBackMs: number | undefined): void {
    const retryState = this.#retry()
    retryState.failed(attempt, error)
    if (this.#attempts.newest !== undefined) return

    const nowMs = this.#now()
    const mayRetry = worthwhile && !this.#irrevocable && retryState.possible
    const step = retryState.stepAfter(attempt, mayRetry, pushBackMs, nowMs)
    this.#follow(step, error, nowMs)
  }

  /** Fails the call outside any attempt: not admitted, no list, no instance, or out of time. */
  #giveUp(error: unknown): void {
    if (this.#settled) return
    const nowMs = this.#now()
    this.#follow(this.#retry().stepAtEnd(nowMs), error, nowMs)
  }

  /** Takes the step that the call mode has chosen after `error`. */
  #follow(step: NextStep, error: unknown, nowMs: number): void {
    const { policy, mayFallBack } = this.request
    // No substitute can replace a stream that the caller has already received.
    const mayBeReplaced = mayFallBack && this.messages === undefined

    if (step.type === 'retry') this.#retryAfter(step.afterMs, nowMs)
    else if (!mayBeReplaced) this.#fail(error)
    else if (step.type === 'later' && !hasLiveArguments(this.request)) this.#failBack(step.afterMs, error)
    else if (policy.fallback !== undefined) this.#degrade(policy.fallback, error)
    else if (step.type === 'fail') this.#fail(error)
    else this.#resolveDegraded(undefined, policy.choices.mode === 'failback' ? 'failback' : 'failsafe', error)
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

  /** Gives the caller an empty result, and repeats the call in the background, where the caller can no longer cancel it. */
  #failBack(delayMs: number, error: unknown): void {
    const request = { ...this.request, earlier: this.#attempts.count, signal: undefined, parent: undefined }
    request.target.failback.schedule(delayMs, () => this.#world.retryInBackground(request))
    this.#resolveDegraded(undefined, 'failback', error)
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
    const isStreamOpen = this.#stream?.open === true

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
    const error = this.#withOverallOutcome(reason)
    this.messages?.abort(error)
    this.#fail(error)
  }

  #fail(reason: unknown): void {
    if (this.#settled) return
    const error = this.#withOverallOutcome(reason)
    this.#settle()
    this.#recordFailure(error)
    if (this.#stream?.messages !== undefined) this.#stream.fail(error)
    else this.#reject(error)
  }

  /** Resolves the call with a substitute instead of an error. */
  #resolveDegraded(value: unknown, how: CallTrace['degraded'], error: unknown): void {
    this.#settle()
    this.#recorder?.degraded(how)
    if (how !== undefined) this.request.policy.counters.countDegraded(how)
    if (error === undefined) this.#succeeded(this.#now(), 'not-executed')
    else this.#recordFailure(this.#withOverallOutcome(error))
    this.#resolve(value)
  }

  /** Settles the call with the result or the error of its fallback. */
  #degrade(fallback: NonNullable<MethodPolicy['fallback']>, reason: unknown): void {
    const error = this.#withOverallOutcome(reason)

    // The fallback receives the arguments, and may read an upload that was never sent. So the upload is released after the
    // fallback, and not by `#settle`.
    const upload = this.#upload
    upload?.stop()
    const request = upload?.started ? withSentUpload(this.request) : this.request
    this.#upload = undefined

    this.#settle()
    this.#recorder?.degraded('fallback')
    this.request.policy.counters.countDegraded('fallback')
    this.#recordFailure(error)

    // The fallback is the application's code, so it runs in the caller's async context.
    this.request.context
      .run(() => fallback.answer(this.#now(), request, error))
      .finally(() => upload?.release())
      .then(this.#resolve, (failure: unknown) => this.#reject(this.#withOverallOutcome(failure)))
  }

  #succeeded(nowMs: number, outcome: Outcome): void {
    this.request.policy.counters.calls.ended(OK_CODE, (nowMs - this.#startMs) * 1000)
    this.request.policy.overloadWarning.endedInTime()
    this.#recorder?.ended('ok', outcome)
  }

  #recordFailure(error: unknown): void {
    const code = isFenbuError(error) ? error.code : 'aborted'
    this.request.policy.counters.calls.ended(code, (this.#now() - this.#startMs) * 1000)
    if (isFenbuError(error)) this.#recorder?.ended(error.code, error.outcome, error)
    else this.#recorder?.ended('aborted', 'unknown', error)
    this.#countForOverloadWarning(error)
  }

  #countForOverloadWarning(error: unknown): void {
    // A fenbu provider sees its timeouts and knows its own options, so it gives the better advice.
    const { policy, deadlineMs } = this.request
    if (policy.permits === undefined && this.#world.foreign === undefined) return

    // A call that had expired at its start has not waited here, and a stream has opened in time.
    if (this.#startMs >= deadlineMs || this.#stream !== undefined) return

    const nowMs = this.#now()
    const hasRun = isFenbuError(error) && error.outcome !== 'not-executed' && error.code !== 'RPC_CANCELLED'
    if (this.#isExpiring(nowMs)) policy.overloadWarning.timedOut(nowMs, this.request)
    else if (hasRun) policy.overloadWarning.endedInTime()
  }

  #streamOpened(attempt: Attempt): OpenStream {
    this.#stream ??= new OpenStream(this.request)
    this.#stream.opened(attempt, this.#now())
    return this.#stream
  }

  #armStream(stream: OpenStream): void {
    const establishAtMs = this.#attempts.newest?.establishAtMs ?? Number.POSITIVE_INFINITY
    this.#wakeAt(Math.min(stream.checkAtMs(this.#reading), establishAtMs))
  }

  #checkStream(nowMs: number, stream: OpenStream): void {
    const attempt = this.#attempts.newest
    if (attempt !== undefined && nowMs >= attempt.establishAtMs) attempt.establish(nowMs)
    if (nowMs < stream.checkAtMs(this.#reading)) this.#armStream(stream)
    else this.abort(streamUnread(this.request))
  }

  /** The caller stopped reading. The handler sees a cancellation, but the call counts as successful. */
  #unread(): void {
    if (this.#settled) return
    const nowMs = this.#now()
    this.#attempts.withdrawAll('aborted', 'ok', 'ok', nowMs)
    this.#settle()
    this.#succeeded(nowMs, 'executed')
  }

  /** Every error passes this before it reaches the caller, a fallback or the call trace. */
  #withOverallOutcome(error: unknown): unknown {
    return withOverallOutcome(error, this.#attempts.mayHaveRun)
  }

  /** Releases everything that the call holds, and removes it from everything that refers to it. */
  #settle(): void {
    this.#settled = true
    this.#world.deadlines.remove(this)
    if (this.#admission !== undefined) {
      const nowMs = this.#now()
      this.#admission.end(nowMs, this.#isExpiring(nowMs))
    }

    if (this.messages !== undefined) {
      this.#world.streams--
      this.#recorder?.streamed(this.messages.received)
    }
    this.#upload?.stop()
    this.#upload?.release()

    const { target, signal, parent } = this.request
    if (this.#awaitsList) target.forget(this)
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
    if (this.#admission !== undefined) atMs = Math.min(atMs, this.#admission.dueMs)
    this.#wakeAt(atMs)
  }

  #wakeAt(atMs: number): void {
    this.#world.deadlines.remove(this)
    this.#world.deadlines.add(this, Math.min(atMs, this.#deadlineMs))
  }
}
