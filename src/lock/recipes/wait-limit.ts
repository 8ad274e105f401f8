import { abortableWait, onAbort, type Timer } from '../../platform/base/index.ts'
import type { LockWorld } from '../world.ts'
import { CancellationToken } from './cancellation-token.ts'

/** Everything that ends the wait for a lock: the acquire timeout, the caller's signals, and `close()`. */
export class WaitLimit {
  readonly cancellation: CancellationToken = new CancellationToken()
  readonly timeoutMs: number
  /** The monotonic time of the timeout. */
  readonly deadlineMs: number
  /** True once the request waits behind others. A timeout then means contention, not an unreachable engine. */
  queued = false
  /** The error of the latest attempt to enqueue. */
  lastFailure: unknown
  readonly #timer: Timer | undefined
  readonly #removeListeners: (() => void)[]

  /**
   * `timeoutError` creates the error of a timeout. A `timeoutMs` of 0 sets no timer: callers treat it as a try-lock.
   */
  constructor(
    world: LockWorld,
    timeoutMs: number,
    closed: CancellationToken,
    signals: readonly AbortSignal[],
    timeoutError: (limit: WaitLimit) => Error,
  ) {
    const cancel = (reason: unknown): void => this.cancellation.cancel(() => reason)
    this.#removeListeners = [closed.onCancel(cancel)]
    for (const signal of signals) this.#removeListeners.push(onAbort(signal, cancel))
    if (timeoutMs > 0 && Number.isFinite(timeoutMs))
      this.#timer = world.timers.after(timeoutMs, () => cancel(timeoutError(this)))
    this.timeoutMs = timeoutMs
    this.deadlineMs = world.clock.monotonicMs() + timeoutMs
  }

  /** Settles like the promise, or rejects if the wait is cancelled first. */
  await<Value>(promise: Promise<Value>): Promise<Value> {
    return abortableWait(undefined, (resolve, reject) => {
      promise.then(resolve, reject)
      return this.cancellation.onCancel(reject)
    })
  }

  end(): void {
    this.#timer?.cancel()
    for (const remove of this.#removeListeners) remove()
  }
}
