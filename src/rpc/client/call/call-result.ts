import { isFenbuError, type Outcome, withOverallOutcome } from '../../../platform/base/index.ts'
import { OK_CODE } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { ChannelWorld } from '../connection/channel-world.ts'
import type { CallTrace } from '../monitoring/call-trace.ts'
import type { CallTraceRecorder } from '../monitoring/call-trace-recorder.ts'
import type { MethodPolicy } from '../policies.ts'
import type { Attempts } from './attempts.ts'
import { isExpiring, type Request } from './request.ts'
import { type Upload, withSentUpload } from './upload.ts'

export type ResultWorld = Pick<RpcWorld, 'clock'> & Pick<ChannelWorld, 'foreign'>

/** Reports the end of a call to its counters and its trace, and gives the caller a value, a substitute or an error. */
export class CallResult {
  /** The functions that settle the caller's promise. */
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
  /** The start of the call, in monotonic ms. */
  startMs = 0
  /** True once a stream has opened, which shows that the provider has responded in time. */
  hasStreamed = false
  readonly #world: ResultWorld
  readonly #request: Request
  readonly #attempts: Attempts
  readonly #recorder: CallTraceRecorder | undefined

  constructor(
    world: ResultWorld,
    request: Request,
    attempts: Attempts,
    recorder: CallTraceRecorder | undefined,
    resolve: (value: unknown) => void,
    reject: (error: unknown) => void,
  ) {
    this.#world = world
    this.#request = request
    this.#attempts = attempts
    this.#recorder = recorder
    this.resolve = resolve
    this.reject = reject
  }

  /** Every error passes this before it reaches the caller, a fallback or the call trace. */
  withOverallOutcome(error: unknown): unknown {
    return withOverallOutcome(error, this.#attempts.mayHaveRun)
  }

  /** Resolves the call with the provider's value. */
  answer(value: unknown, nowMs: number): void {
    this.recordSuccess(nowMs, 'executed')
    this.#request.policy.fallback?.keep(nowMs, this.#request, value)
    this.resolve(value)
  }

  /** Resolves the call with the mock of a rule, without an attempt. */
  answerWithMock(value: unknown): void {
    this.#recordDegraded('mock')
    this.recordSuccess(this.#world.clock.monotonicMs(), 'not-executed')
    this.resolve(value)
  }

  /** Settles the call with the result or the error of its fallback. That may read an unsent upload, which is released after it. */
  fallBack(
    fallback: NonNullable<MethodPolicy['fallback']>,
    error: unknown,
    upload: Upload | undefined,
  ): void {
    const request = upload?.started ? withSentUpload(this.#request) : this.#request
    this.#recordDegraded('fallback')
    this.recordFailure(error)

    // The fallback is the application's code, so it runs in the caller's async context.
    this.#request.context
      .run(() => fallback.answer(this.#world.clock.monotonicMs(), request, error))
      .finally(() => upload?.release())
      .then(this.resolve, (failure: unknown) => this.reject(this.withOverallOutcome(failure)))
  }

  recordSuccess(nowMs: number, outcome: Outcome): void {
    const { counters, overloadWarning } = this.#request.policy
    counters.calls.ended(OK_CODE, (nowMs - this.startMs) * 1000)
    overloadWarning.endedInTime()
    this.#recorder?.ended('ok', outcome)
  }

  recordFailure(error: unknown): void {
    const nowMs = this.#world.clock.monotonicMs()
    const code = isFenbuError(error) ? error.code : 'aborted'
    this.#request.policy.counters.calls.ended(code, (nowMs - this.startMs) * 1000)
    this.#recorder?.ended(code, isFenbuError(error) ? error.outcome : 'unknown', error)
    this.#countForOverloadWarning(error, nowMs)
  }

  #recordDegraded(how: NonNullable<CallTrace['degraded']>): void {
    this.#recorder?.degraded(how)
    this.#request.policy.counters.countDegraded(how)
  }

  #countForOverloadWarning(error: unknown, nowMs: number): void {
    // A fenbu provider sees its timeouts and knows its own options, so it gives the better advice.
    const { policy, deadlineMs } = this.#request
    if (policy.permits === undefined && this.#world.foreign === undefined) return

    // A call that had expired at its start has not waited here.
    if (this.startMs >= deadlineMs || this.hasStreamed) return

    const hasRun = isFenbuError(error) && error.outcome !== 'not-executed' && error.code !== 'RPC_CANCELLED'
    if (isExpiring(this.#request, nowMs)) policy.overloadWarning.timedOut(nowMs, this.#request)
    else if (hasRun) policy.overloadWarning.endedInTime()
  }
}
