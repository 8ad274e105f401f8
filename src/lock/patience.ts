import { Ending } from './ending.ts'
import type { LockWorld } from './world.ts'

/** How long somebody is willing to wait: for a time, until the locks are closed, until a signal aborts. */
export class Patience {
  readonly limit: Ending = new Ending()
  readonly timeoutMs: number
  /** There is a queue, and this one stands in it: from now on it is others who make it wait. */
  queued = false
  readonly #end: () => void

  /** `late` makes the reason once the time is over. With a time of 0 only what needs no waiting is taken. */
  constructor(
    world: LockWorld,
    timeoutMs: number,
    closed: Ending,
    signals: readonly AbortSignal[],
    late: (queued: boolean) => Error,
  ) {
    const unsubscribe = closed.on((reason) => this.#runOut(reason))
    const onAbort = (): void => this.#runOut(signals.find(({ aborted }) => aborted)?.reason)
    for (const signal of signals) signal.addEventListener('abort', onAbort)
    if (signals.some(({ aborted }) => aborted)) onAbort()
    const timer =
      timeoutMs > 0 && Number.isFinite(timeoutMs)
        ? world.timers.after(timeoutMs, () => this.#runOut(late(this.queued)))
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
      const unsubscribe = this.limit.on(reject)
      void promise.then(resolve, reject).then(unsubscribe)
    })
  }

  end(): void {
    this.#end()
  }

  #runOut(reason: unknown): void {
    this.limit.come(() => reason)
  }
}
