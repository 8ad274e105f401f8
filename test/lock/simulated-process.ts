import type { VirtualTime } from '../../sim/simulator/index.ts'
import type { LockWorld } from '../../src/lock/world.ts'
import type { Random, Timer } from '../../src/platform/base/index.ts'

/** A process with its own clocks. While it is frozen none of its code runs, and it gets no notice of that. */
export class SimulatedProcess implements LockWorld {
  readonly #time: VirtualTime
  readonly #random: Random
  /** How fast its clocks run. */
  readonly #rate: number
  #wallOffsetMs: number
  #frozenUntilMs = 0
  #isDead = false
  /** Number of `keepAlive` calls in effect. */
  keptAlive = 0

  constructor(time: VirtualTime, random: Random) {
    this.#time = time
    this.#random = random
    this.#rate = 0.995 + (random.uint32() % 100) / 10_000
    this.#wallOffsetMs = (random.uint32() % 20_000) - 10_000
  }

  get frozen(): boolean {
    return this.#time.nowMs < this.#frozenUntilMs
  }

  freeze(ms: number): void {
    this.#frozenUntilMs = this.#time.nowMs + ms
  }

  /** Nothing of it ever runs again. */
  kill(): void {
    this.#isDead = true
  }

  /** Sets its wall clock. */
  jumpWall(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  /** Now, or when it is no longer frozen. */
  run(action: () => void): void {
    if (this.#isDead) return
    if (this.frozen) this.#time.after(this.#frozenUntilMs - this.#time.nowMs, () => this.run(action))
    else action()
  }

  randomInt(count: number): number {
    return this.#random.uint32() % count
  }

  /** The name of `randomInt` in the environment of id generators. */
  draw(count: number): number {
    return this.randomInt(count)
  }

  keepAlive(): () => void {
    this.keptAlive++
    return () => void this.keptAlive--
  }

  readonly clock = {
    monotonicMs: (): number => this.#time.nowMs * this.#rate,
    wallMs: (): number => this.#time.nowMs * this.#rate + this.#wallOffsetMs,
  }

  readonly timers = {
    after: (delayMs: number, action: () => void): Timer => {
      let cancelled = false
      const run = (): void => {
        if (!cancelled) action()
      }
      // At least 1 ms, as in Node: with what rounding leaves of a delay, time would stand still.
      const timer = this.#time.after(Math.max(1, delayMs) / this.#rate, () => this.run(run))
      return {
        cancel: () => {
          cancelled = true
          timer.cancel()
        },
      }
    },
  }
}
