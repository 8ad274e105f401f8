import { unwatchSignal, watchSignal } from '../../../platform/base/index.ts'
import { guardListeners } from '../../../platform/telemetry/index.ts'
import { ambientCall, backInCall, type DependentCall } from '../../call-context.ts'

/**
 * The cancellation of a call that passes through interceptors. It comes from the caller's signal or from the parent call,
 * whose handler has made this call. The interceptors see it as `call.signal`.
 */
export class InterceptedCancellation {
  readonly #callerSignal: AbortSignal | undefined
  readonly #parent = ambientCall()
  #aborted: { readonly reason: unknown } | undefined
  #controller: AbortController | undefined

  /** Must be called in the async context of the caller. */
  constructor(callerSignal: AbortSignal | undefined) {
    this.#callerSignal = callerSignal
  }

  get isAborted(): boolean {
    return this.#aborted !== undefined
  }

  /** The signal for the interceptors. It is created on first use, because a signal costs more than the rest of a call. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      guardListeners(this.#controller.signal)
    }
    if (this.#aborted !== undefined) this.#controller.abort(this.#aborted.reason)
    return this.#controller.signal
  }

  throwIfAborted(): void {
    if (this.#aborted !== undefined) throw this.#aborted.reason
  }

  /** Records the reason, and aborts the signal of the interceptors. */
  abort(reason: unknown): void {
    this.#aborted = { reason }
    this.#controller?.abort(reason)
  }

  /** Makes the caller's signal and the parent call abort `call`, until `unwatch`. */
  watch(call: DependentCall): void {
    const signal = this.#callerSignal
    if (signal?.aborted) call.abort(signal.reason)
    else if (signal !== undefined) watchSignal(signal, call)

    if (this.#parent?.ended === false) this.#parent.attach(call)
  }

  unwatch(call: DependentCall): void {
    if (this.#callerSignal !== undefined) unwatchSignal(this.#callerSignal, call)
    this.#parent?.detach(call)
  }

  /**
   * Runs `start` under the parent of this call. An interceptor may call `next` from a queue, in the async context of another
   * request, and the inner call must not inherit the deadline or the cancellation of that request.
   */
  underParent<Result>(start: () => Result): Result {
    return backInCall(this.#parent, start)
  }
}
