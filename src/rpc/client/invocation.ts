import { type FenbuError, isFenbuError, type Outcome } from '../../base/index.ts'
import type { AttemptOutcome, NextStep } from '../../governance/index.ts'
import { Turn, type TurnTaker } from '../admission.ts'
import type { DependentCall } from '../call-context.ts'
import { type Deadline, OK_CODE, rpcError } from '../core/index.ts'
import type { DeadlineTimer } from '../deadline-timer.ts'
import { IncomingMessages } from '../incoming-messages.ts'
import type { Line } from '../line.ts'
import type { RpcWorld } from '../world.ts'
import { unwatchSignal, watchSignal } from './abort-watch.ts'
import { type Attempt, type AttemptedCall, outcomeOf } from './attempt.ts'
import { Attempts } from './attempts.ts'
import { hearsByReading, type StreamSource } from './call.ts'
import {
  isAStream,
  noStreamAgain,
  openForTooLong,
  readByNobody,
  readNoMore,
  unansweredInTime,
} from './call-errors.ts'
import type { Journey } from './journey.ts'
import type { JourneyRecorder } from './journey-recorder.ts'
import { OpenStream } from './open-stream.ts'
import type { MethodPolicy } from './policies.ts'
import { pushBackOf, refusalOf } from './refusal.ts'
import { Repetition } from './repetition.ts'
import { isTiedToOne, nameOf, type Request } from './request.ts'
import type { ListWaiter } from './service-target.ts'
import { Upload, type UploadingCall } from './upload.ts'

/** What all invocations of a client share. */
export interface InvocationWorld extends Pick<RpcWorld, 'clock' | 'random'> {
  readonly deadlines: DeadlineTimer<Invocation>
  /** Makes a call again for which nobody waits. */
  again(request: Request): void
  /** Streams that are open. */
  streams: number
}

/**
 * One call of a consumer from the moment it is made until it is settled: its turn, its attempts, its one deadline.
 * Whatever happens to it comes in as one of the methods below; what follows a failed attempt is its mode's to say.
 */
