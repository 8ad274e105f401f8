import type { LockWorld } from '../world.ts'
import { CancellationToken } from './cancellation-token.ts'

/** How long somebody is willing to wait: for a time, until the locks are closed, until a signal aborts. */
export class WaitLimit {
  readonly cancellation: CancellationToken = new CancellationToken()
  readonly timeoutMs: number
  /** There is a queue, and this one stands in it: from now on it is others who make it wait. */
  queued = false
  readonly #end: () => void

  /** `late` makes the reason once the time is over. With a time of 0 only what needs no waiting is taken. */
  constructor(
    world: LockWorld,
    timeoutMs: number,
    closed: CancellationToken,
    signals: readonly AbortSignal[],
    timeoutError: (queued: boolean) => Error,
  ) {
    const unsubscribe = closed.onCancel((reason) => this.#cancel(reason))
    const onAbort = (): void => this.#cancel(signals.find(({ aborted }) => aborted)?.reason)
    for (const signal of signals) signal.addEventListener('abort', onAbort)
    if (signals.some(({ aborted }) => aborted)) onAbort()
    const timer =
      timeoutMs > 0 && Number.isFinite(timeoutMs)
        ? world.timers.after(timeoutMs, () => this.#cancel(timeoutError(this.queued)))
        : undefined
    this.timeoutMs = timeoutMs
    this.#end = () => {
      timer?.cancel()
      unsubscribe()
      for (const signal of signals) signal.removeEventListener('abort', onAbort)
    }
  }

  /** Of what comes first: the promise, or the end of the patience, which rejects. */
  await<Value>(promise: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const unsubscribe = this.cancellation.onCancel(reject)
      void promise.then(resolve, reject).then(unsubscribe)
    })
  }

  end(): void {
    this.#end()
  }

  #cancel(reason: unknown): void {
    this.cancellation.cancel(() => reason)
  }
}
