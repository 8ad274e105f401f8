import type { FenbuError } from '../../../platform/base/index.ts'
import type { DependentCall } from '../../call-context.ts'
import type { Deadline } from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import type { RpcWorld } from '../../world.ts'
import { interceptorTimedOut } from './call-errors.ts'
import { type CalledMethod, timeoutMsOf } from './request.ts'

/** The calls of one client that wait for an interceptor. They share one timer. */
export class InterceptorWaits {
  readonly clock: RpcWorld['clock']
  readonly deadlines: DeadlineTimer<InterceptorWait>
  /** The waiting calls that have no response: they were not sent yet, or have failed and may be sent again. */
  readonly unanswered: Set<DependentCall> = new Set()

  constructor(world: RpcWorld) {
    this.clock = world.clock
    this.deadlines = new DeadlineTimer(world, (wait) => wait.due())
  }

  /** Fails the calls that have no response. An interceptor that has a response may still return it. */
  close(reason: FenbuError): void {
    for (const call of this.unanswered) call.abort(reason)
  }
}

/**
 * Limits the time that one call spends in its interceptors, so that an interceptor that hangs cannot hold up the caller.
 *
 * An inner call, which the last interceptor starts with `next`, has a deadline of its own. This timer therefore runs only
 * while no inner call is pending, and each response starts it again.
 */
export class InterceptorWait implements Deadline {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  readonly #waits: InterceptorWaits
  readonly #call: DependentCall
  readonly #called: CalledMethod
  /** Start and limit of the current wait, in ms. */
  #startMs: number
  #limitMs: number
  /** Number of inner calls without a response. */
  #pendingCalls = 0
  #hasEnded = false

  constructor(waits: InterceptorWaits, call: DependentCall, called: CalledMethod) {
    this.#waits = waits
    this.#call = call
    this.#called = called
    this.#startMs = waits.clock.monotonicMs()
    this.#limitMs = timeoutMsOf(called)
  }

  /** Starts the first wait, unless the interceptors have started an inner call synchronously. */
  begin(): void {
    this.#armUnanswered()
  }

  /** Replaces the limit of the current wait, because an interceptor has passed `timeoutMs` to `next`. */
  changeLimit(limitMs: number): void {
    this.#limitMs = limitMs
    this.#arm()
  }

  innerCallStarted(): void {
    this.#pendingCalls++
    this.#disarm()
  }

  /** Starts the next wait, in which the interceptors handle a value or an open stream. */
  innerCallAnswered(limitMs: number): void {
    this.#restart(limitMs)
    this.#arm()
  }

  /** Starts the next wait, in which the interceptors handle an error. */
  innerCallFailed(limitMs: number): void {
    this.#restart(limitMs)
    this.#armUnanswered()
  }

  /** Stops the timer for good, because the caller has its result or error. */
  end(): void {
    this.#hasEnded = true
    this.#disarm()
  }

  /** Called when the timer fires. */
  due(): void {
    if (this.#isWaiting) this.#call.abort(interceptorTimedOut(this.#called, this.#limitMs))
  }

  /** True if only an interceptor can continue the call. */
  get #isWaiting(): boolean {
    return !this.#hasEnded && this.#pendingCalls === 0
  }

  #restart(limitMs: number): void {
    this.#pendingCalls--
    this.#startMs = this.#waits.clock.monotonicMs()
    this.#limitMs = limitMs
  }

  #arm(): void {
    if (!this.#isWaiting) return
    this.#waits.deadlines.remove(this)
    this.#waits.deadlines.add(this, this.#startMs + this.#limitMs)
  }

  /** Like `#arm`, and lets the closing of the client fail the call. */
  #armUnanswered(): void {
    this.#arm()
    if (this.#isWaiting) this.#waits.unanswered.add(this.#call)
  }

  #disarm(): void {
    this.#waits.deadlines.remove(this)
    this.#waits.unanswered.delete(this.#call)
  }
}