export class Invocation
  implements AttemptedCall, Deadline, DependentCall, ListWaiter, StreamSource, TurnTaker, UploadingCall
{
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  /** What the caller holds; undefined while it is being made. */
  promise: Promise<unknown> | undefined
  readonly request: Request
  readonly #world: InvocationWorld
  readonly #resolve: (value: unknown) => void
  readonly #reject: (error: unknown) => void
  readonly #recorder: JourneyRecorder | undefined
  #turn: Turn | undefined
  readonly #attempts: Attempts
  /** Made when an attempt fails, or the call without one. */
  #repetition: Repetition | undefined
  #stream: OpenStream | undefined
  #settled = false
  #awaitsList = false
  /** When the next attempt begins after a push-back, or one beside a slow first one. */
  #againAtMs: number = Number.POSITIVE_INFINITY
  #hedgeAtMs: number = Number.POSITIVE_INFINITY
  #upload: Upload | undefined
  #startMs = 0
  #taken = false

  constructor(
    world: InvocationWorld,
    request: Request,
    resolve: (value: unknown) => void,
    reject: (error: unknown) => void,
    recorder: JourneyRecorder | undefined,
  ) {
    this.#world = world
    this.request = request
    this.#resolve = resolve
    this.#reject = reject
    this.#recorder = recorder
    this.#attempts = new Attempts(this, recorder)
    if (request.upload !== undefined) this.#upload = new Upload(request.upload, this)
  }

  get messages(): IncomingMessages | undefined {
    return this.#stream?.messages
  }

  /** Where it lies now. */
  get #deadlineMs(): number {
    return this.#stream === undefined ? this.request.deadlineMs : this.#stream.deadlineMs
  }

  taken(): void {
    this.#taken = true
  }

  stop(): void {
    this.abort(readNoMore(this.request))
  }

  /** Makes the first attempt: at once if its turn is now and the instances are known. */
  start(nowMs: number): void {
    this.#startMs = nowMs
    this.#followCancellation()
    if (this.#settled) return
    const { choices, limits, places } = this.request.policy
    if (nowMs >= this.#deadlineMs) this.#timeOut()
    else if (choices.mock !== undefined) this.#give(choices.mock.value, 'mock', undefined)
    else if (limits === undefined && places === undefined) this.#lookUp(nowMs)
    else {
      this.#turn = new Turn(limits, places, this, nameOf(this.request))
      this.request.policy.figures.asked++
      if (this.#mayGo((turn) => turn.take(nowMs, this.request.key))) this.#lookUp(nowMs)
      else if (!this.#settled) this.#arm()
    }
  }

  admitted(): void {
    if (this.#settled) return
    this.#recorder?.admitted()
    this.#lookUp(this.#now())
  }

  listed(): void {
    this.#begin(this.#now())
  }

  unlisted(reason: unknown): void {
    this.#giveUp(reason)
  }

  opened(attempt: Attempt, line: Line, callId: number, handlerMicros: number): void {
    this.#attempts.withdrawOthers(attempt, this.#now())
    this.#recorder?.opened()
    attempt.record?.opened(handlerMicros)
    const before = this.messages
    const stream = this.#streamOpened(attempt)
    stream.messages = new IncomingMessages(line, callId, { stopped: () => this.#unread() }, before)
    this.#wakeAt(stream.lookAtMs(this.#taken))
    if (before !== undefined) return
    this.#world.streams++
    if (this.promise !== undefined) hearsByReading(this.promise)
    this.#reject(isAStream(this.request))
  }

  streamEnded(attempt: Attempt): void {
    // Whether or not anybody ever reads what is left, it takes no credit from others.
    this.messages?.detach()
    const nowMs = this.#now()
    this.#attempts.ended(attempt, 'ok', 'ok', undefined, nowMs)
    this.#settle()
    this.#succeeded(nowMs, 'executed')
  }

  granted(attempt: Attempt, line: Line, callId: number, bytes: number): void {
    if (this.#upload === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `CREDIT for call ${callId}, which sends no stream`)
    if (!this.#upload.started) this.#wakeAt(this.#streamOpened(attempt).lookAtMs(this.#taken))
    this.#upload.granted(line, callId, bytes)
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
    this.messages?.abort(error)
    this.#fail(error)
  }

  answered(attempt: Attempt, value: unknown, handlerMicros: number): void {
    if (this.messages !== undefined) {
      this.answeredError(attempt, noStreamAgain(this.request), handlerMicros)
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

  answeredError(attempt: Attempt, error: FenbuError, handlerMicros: number | undefined): void {
    const outcome = outcomeOf(error, handlerMicros)
    const nowMs = this.#now()
    this.#attempts.ended(attempt, error.code, outcome, handlerMicros, nowMs)
    if (outcome === 'error') this.#repeat().ran()
    if (outcome === 'ok') {
      if (this.#attempts.running.some(({ written }) => written)) this.#repeat().ran()
      this.#attempts.withdrawOthers(undefined, nowMs)
    }
    // Nobody asks again for it, but whoever runs beside may still answer.
    if (this.#attempts.newest !== undefined) return
    if (outcome === 'error') this.#giveUp(error)
    else this.#fail(error)
  }

  refused(attempt: Attempt, error: FenbuError): void {
    const nowMs = this.#now()
    this.#attempts.ended(attempt, error.code, 'refused', undefined, nowMs)
    const repetition = this.#repeat()
    const pushBackMs = repetition.pushedBack(attempt.instance, pushBackOf(error), nowMs)
    const worthwhile = pushBackMs !== undefined || repetition.untried
    this.#continue(attempt, refusalOf(error), true, worthwhile, pushBackMs)
  }

  failed(attempt: Attempt, error: FenbuError, surelyNotRun: boolean, outcome: AttemptOutcome): void {
    this.#attempts.ended(attempt, error.code, outcome, undefined, this.#now())
    this.#continue(attempt, error, surelyNotRun, true, undefined)
  }

  /** The caller gave up, or the call on whose behalf this one was made ended. */
  abort(reason: unknown): void {
    if (this.#settled) return
    this.#attempts.withdrawAll('aborted', 'aborted', 'withdrawn', this.#now())
    this.messages?.abort(reason)
    this.#fail(reason)
  }

  /** A moment that was waited for has come. */
  due(): void {
    if (this.#settled) return
    const nowMs = this.#now()
    if (nowMs >= this.#deadlineMs) this.#timeOut()
    else if (this.#stream?.open) this.#lookAfterReader(nowMs, this.#stream)
    else {
      this.#proceed(nowMs)
      if (!this.#settled && !this.#stream?.open) this.#arm()
    }
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }

  #proceed(nowMs: number): void {
    if (this.#turn !== undefined && this.#mayGo((turn) => turn.due(nowMs))) this.admitted()
    if (nowMs >= this.#againAtMs) {
      this.#againAtMs = Number.POSITIVE_INFINITY
      this.#next(nowMs)
    }
    if (nowMs >= this.#hedgeAtMs) this.#hedge(nowMs)
    if (this.#attempts.newest !== undefined) this.#lookAfter(this.#attempts.newest, nowMs)
    for (const attempt of this.#attempts.beside) this.#lookAfter(attempt, nowMs)
  }

  /** True if limits and bulkhead let the call go on now. */
  #mayGo(ask: (turn: Turn) => boolean): boolean {
    try {
      return ask(this.#turn!)
    } catch (refusal) {
      this.request.policy.figures.refused(refusal)
      this.#giveUp(refusal)
      return false
    }
  }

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

  #begin(nowMs: number): void {
    if (this.#settled) return
    const { target, policy } = this.request
    this.#recorder?.looked(target, nowMs)
    policy.budget?.onCall(nowMs)
    this.#next(nowMs)
    if (this.request.only !== undefined || isTiedToOne(this.request)) return
    if (policy.choices.mode === 'forking') {
      const width = this.#attempts.forkingWidth
      for (let fork = 1; fork < width && !this.#settled; fork++) this.#beginBeside(nowMs)
    } else if (policy.choices.hedge !== undefined) {
      this.#hedgeAtMs = nowMs + this.#attempts.hedgeDelayMs
      if (!this.#settled) this.#arm()
    }
  }

  /** Begins the next attempt; without an instance for it the call has failed. */
  #next(nowMs: number): void {
    if (this.#settled) return
    const fits = this.#repetition?.candidates(nowMs)
    if (this.#send(this.#attempts.begin(nowMs, this.#world.random, fits), nowMs)) return
    // Routing may leave only those that asked for patience.
    const againAtMs = this.#repetition?.patienceEndsMs(nowMs) ?? Number.POSITIVE_INFINITY
    if (againAtMs < this.#deadlineMs) {
      this.#againAtMs = againAtMs
      this.#arm()
      return
    }
    const { target, method, policy } = this.request
    this.#giveUp(this.#repetition?.lastError ?? target.noInstance(policy, method, nowMs))
  }

  #beginBeside(nowMs: number): void {
    this.#send(this.#attempts.beginBeside(nowMs, this.#world.random), nowMs)
  }

  #hedge(nowMs: number): void {
    this.#hedgeAtMs = Number.POSITIVE_INFINITY
    if (this.#attempts.mayHedge(nowMs, this.#deadlineMs)) this.#beginBeside(nowMs)
  }

  /** False if there is nobody to send it to. */
  #send(attempt: Attempt | undefined, nowMs: number): boolean {
    if (attempt === undefined) return false
    this.#stream?.begunAgain()
    this.#arm()
    attempt.send(nowMs)
    return true
  }

  #repeat(): Repetition {
    this.#repetition ??= new Repetition(this.request, this.#attempts)
    return this.#repetition
  }

  /** What the caller sent or was given cannot be taken back. */
  get #irrevocable(): boolean {
    return this.#upload?.started === true || (this.messages?.received ?? 0) > 0
  }

  /** An attempt is over: the mode says what follows, once none is under way beside it. */
  #continue(
    attempt: Attempt,
    error: FenbuError,
    surelyNotRun: boolean,
    worthwhile: boolean,
    pushBackMs: number | undefined,
  ): void {
    const repetition = this.#repeat()
    repetition.failed(attempt, error, surelyNotRun)
    if (this.#attempts.newest !== undefined) return
    const nowMs = this.#now()
    const again = worthwhile && !this.#irrevocable && repetition.possible
    this.#follow(repetition.stepAfter(attempt, surelyNotRun, again, pushBackMs, nowMs), error, nowMs)
  }

  /** It failed without an attempt that could say so: no turn, no list, no instance, no time. */
  #giveUp(error: unknown): void {
    if (this.#settled) return
    const nowMs = this.#now()
    this.#follow(this.#repeat().stepAtEnd(nowMs), error, nowMs)
  }

  #follow(step: NextStep, error: unknown, nowMs: number): void {
    const { policy, target, mayFallBack } = this.request
    if (step.type === 'retry') {
      this.#againAtMs = nowMs + step.afterMs
      if (step.afterMs > 0) this.#arm()
      else {
        this.#againAtMs = Number.POSITIVE_INFINITY
        this.#next(nowMs)
      }
    } else if (!mayFallBack) this.#fail(error)
    else if (step.type === 'later' && this.messages === undefined && !isTiedToOne(this.request)) {
      const request = { ...this.request, earlier: this.#attempts.count, signal: undefined, parent: undefined }
      target.failback.later(step.afterMs, () => this.#world.again(request))
      this.#give(undefined, 'failback', error)
    } else if (this.messages !== undefined) this.#fail(error)
    else if (policy.fallback !== undefined) this.#degrade(policy.fallback, error)
    else if (step.type === 'fail') this.#fail(error)
    else this.#give(undefined, policy.choices.mode === 'failback' ? 'failback' : 'failsafe', error)
  }

  #lookAfter(attempt: Attempt, nowMs: number): void {
    if (attempt.over || nowMs < attempt.lookAtMs || !attempt.foundSilent(nowMs)) return
    const { written } = attempt
    if (this.#irrevocable || !this.#repeat().mayLeave(attempt, nowMs)) return
    attempt.withdraw('silent')
    this.failed(attempt, attempt.silence(nowMs), !written, 'failed')
  }

  #timeOut(): void {
    const nowMs = this.#now()
    const repetition = this.#repeat()
    const { running } = this.#attempts
    const open = this.#stream?.open === true
    for (const attempt of running) {
      if (attempt.written) repetition.ran()
      attempt.withdraw('deadline')
      const outcome = open ? 'withdrawn' : attempt.showsLife() ? 'late' : 'failed'
      this.#attempts.ended(attempt, 'RPC_DEADLINE_EXCEEDED', outcome, undefined, nowMs)
    }
    const error = open
      ? openForTooLong(this.request, repetition.mayHaveRun)
      : unansweredInTime(this.request, running[0], repetition.mayHaveRun)
    this.messages?.abort(error)
    this.#giveUp(error)
  }

  #fail(reason: unknown): void {
    if (this.#settled) return
    const error = this.#withWholeOutcome(reason)
    this.#settle()
    this.#tell(error)
    if (this.#stream?.messages !== undefined) this.#stream.fail(error)
    else this.#reject(error)
  }

  /** The caller gets something else instead of a failure. */
  #give(value: unknown, how: Journey['degraded'], error: unknown): void {
    this.#settle()
    this.#recorder?.degraded(how)
    if (how !== undefined) this.request.policy.figures.gave(how)
    if (error === undefined) this.#succeeded(this.#now(), 'not-executed')
    else this.#tell(this.#withWholeOutcome(error))
    this.#resolve(value)
  }

  #degrade(fallback: NonNullable<MethodPolicy['fallback']>, reason: unknown): void {
    const error = this.#withWholeOutcome(reason)
    this.#settle()
    this.#recorder?.degraded('fallback')
    this.request.policy.figures.gave('fallback')
    this.#tell(error)
    fallback.answer(this.#now(), this.request, error).then(this.#resolve, this.#reject)
  }

  #succeeded(nowMs: number, outcome: Outcome): void {
    this.request.policy.figures.calls.ended(OK_CODE, (nowMs - this.#startMs) * 1000)
    this.#recorder?.ended('ok', outcome)
  }

  #tell(error: unknown): void {
    const code = isFenbuError(error) ? error.code : 'aborted'
    this.request.policy.figures.calls.ended(code, (this.#now() - this.#startMs) * 1000)
    if (isFenbuError(error)) this.#recorder?.ended(error.code, error.outcome, error)
    else this.#recorder?.ended('aborted', 'unknown', error)
  }

  #streamOpened(attempt: Attempt): OpenStream {
    this.#stream ??= new OpenStream(this.request)
    this.#stream.opened(attempt, this.#now())
    return this.#stream
  }

  #lookAfterReader(nowMs: number, stream: OpenStream): void {
    const lookAtMs = stream.lookAtMs(this.#taken)
    if (nowMs < lookAtMs) this.#wakeAt(lookAtMs)
    else this.abort(readByNobody(this.request))
  }

  /** The caller reads no more: for the handler that is a cancellation, for the caller no failure. */
  #unread(): void {
    if (this.#settled) return
    const nowMs = this.#now()
    this.#attempts.withdrawAll('aborted', 'ok', 'ok', nowMs)
    this.#settle()
    this.#succeeded(nowMs, 'executed')
  }

  #withWholeOutcome(error: unknown): unknown {
    return this.#repetition === undefined ? error : this.#repetition.withWholeOutcome(error)
  }

  #settle(): void {
    this.#settled = true
    this.#world.deadlines.remove(this)
    this.#turn?.end()
    if (this.messages !== undefined) {
      this.#world.streams--
      this.#recorder?.streamed(this.messages.received)
    }
    this.#upload?.stop()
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

  /** Wakes at the next moment that anything of it is due. */
  #arm(): void {
    let atMs = Math.min(this.#againAtMs, this.#hedgeAtMs, this.#attempts.lookAtMs)
    if (this.#turn !== undefined) atMs = Math.min(atMs, this.#turn.dueMs)
    this.#wakeAt(atMs)
  }

  #wakeAt(atMs: number): void {
    this.#world.deadlines.remove(this)
    this.#world.deadlines.add(this, Math.min(atMs, this.#deadlineMs))
  }
}
