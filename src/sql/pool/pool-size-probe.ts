import { runDetached } from '../../platform/async-context/index.ts'
import { type Timers, withTimeout } from '../../platform/base/index.ts'
import type { Permit, PoolAdmission } from './core/index.ts'

/** Takes one connection of the pool, and keeps it while `work` runs. */
export type Occupy = (work: () => Promise<void>) => Promise<unknown>

/** Longest time for which a probe keeps connections from the application, in ms. */
const PROBE_MS = 250
/** Backoff after a probe that has not got all its connections, in ms. It is multiplied by 4 after each that finds nothing new. */
const BACKOFF_MS = 250
/** A pool that was only busy looks like a small one, so this is also the time for which a wrong size can outlast the load. */
const BACKOFF_MS_MAX = 3_000
/** A checkout cannot be withdrawn from the client's queue. No probe starts while this many of earlier probes are in it. */
const PENDING_MAX = 100

/**
 * Measures the size of a pool that its client hides. While transactions wait for admission, it takes as many further
 * connections as they need, and returns them at once. The most that fenbu has held together is a lower bound of the size.
 */
export class PoolSizeProbe {
  readonly #admission: PoolAdmission
  readonly #occupy: Occupy
  readonly #timers: Timers
  readonly #connected = new WeakSet<Permit>()
  /** True during a probe, and during the backoff after it. */
  #isBusy = false
  #backoffMs = BACKOFF_MS
  #pending = 0

  constructor(admission: PoolAdmission, occupy: Occupy, timers: Timers) {
    this.#admission = admission
    this.#occupy = occupy
    this.#timers = timers
  }

  connected(permit: Permit): void {
    this.#connected.add(permit)
  }

  measure(): void {
    if (this.#isBusy || this.#pending >= PENDING_MAX || this.#admission.waiting.size === 0) return
    this.#isBusy = true
    void runDetached(() => this.#probe())
  }

  async #probe(): Promise<void> {
    const { size, waiting } = this.#admission
    const wanted = size - this.#inUse + Math.min(waiting.size, size)
    const { taken, held } = await this.#take(wanted)
    this.#admission.grow(held)

    const resume = (): void => {
      this.#isBusy = false
      this.measure()
    }
    const isFull = taken < wanted
    if (held > size || !isFull) this.#backoffMs = BACKOFF_MS
    if (held > size && !isFull) return resume()

    this.#timers.after(this.#backoffMs, resume)
    this.#backoffMs = Math.min(4 * this.#backoffMs, BACKOFF_MS_MAX)
  }

  /** The number of connections that transactions have. */
  get #inUse(): number {
    return [...this.#admission.granted].filter((permit) => this.#connected.has(permit)).length
  }

  /** `held`: the most connections that the probe and the transactions have had together. */
  async #take(wanted: number): Promise<{ readonly taken: number; readonly held: number }> {
    let taken = 0
    let held = 0
    let isOver = false
    let giveBack!: () => void
    const givenBack = new Promise<void>((resolve) => {
      giveBack = resolve
    })

    const keep = (): Promise<void> => {
      if (isOver) {
        // A slow server or a busy pool provides connections only after the probe. Each still proves that one more exists.
        this.#admission.grow(this.#inUse + 1)
        return givenBack
      }
      held = Math.max(held, ++taken + this.#inUse)
      if (taken === wanted) giveBack()
      return givenBack
    }
    // A failed checkout only leaves the size as it is. The transactions report their own failures.
    const ended = (): void => void this.#pending--
    this.#pending += wanted
    for (let count = 0; count < wanted; count++) this.#occupy(keep).then(ended, ended)

    await withTimeout(this.#timers, PROBE_MS, givenBack, giveBack)
    isOver = true
    return { taken, held }
  }
}
