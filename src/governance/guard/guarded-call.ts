import type { Timer } from '../../platform/base/index.ts'
import { guardListeners } from '../../platform/telemetry/index.ts'
import type { BreakerTicket, Priority } from '../core/index.ts'
import type { GuardWorld } from './guard-world.ts'
import type { GuardedRun } from './guarded-run.ts'

/** The state of one attempt, shared by the guard and its hooks. */
export class GuardedCall {
  readonly run: GuardedRun
  readonly key: string
  readonly permits: number
  readonly priority: Priority
  /** 1 for the first time that the function is called for one run. */
  readonly attempt: number
  /** Start time of the function; until it starts, that of the attempt. */
  startMs: number
  /** The time of the last pause of this process before the function started, while the guard watches for another. */
  earlierPauseMs: number | undefined
  /** True if a pause of this process has lengthened the attempt. It is known when the attempt ends. */
  spansPause = false
  /** True once the function was called. From then on, a timeout has an unknown outcome. */
  began = false
  /** Number of hooks that have admitted it. */
  admissions = 0
  ticket: BreakerTicket = 0
  /** Called when the hedge delay has passed; undefined if this attempt is not hedged. */
  onSlow: (() => void) | undefined
  slowTimer: Timer | undefined
  /** The other attempt of a hedged pair. */
  sibling: GuardedCall | undefined
  /** True if its sibling has won, or was aborted. */
  superseded = false
  /** Abort listener of the one operation that the attempt is currently waiting for. */
  onAbort: ((reason: unknown) => void) | undefined
  /** Wrapped, because the reason may be any value. */
  #abort: { readonly reason: unknown } | undefined
  /** Created on demand, because a signal costs more than the rest of a call. */
  #controller: AbortController | undefined

  constructor(
    run: GuardedRun,
    key: string,
    permits: number,
    priority: Priority,
    attempt: number,
    startMs: number,
  ) {
    this.run = run
    this.key = key
    this.permits = permits
    this.priority = priority
    this.attempt = attempt
    this.startMs = startMs
  }

  /** Aborts on timeout, when the caller aborts, or when a concurrent hedged attempt wins. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      guardListeners(this.#controller.signal)
      if (this.#abort) this.#controller.abort(this.#abort.reason)
    }
    return this.#controller.signal
  }

  /** Returns the time since the start, in ms; undefined if it says nothing about the callee. */
  latencyMs(nowMs: number): number | undefined {
    return this.spansPause ? undefined : nowMs - this.startMs
  }

  abort(reason: unknown): void {
    if (this.#abort) return
    this.#end(reason)
    this.sibling?.supersede()
  }

  /** Cancels this attempt, because its sibling has won or was aborted. */
  supersede(): void {
    if (this.#abort) return
    this.superseded = true
    this.#end(new DOMException('the other attempt of the hedged call was faster', 'AbortError'))
  }

  #end(reason: unknown): void {
    this.#abort = { reason }
    this.#controller?.abort(reason)
    this.onAbort?.(reason)
  }

  abortedWith(reason: unknown): boolean {
    return this.#abort !== undefined && this.#abort.reason === reason
  }

  throwIfAborted(): void {
    if (this.#abort) throw this.#abort.reason
  }

  /** Resolves after the delay, or rejects with the reason of an earlier abort. */
  sleep(world: GuardWorld, delayMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = world.timers.after(delayMs, () => {
        this.onAbort = undefined
        resolve()
      })
      this.onAbort = (reason) => {
        timer.cancel()
        reject(reason)
      }
    })
  }

  /** The function's result, or the reason of an abort that comes first: a function may ignore its signal. */
  result<Result>(running: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#abort) reject(this.#abort.reason)
      else this.onAbort = reject
      running.then(resolve, reject)
    })
  }
}
