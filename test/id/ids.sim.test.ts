import { expect, test } from 'vitest'
import { below, chance, pick, seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { IdSources, type SnowflakeIds, type SnowflakeOptions } from '../../src/id/index.ts'
import type { Store } from '../../src/id/stores/store.ts'
import { StoredNumbers } from '../../src/id/stores/stored-numbers.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { isFenbuError, type Random } from '../../src/platform/base/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { SimulatedEngine } from '../lock/simulated-engine.ts'
import { SimulatedProcess } from '../lock/simulated-process.ts'
import { GivenIds } from './given-ids.ts'

/** `npm run soak -- ids` makes a hundred million. */
const IDS = 4_000_000 * effort
/** Of a run; all times are in ms. */
const LASTS_MS = 20_000
/** What the wall clocks show at the beginning, give or take ten seconds, where time begins with 0. */
const BEGINS_MS = 60_000
const TTL_MS = 500
/** More generators than there are worker ids. */
const MAKERS = 5
/** Generators of every seventh run, which has 32 worker ids. */
const CROWD = 24
const COUNTERS = 3
/** Enough runs that every case occurs. */
const RUNS_FOR_THE_RARE = 60
const EVENTS_MAX = 10_000_000
/** 4 minutes in ms, 32 workers, 32 ids in a ms. */
const ID_BITS = 28
const COUNTER_BITS = 20

/** What happened in all runs: a simulation in which nothing goes wrong shows nothing. */
const seen = { made: 0, killed: 0, frozen: 0, clockBehind: 0, reservationOver: 0, otherNumber: 0, counted: 0 }
const given = {
  order: new GivenIds(ID_BITS),
  bill: new GivenIds(COUNTER_BITS),
  log: new GivenIds(COUNTER_BITS),
}

/** Processes that make ids of the same names: on a bad network, with wrong clocks, killed and frozen now and then. */
class Story {
  readonly #time = new VirtualTime()
  readonly #random: Random
  readonly #engine: SimulatedEngine
  readonly #options: SnowflakeOptions<'number'>
  readonly #makers: number
  /** False in every other run, as on Redis. */
  readonly #hasLocks: boolean
  #lastLogged = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.#engine = new SimulatedEngine(this.#time, this.#random.split('network'))
    const draw = <Value>(values: readonly Value[]): Value => pick(this.#random, values)
    this.#makers = seed % 7 === 0 ? CROWD : MAKERS
    this.#hasLocks = seed % 2 === 1
    const workerBits = this.#makers === CROWD ? 5 : draw([2, 3])
    const layout = { timeBits: 20, workerBits, sequenceBits: draw([4, 5]), epochMs: 0 }
    const times = { reserveMs: draw([1_000, 2_000, 4_000]), aheadMsMax: draw([20, 200, 1_000]) }
    this.#options = { form: 'number', layout, ...times, newWorkerWhenBehind: draw([true, false]) }
  }

  async run(): Promise<void> {
    for (const ids of Object.values(given)) ids.clear()
    const making = Array.from({ length: this.#makers }, (_, at) =>
      this.#processes(this.#random.split(`maker ${at}`), (...one) => this.#make(...one)),
    )
    const counting = Array.from({ length: COUNTERS }, (_, at) =>
      this.#processes(this.#random.split(`counter ${at}`), (...one) => this.#count(...one)),
    )
    let isDone = false
    const over = Promise.all([...making, ...counting, this.#breakNetwork()]).finally(() => {
      isDone = true
    })
    await this.#time.run(
      () => new Promise(setImmediate),
      EVENTS_MAX,
      () => isDone,
    )
    expect(isDone, 'it comes to an end').toBe(true)
    await over
  }

  get #isRunning(): boolean {
    return this.#time.nowMs < LASTS_MS
  }

  /** At times the engine is unreachable for longer than a reservation lasts. */
  async #breakNetwork(): Promise<void> {
    const random = this.#random.split('outages')
    while (this.#isRunning) {
      this.#engine.faults = chance(random, 0.15) ? 100 : below(random, 20)
      await new Promise<void>((resolve) => this.#time.after(below(random, 6_000), resolve))
    }
    this.#engine.faults = 0
  }

  /** One after the other: each is closed or killed at some time, and the next one has other clocks. */
  async #processes(
    random: Random,
    work: (process: SimulatedProcess, sources: IdSources, random: Random) => Promise<'killed' | 'ended'>,
  ): Promise<void> {
    for (let life = 0; this.#isRunning; life++) {
      const process = new SimulatedProcess(this.#time, random.split(`clock ${life}`))
      process.jumpWall(BEGINS_MS)
      const options = { ...LOCK_DEFAULTS, ttlMs: TTL_MS }
      const numbers = this.#hasLocks
        ? new QueueLocks(this.#engine.openedBy(process), options, process)
        : new StoredNumbers(async () => this.#store(process, random), process)
      const sources = new IdSources(numbers, process)
      if ((await work(process, sources, random)) === 'ended') await sources.close()
      else seen.killed++
    }
  }

  #store(process: SimulatedProcess, random: Random): Store {
    const engine = this.#engine
    const ask = <Result>(action: () => Result): Promise<Result> =>
      new Promise((resolve, reject) => {
        const fault = engine.fault()
        if (fault !== 'answered') process.timers.after(100, () => reject(new Error(fault)))
        if (fault === 'request lost') return
        this.#time.after(below(random, fault === 'late' ? 3_000 : 20), () => {
          const result = action()
          if (fault === 'answered') process.timers.after(below(random, 20), () => resolve(result))
        })
      })
    return {
      read: (key) => ask(() => engine.load(key)?.text),
      swap: (key, before, text) =>
        ask(() => {
          const found = engine.load(key)
          return found?.text === before && engine.store(key, text, found?.version) !== undefined
        }),
      async close() {},
    }
  }

  async #make(process: SimulatedProcess, sources: IdSources, random: Random): Promise<'killed' | 'ended'> {
    const ids = await sources.snowflakes('order', this.#options).catch(() => undefined)
    if (ids === undefined) return 'ended'
    let { worker } = ids.status
    let [last, offMs] = [-1, 0]
    while (this.#isRunning && !chance(random, 0.002)) {
      await pause(process, below(random, 40))
      last = this.#take(ids, below(random, 700), last)
      // The clock can be set between two ids without any code of the process running.
      const wrongByMs = chance(random, 0.02) ? below(random, 10_000) - 5_000 : chance(random, 0.1) ? 0 : offMs
      process.jumpWall(wrongByMs - offMs)
      offMs = wrongByMs
      last = this.#take(ids, below(random, 20), last)
      if (ids.status.worker !== worker) {
        worker = ids.status.worker
        seen.otherNumber++
      }
      if (chance(random, 0.004)) {
        process.freeze(below(random, 6_000))
        seen.frozen++
      }
      if (chance(random, 0.002)) {
        process.kill()
        return 'killed'
      }
    }
    return 'ended'
  }

  /** Generates up to `count` ids, as many as are available now. Returns the last one. */
  #take(ids: SnowflakeIds<number>, count: number, last: number): number {
    let newest = last
    try {
      for (let made = 0; made < count; made++) {
        const id = ids.next()
        if (!given.order.add(id)) throw new Error(`${id} came twice: ${JSON.stringify(ids.inspect(id))}`)
        if (id <= newest && !this.#options.newWorkerWhenBehind) throw new Error(`${id} came after ${newest}`)
        newest = id
        seen.made++
      }
    } catch (error) {
      if (isFenbuError(error, 'ID_CLOCK_BEHIND')) seen.clockBehind++
      else if (isFenbuError(error, 'ID_RESERVATION_OVER')) seen.reservationOver++
      else throw error
    }
    return newest
  }

  async #count(process: SimulatedProcess, sources: IdSources, random: Random): Promise<'killed' | 'ended'> {
    const bills = sources.segment('bill', { form: 'number', stepMin: 3, stepMax: 12 })
    const logs = sources.strict('log', { form: 'number' })
    let lastBill = 0
    while (this.#isRunning && !chance(random, 0.01)) {
      await pause(process, below(random, 30))
      const before = this.#lastLogged
      const [bill, log] = await Promise.allSettled([bills.take(), logs.take()])
      if (bill.status === 'fulfilled') {
        expect(given.bill.add(bill.value), `bill ${bill.value} is new`).toBe(true)
        expect(bill.value).toBeGreaterThan(lastBill)
        lastBill = bill.value
      }
      if (log.status === 'fulfilled') {
        expect(given.log.add(log.value), `log ${log.value} is new`).toBe(true)
        expect(log.value, 'higher than all earlier ids').toBeGreaterThan(before)
        this.#lastLogged = Math.max(this.#lastLogged, log.value)
        seen.counted++
      }
      if (chance(random, 0.01)) {
        process.kill()
        return 'killed'
      }
    }
    return 'ended'
  }
}

function pause(process: SimulatedProcess, ms: number): Promise<void> {
  return new Promise((resolve) => process.timers.after(ms, resolve))
}

test(
  `none of ${IDS.toLocaleString('en')} ids comes twice, and each kind keeps its order, whatever clocks, networks and processes do`,
  async () => {
    let runs = 0
    const seldom = (): unknown[] => Object.entries(seen).filter(([, count]) => count < runs)
    for (; seen.made < IDS || (seldom().length > 0 && runs < RUNS_FOR_THE_RARE); runs++) {
      const seed = firstSeed + runs
      try {
        await new Story(seed).run()
      } catch (error) {
        throw new Error(`FENBU_SEED=${seed}: ${(error as Error).message}`, { cause: error })
      }
    }
    if (effort > 1) console.log(`${runs} runs: ${JSON.stringify(seen)}`)
    expect(seldom(), 'what happened too seldom to show anything').toEqual([])
  },
  600_000 * Math.max(1, effort),
)
