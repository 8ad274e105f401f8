import type { Clock } from './world/clock.ts'
import type { Timer, Timers } from './world/timers.ts'

/** A transaction that is rolled back when its attempt times out. */
export interface TimedWork {
  /** Settles when it is admitted to its pool. Undefined if it does not wait, or its chain already holds a connection. */
  readonly admitted: Promise<void> | undefined
  /** Names the pool that it is waiting for, and the remedy. */
  poolWait(): string | undefined
}

interface World {
  readonly timers: Timers
  readonly clock: Pick<Clock, 'monotonicMs'>
}

const bySignal = new WeakMap<AbortSignal, AttemptTimer>()

/**
 * The time limit of one attempt of a message handler or a workflow step. It pauses while all transactions of the attempt wait
 * for admission. Under a backlog, each would otherwise be admitted with too little time left, and be rolled back.
 */
export class AttemptTimer {
  /** Undefined once the attempt has ended in time, because its signal then never times out. */
  timeoutMs: number | undefined
  readonly #world: World
  /** Removed at the end. Through `bySignal`, it would keep all that its closure holds until a full garbage collection. */
  #onTimeout: ((poolAdvice: string) => void) | undefined
  readonly #mayPause: boolean
  readonly #open = new Set<TimedWork>()
  readonly #waiting = new Set<TimedWork>()
  #timer: Timer | undefined
  #leftMs: number
  #resumedAtMs = 0
  #hasEnded = false

  /** `onTimeout` gets a clause to append to its message, which is empty unless a transaction is waiting for a pool. */
  constructor(world: World, timeoutMs: number, onTimeout: (poolAdvice: string) => void, mayPause = true) {
    this.timeoutMs = timeoutMs
    this.#world = world
    this.#leftMs = timeoutMs
    this.#onTimeout = onTimeout
    this.#mayPause = mayPause
    this.#update()
  }

  static of(signal: AbortSignal): AttemptTimer | undefined {
    return bySignal.get(signal)
  }

  /** Lets the transactions that are given `signal` find this timer. */
  attachTo(signal: AbortSignal): void {
    bySignal.set(signal, this)
  }

  /** Returns the function to call when the work has ended. */
  track(work: TimedWork): () => void {
    const endWait = (): void => {
      this.#waiting.delete(work)
      this.#update()
    }

    this.#open.add(work)
    if (work.admitted && this.#mayPause) {
      this.#waiting.add(work)
      work.admitted.then(endWait, endWait)
    }
    this.#update()

    return () => {
      this.#open.delete(work)
      endWait()
    }
  }

  cancel(): void {
    if (!this.#hasEnded) this.timeoutMs = undefined
    this.#hasEnded = true
    this.#onTimeout = undefined
    this.#timer?.cancel()
  }

  #update(): void {
    if (this.#hasEnded) return
    const { timers, clock } = this.#world

    // An attempt that holds a connection must time out, because the waits of the others end only then.
    const isPaused = this.#waiting.size > 0 && this.#waiting.size === this.#open.size
    if (isPaused && this.#timer) {
      this.#timer.cancel()
      this.#timer = undefined
      this.#leftMs -= clock.monotonicMs() - this.#resumedAtMs
    } else if (!isPaused && !this.#timer) {
      this.#resumedAtMs = clock.monotonicMs()
      this.#timer = timers.after(Math.max(0, Math.ceil(this.#leftMs)), () => this.#expire())
    }
  }

  #expire(): void {
    this.#hasEnded = true
    const poolWait = [...this.#open].map((work) => work.poolWait()).find((text) => text !== undefined)
    this.#onTimeout?.(poolWait === undefined ? '' : `; ${poolWait}`)
  }
}
