import { assert, type Clock, type Timer, type Timers } from '../../src/platform/base/index.ts'
import { EventQueue } from './event-queue.ts'

/**
 * Waits until all ready promise callbacks have run, which must happen before time advances. Pure code has no event
 * loop, so the caller provides this; in Node, `() => new Promise(setImmediate)`.
 */
export type Settle = () => Promise<unknown>

interface TimeEvent {
  /** Due time, in ms. */
  readonly at: number
  /** Creation order, which breaks ties. */
  readonly number: number
  readonly action: () => void
  cancelled: boolean
}

/** A virtual clock with timers. Time advances only when an event is run, so a run is the same on any machine. */
export class VirtualTime {
  readonly #events = new EventQueue<TimeEvent>()
  #nowMs = 0
  #wallOffsetMs: number
  #nextNumber = 0
  #eventsRun = 0

  readonly clock: Clock = { monotonicMs: () => this.#nowMs, wallMs: () => this.#nowMs + this.#wallOffsetMs }
  readonly timers: Timers = { after: (delayMs, action) => this.after(delayMs, action) }

  /** `wallMs` is the initial reading of the wall clock. */
  constructor(wallMs = 1_600_000_000_000) {
    this.#wallOffsetMs = wallMs
  }

  get nowMs(): number {
    return this.#nowMs
  }

  get eventsRun(): number {
    return this.#eventsRun
  }

  /** Steps the wall clock, without affecting the monotonic one. */
  jumpWall(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  after(delayMs: number, action: () => void): Timer {
    assert(delayMs >= 0, `a delay is not negative: ${delayMs}`)
    const event = { at: this.#nowMs + delayMs, number: this.#nextNumber++, action, cancelled: false }
    this.#events.push(event)
    return {
      cancel: () => {
        event.cancelled = true
      },
    }
  }

  /** Runs the next event; false if there is none. */
  runNext(): boolean {
    for (let event = this.#events.pop(); event; event = this.#events.pop()) {
      if (event.cancelled) continue
      this.#nowMs = event.at
      this.#eventsRun++
      event.action()
      return true
    }
    return false
  }

  /** Runs up to `maxEvents` events, letting code settle after each; stops early when `done` or nothing is left. */
  async run(settle: Settle, maxEvents: number, done: () => boolean = () => false): Promise<void> {
    await settle()
    for (let i = 0; i < maxEvents && !done() && this.runNext(); i++) await settle()
  }
}
