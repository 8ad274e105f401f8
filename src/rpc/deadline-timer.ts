import { outsideCalls } from './call-context.ts'
import { type Deadline, DeadlineWheel, TICK_MS } from './core/index.ts'
import type { RpcWorld } from './world.ts'

/** A timer that fires this late indicates that the process was busy or suspended. */
const LATE_MS = 50

/** Drives a deadline wheel with one timer, which runs only while the wheel has entries. */
export class DeadlineTimer<Entry extends Deadline> {
  readonly #world: Pick<RpcWorld, 'clock' | 'timers'>
  readonly #wheel: DeadlineWheel<Entry>
  readonly #due: (entry: Entry) => void
  #armed = false
  #expectedMs = 0

  constructor(world: Pick<RpcWorld, 'clock' | 'timers'>, due: (entry: Entry) => void) {
    this.#world = world
    this.#wheel = new DeadlineWheel<Entry>(world.clock.monotonicMs())
    this.#due = due
  }

  add(entry: Entry, dueMs: number): void {
    this.#wheel.add(entry, dueMs)
    if (!this.#armed) this.#arm()
  }

  remove(entry: Entry): void {
    this.#wheel.remove(entry)
  }

  #arm(): void {
    this.#armed = true
    this.#expectedMs = this.#world.clock.monotonicMs() + TICK_MS
    outsideCalls(this.#set)
  }

  readonly #set = (): void => void this.#world.timers.after(TICK_MS, this.#tick)

  readonly #tick = (): void => {
    // After a stall, read the responses that have arrived before timing out any call.
    if (this.#world.clock.monotonicMs() - this.#expectedMs > LATE_MS) setImmediate(() => this.#expire())
    else this.#expire()
  }

  #expire(): void {
    for (const entry of this.#wheel.advance(this.#world.clock.monotonicMs())) this.#due(entry)
    if (this.#wheel.size > 0) this.#arm()
    else this.#armed = false
  }
}
