import { describe, expect, it } from 'vitest'
import { below, chance, pick, seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { type FencingToken, type Lease, type Locks, MemoryFence } from '../../src/lock/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import type { Random } from '../../src/platform/base/index.ts'
import { effort } from '../effort.ts'
import { SimulatedEngine } from './simulated-engine.ts'
import { SimulatedProcess } from './simulated-process.ts'

const SEEDS = Math.ceil(24 * effort)
const PROCESSES = 5
const JOBS = 12
const TTL_MS = 1_000
const PERMITS = 2
const STEPS_MAX = 100_000

interface Held {
  readonly process: SimulatedProcess
  readonly kind: Kind
  readonly lease: Lease
}

type Kind = 'lock' | 'lockShared' | 'permit'

/** What happened over all seeds: a simulation in which nothing goes wrong shows nothing. */
const seen = { granted: 0, gaveUp: 0, lost: 0, staleRefused: 0, uncertain: 0, expired: 0 }

/** Processes that want one lock and one semaphore, over a bad network, with bad clocks, and frozen now and then. */
class Story {
  readonly time = new VirtualTime()
  readonly random: Random
  readonly engine: SimulatedEngine
  readonly held = new Set<Held>()
  readonly locks: Locks[] = []
  readonly #fence = new MemoryFence()
  #lastToken = 0n
  #lastAccepted = 0n

  constructor(seed: number) {
    this.random = seededRandom(seed)
    this.engine = new SimulatedEngine(this.time, this.random.split('network'))
  }

  async run(): Promise<void> {
    this.engine.faults = below(this.random, 25)
    const work = Array.from({ length: PROCESSES }, (_, at) => {
      const process = new SimulatedProcess(this.time, this.random.split(`clock ${at}`))
      return this.#work(process, this.random.split(`work ${at}`))
    })
    await this.#until(Promise.all(work))
    seen.uncertain += this.engine.uncertain
    seen.expired += this.engine.expired

    // The sessions live on: whatever is still there would keep others out for as long as they do.
    this.engine.faults = 0
    await this.#until(new Promise<void>((resolve) => this.time.after(4 * TTL_MS, resolve)))
    expect(this.engine.entries, 'orphaned entries').toEqual([])
    await this.#until(Promise.all(this.locks.map((locks) => locks.close())))
  }

  /** Runs all pending callbacks, then advances time, and checks the holders after each step. */
  async #until(ending: Promise<unknown>): Promise<void> {
    let ended = false
    const end = ending.finally(() => {
      ended = true
    })
    for (let steps = 0; !ended && steps < STEPS_MAX; steps++) {
      await new Promise(setImmediate)
      this.#check()
      this.time.runNext()
    }
    expect(ended, 'it comes to an end').toBe(true)
    await end
  }

  #check(): void {
    const holding = [...this.held].filter(({ process, lease }) => !process.frozen && lease.isHeld())
    const count = (kind: Kind): number => holding.filter((each) => each.kind === kind).length
    const alone = count('lock') === 0 || (count('lock') === 1 && count('lockShared') === 0)
    expect(alone, `${count('lock')} writers and ${count('lockShared')} readers at a time`).toBe(true)
    expect(count('permit'), 'permits at a time').toBeLessThanOrEqual(PERMITS)
  }

  async #work(process: SimulatedProcess, random: Random): Promise<void> {
    const locks = new QueueLocks(
      this.engine.openedBy(process),
      { ...LOCK_DEFAULTS, ttlMs: TTL_MS, timeoutMs: 3_000 },
      process,
    )
    this.locks.push(locks)
    const pause = (ms: number): Promise<void> => new Promise((resolve) => process.timers.after(ms, resolve))
    for (let job = 0; job < JOBS; job++) {
      await pause(below(random, 200))
      const kind = pick<Kind>(random, ['lock', 'lock', 'lockShared', 'permit'])
      const timeoutMs = pick(random, [0, 50, 500, 20_000])
      const asking =
        kind === 'permit' ? locks.permit('p', PERMITS, { timeoutMs }) : locks[kind]('l', { timeoutMs })
      const lease = await asking.catch(() => undefined)
      if (lease === undefined) {
        seen.gaveUp++
        continue
      }
      seen.granted++
      const held = { process, kind, lease }
      this.held.add(held)
      const { token } = lease as { readonly token?: FencingToken }
      expect(token !== undefined, 'only exclusive locks have a token').toBe(kind === 'lock')
      if (token) this.#granted(token)
      if (chance(random, 0.2)) process.freeze(below(random, 3 * TTL_MS))
      await pause(below(random, 100))
      // Without checking the lease: a process can be frozen between any check and its write.
      if (token) this.#write(token)
      if (!lease.isHeld()) seen.lost++
      this.held.delete(held)
      await lease.close()
    }
  }

  #granted({ value }: FencingToken): void {
    expect(value > this.#lastToken, 'first come, first served').toBe(true)
    this.#lastToken = value
  }

  #write(token: FencingToken): void {
    try {
      this.#fence.check('l', token)
    } catch {
      seen.staleRefused++
      return
    }
    expect(token.value >= this.#lastAccepted, 'a late write of an earlier holder is refused').toBe(true)
    this.#lastAccepted = token.value
  }
}

describe('the recipes, over a bad network, with bad clocks and frozen processes', () => {
  it(`keep their guarantees with ${SEEDS} seeds`, async () => {
    for (let seed = 1; seed <= SEEDS; seed++)
      try {
        await new Story(seed).run()
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
      }
    const never = Object.entries(seen).filter(([, count]) => count < SEEDS / 4)
    expect(never, 'what happened too seldom to show anything').toEqual([])
  })
})
