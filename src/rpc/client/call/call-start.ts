import type { Clock } from '../../../platform/base/index.ts'
import { Admission, type AdmissionWaiter } from '../../policy/admission.ts'
import type { ListWaiter } from '../discovery/service-target.ts'
import type { CallTraceRecorder } from '../monitoring/call-trace-recorder.ts'
import { nameOf, type Request } from './request.ts'

/** The call that a `CallStart` belongs to. */
export interface StartingCall {
  /** The call is admitted and its instances are known, so it sends its first attempt. */
  begin(nowMs: number): void
  /** The call was refused, or has no instance list. */
  giveUp(error: unknown): void
  /** Sets the call's timer, which must fire at `CallStart.dueMs` at the latest. */
  arm(): void
  /** Does what the call's timer would do. */
  due(): void
}

/**
 * The waits of a call before its first attempt: for the client's rate limits and bulkhead, and then for the instance list.
 * A call without limits whose instances are known needs none.
 */
export class CallStart implements AdmissionWaiter, ListWaiter {
  readonly #call: StartingCall
  readonly #request: Request
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #recorder: CallTraceRecorder | undefined
  #admission: Admission | undefined
  #awaitsList = false
  #hasEnded = false

  constructor(
    call: StartingCall,
    request: Request,
    clock: Pick<Clock, 'monotonicMs'>,
    recorder: CallTraceRecorder | undefined,
  ) {
    this.#call = call
    this.#request = request
    this.#clock = clock
    this.#recorder = recorder
  }

  static isNeededFor({ policy, target }: Request): boolean {
    return policy.limits !== undefined || policy.permits !== undefined || target.list === undefined
  }

  /** The time at which the call must call `proceed`, in monotonic ms. */
  get dueMs(): number {
    return this.#admission?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /** Asks the rate limits and the bulkhead. They admit the call, refuse it, or make it wait for `admitted` or the timer. */
  start(nowMs: number): void {
    const { policy, key, deadlineMs } = this.#request
    if (policy.limits === undefined && policy.permits === undefined) {
      this.#lookUp(nowMs)
      return
    }

    const admission = new Admission(policy.limits, policy.permits, this, nameOf(this.#request))
    this.#admission = admission
    policy.counters.checked++
    if (this.#isAdmitted(() => admission.take(nowMs, key, deadlineMs))) this.#lookUp(nowMs)
    else if (!this.#hasEnded) this.#call.arm()
  }

  /** The call's timer has fired, possibly for another event. */
  proceed(nowMs: number): void {
    const admission = this.#admission
    if (admission !== undefined && this.#isAdmitted(() => admission.due(nowMs))) this.admitted()
  }

  streamOpened(): void {
    this.#admission?.streamOpened()
  }

  /** Ends the waits, and returns the call's permit. */
  end(nowMs: number, isExpiring: boolean): void {
    this.#hasEnded = true
    this.#admission?.end(nowMs, isExpiring)
    if (this.#awaitsList) this.#request.target.forget(this)
  }

  admitted(): void {
    if (this.#hasEnded) return
    this.#recorder?.admitted()
    this.#lookUp(this.#clock.monotonicMs())
  }

  due(): void {
    this.#call.due()
  }

  listed(): void {
    this.#call.begin(this.#clock.monotonicMs())
  }

  unlisted(reason: unknown): void {
    this.#call.giveUp(reason)
  }

  /** True if the rate limits and the bulkhead admit the call now. A refusal ends the call. */
  #isAdmitted(ask: () => boolean): boolean {
    try {
      return ask()
    } catch (refusal) {
      this.#request.policy.counters.refused(refusal)
      this.#call.giveUp(refusal)
      return false
    }
  }

  /** Begins the attempts if the instance list is known. Otherwise waits for `listed` or `unlisted`, until the deadline. */
  #lookUp(nowMs: number): void {
    const { target } = this.#request
    if (target.list !== undefined) {
      this.#call.begin(nowMs)
      return
    }

    this.#awaitsList = true
    this.#call.arm()
    try {
      target.awaitList(this)
    } catch (error) {
      this.#call.giveUp(error)
    }
  }
}
