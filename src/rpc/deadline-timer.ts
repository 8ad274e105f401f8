import type { ProcessPauses } from '../governance/internal.ts'
import { runDetached } from '../platform/async-context/index.ts'
import type { Timer } from '../platform/base/index.ts'
import { type Deadline, DeadlineWheel, TICK_MS } from './core/index.ts'
import type { RpcWorld } from './world.ts'

/** Interval of the timer while no deadline lies within it, which is usual. The process then wakes 16 times a second, not 125. */
const SLOW_TICK_MS = 64

/** Drives a deadline wheel with one timer, which runs only while the wheel has entries. */
export class DeadlineTimer<Entry extends Deadline> {
  readonly #world: Pick<RpcWorld, 'clock' | 'timers'>
  readonly #wheel: DeadlineWheel<Entry>
  readonly #due: (entry: Entry) => void
  readonly #pauses: ProcessPauses | undefined
  #armed = false
  #expectedMs = 0
  /** The timer, while it waits for `SLOW_TICK_MS`. */
  #slowTimer: Timer | undefined

  /** `pauses` is watched while the timer runs. */
  constructor(
    world: Pick<RpcWorld, 'clock' | 'timers'>,
    due: (entry: Entry) => void,
    pauses?: ProcessPauses,
  ) {
    this.#pauses = pauses
    this.#world = world
    this.#wheel = new DeadlineWheel<Entry>(world.clock.monotonicMs())
    this.#due = due
  }

  add(entry: Entry, dueMs: number): void {
    this.#wheel.add(entry, dueMs)
    if (!this.#armed) this.#arm(false)
    else if (this.#slowTimer !== undefined && dueMs < this.#expectedMs) {
      this.#slowTimer.cancel()
      this.#arm(false)
    }
  }

  remove(entry: Entry): void {
    this.#wheel.remove(entry)
    if (this.#slowTimer === undefined || this.#wheel.size > 0) return
    // It would keep the process alive.
    this.#slowTimer.cancel()
    this.#slowTimer = undefined
    this.#disarm()
  }

  #disarm(): void {
    if (this.#armed) this.#pauses?.unwatch()
    this.#armed = false
  }

  #arm(slow: boolean): void {
    const delayMs = slow ? SLOW_TICK_MS : TICK_MS
    const nowMs = this.#world.clock.monotonicMs()
    if (!this.#armed) this.#pauses?.watch()
    this.#armed = true
    this.#expectedMs = nowMs + delayMs
    const timer = runDetached(() => this.#world.timers.after(delayMs, this.#tick))
    this.#slowTimer = slow ? timer : undefined
  }

  readonly #tick = (): void => {
    this.#slowTimer = undefined
    // Only the responses that had arrived when the timer was due are known to be read. A deadline that passed later,
    // during a stall, is left to the next tick.
    for (const entry of this.#wheel.advance(this.#expectedMs)) this.#due(entry)
    if (this.#wheel.size > 0) this.#arm(!this.#wheel.mayBeDue(this.#world.clock.monotonicMs() + SLOW_TICK_MS))
    else this.#disarm()
  }
}
