import type { Timer } from '../../base/index.ts'
import type { BreakerTicket, Priority } from '../core/index.ts'
import type { GuardWorld } from './guard-world.ts'

/** One attempt of a guard: what the hooks need to know of it, and what they remember with it. */
export class GuardedCall {
  readonly key: string
  readonly permits: number
  readonly priority: Priority
  /** 1 for the first time that the function is called for one run. */
  readonly attempt: number
  /** When the function began; until then, when the run did. */
  startMs: number
  /** The function was called: from here on the outcome of a time-out is unknown. */
  began = false
  /** How many hooks have admitted it. */
  admissions = 0
  ticket: BreakerTicket = 0
  /** Told when the function has become slow, if another may begin beside it. */
  onSlow: (() => void) | undefined
  slowTimer: Timer | undefined
  /** The one made beside it. */
  sibling: GuardedCall | undefined
  /** Its rival has answered, or ended both. */
  superseded = false
  /** Told of an abort; whatever the call waits for at the moment, which is never more than one thing. */
  onAbort: ((reason: unknown) => void) | undefined
  /** In a box, as the reason may be anything. */
  #abort: { readonly reason: unknown } | undefined
  /** Made when the function asks for it: a signal costs more than all the rest of a call. */
  #controller: AbortController | undefined

  constructor(key: string, permits: number, priority: Priority, attempt: number, startMs: number) {
    this.key = key
    this.permits = permits
    this.priority = priority
    this.attempt = attempt
    this.startMs = startMs
  }

  /** Aborted when the time is over, the caller gives up, or an attempt beside this one has answered. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#abort) this.#controller.abort(this.#abort.reason)
    }
    return this.#controller.signal
  }

  abort(reason: unknown): void {
    if (this.#abort) return
    this.#end(reason)
    this.sibling?.supersede()
  }

  /** Nobody needs it any more: the other one has answered, or what ended that one ends both. */
  supersede(): void {
    if (this.#abort) return
    this.superseded = true
    this.#end(new DOMException('the attempt beside this one was faster', 'AbortError'))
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

  /** Resolves after so long; rejects with the reason of an abort that comes before. */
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
