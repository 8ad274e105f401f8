import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  ID_FORMATS,
  NUMBER_LAYOUT,
  resolveLayout,
  SNOWFLAKE_LAYOUT,
  Snowflake,
  type SnowflakeLayout,
  splitSnowflake,
  type WorkerTime,
} from '../../src/id/core/index.ts'
import { effort } from '../effort.ts'

const { epochMs } = SNOWFLAKE_LAYOUT
/** A moment that is easy to read in a failure. */
const T = epochMs + 1_000_000

function snowflake(time: Partial<WorkerTime> = {}, aheadMsMax = 1000): Snowflake {
  return new Snowflake(
    SNOWFLAKE_LAYOUT,
    { worker: 7, fromMs: epochMs, untilMs: T + 60_000, ...time },
    aheadMsMax,
  )
}

function next(ids: Snowflake, nowMs: number): bigint {
  ids.advance(nowMs)
  return ID_FORMATS.bigint.write(ids)
}

describe('a snowflake', () => {
  test('decodes to its time, worker id and sequence number', () => {
    const ids = snowflake()
    ids.advance(T)
    ids.advance(T)
    const sequence = (1_000_000 % 64) + 1
    expect(splitSnowflake(ids, SNOWFLAKE_LAYOUT)).toEqual({ timeMs: T, worker: 7, sequence })
    expect(next(ids, T)).toBe((1_000_000n << 22n) | (7n << 12n) | BigInt(sequence + 1))
  })

  test('grows, also when more are made in a millisecond than it has numbers for', () => {
    const ids = snowflake()
    const made = Array.from({ length: 10_000 }, () => next(ids, T))
    expect(made.every((id, index) => index === 0 || id > (made[index - 1] as bigint))).toBe(true)
    expect(splitSnowflake(ids, SNOWFLAKE_LAYOUT).timeMs).toBe(T + 2)
  })

  test('tolerates a clock that is set back a little, and fails if it is set back far', () => {
    const ids = snowflake()
    const first = next(ids, T)
    expect(next(ids, T - 900)).toBeGreaterThan(first)
    expect(() => next(ids, T - 1500)).toThrow(expect.objectContaining({ code: 'ID_CLOCK_BEHIND' }))
    expect(() => next(ids, T - 1500)).toThrow(/ids resume in 501 ms/)
    expect(next(ids, T - 999)).toBeGreaterThan(first)
  })

  test('never leaves the time that was reserved, and goes on when there is more', () => {
    const ids = snowflake({ fromMs: T + 5, untilMs: T + 10 })
    ids.advance(T)
    expect(splitSnowflake(ids, SNOWFLAKE_LAYOUT).timeMs).toBe(T + 5)
    expect(ids.leftMs(T)).toBe(4)
    expect(() => ids.advance(T + 10)).toThrow(expect.objectContaining({ code: 'ID_RESERVATION_OVER' }))
    ids.extend(T + 20)
    ids.advance(T + 10)
    expect(ids.usedUntilMs).toBe(T + 11)
  })

  test('continues at once with another worker id when the clock is far behind', () => {
    const ids = snowflake()
    ids.advance(T + 50_000)
    ids.change({ worker: 8, fromMs: T, untilMs: T + 60_000 }, 'follows the clock')
    ids.advance(T)
    expect(splitSnowflake(ids, SNOWFLAKE_LAYOUT)).toMatchObject({ timeMs: T, worker: 8 })
  })

  test('keeps increasing across a change to a lower or higher worker id', () => {
    const ids = snowflake({ worker: 9 })
    const before = next(ids, T + 500)
    ids.change({ worker: 8, fromMs: T, untilMs: T + 60_000 }, 'grows')
    expect(next(ids, T)).toBeGreaterThan(before)
    expect(() => ids.change({ worker: 8, fromMs: T, untilMs: T + 90_000 }, 'grows')).toThrow('two workers')
  })

  test('has a timestamp that is never behind the clock, and ahead of it only by a bound', () => {
    const aheadMsMax = 50
    const steps = fc.array(fc.tuple(fc.integer({ min: -70, max: 100 }), fc.integer({ min: 1, max: 40 })), {
      minLength: 1,
    })
    fc.assert(
      fc.property(steps, (turns) => {
        const layout = resolveLayout({ sequenceBits: 2 })
        const ids = new Snowflake(layout, { worker: 7, fromMs: T, untilMs: T + 1e9 }, aheadMsMax)
        let [nowMs, last] = [T, -1n]
        for (const [passedMs, count] of turns) {
          nowMs = Math.max(T, nowMs + passedMs)
          for (const id of take(ids, count, nowMs)) {
            const { timeMs } = splitSnowflake(ID_FORMATS.bigint.read(id), layout)
            expect(timeMs).toBeGreaterThanOrEqual(nowMs)
            expect(timeMs).toBeLessThanOrEqual(nowMs + aheadMsMax)
            expect(id).toBeGreaterThan(last)
            last = id
          }
        }
      }),
    )
  })

  test('refuses a time that its layout has no bits for, and one before its epoch', () => {
    const end = epochMs + 2 ** 41
    const ids = snowflake({ untilMs: end + 100 })
    expect(() => ids.advance(end)).toThrow(expect.objectContaining({ code: 'ID_TIME_FULL' }))
    expect(() => ids.advance(epochMs - 1)).toThrow(expect.objectContaining({ code: 'ID_TIME_FULL' }))
  })

  test('spreads over the shards of a table although few are made', () => {
    const ids = snowflake()
    const shards = new Set(Array.from({ length: 64 }, (_, ms) => Number(next(ids, T + ms) % 8n)))
    expect(shards.size).toBe(8)
  })
})

describe('layouts', () => {
  test.each([
    [{ workerBits: 16, sequenceBits: 16 }, /at most 31/],
    [{ timeBits: 50, workerBits: 10 }, /at most 63/],
    [{ timeBits: 0 }, /timeBits is 0/],
    [{ bits: 12 }, /no option "bits"/],
  ])('such as %o are refused', (layout, message) => {
    expect(() => resolveLayout(layout as Partial<SnowflakeLayout>)).toThrow(message)
  })

  test('of 53 bits make ids that are exact as a number', () => {
    const ids = new Snowflake(
      NUMBER_LAYOUT,
      { worker: 63, fromMs: epochMs, untilMs: epochMs + 2 ** 41 },
      1000,
    )
    ids.advance(epochMs + 2 ** 41 - 1)
    const id = ID_FORMATS.number.write(ids)
    expect(Number.isSafeInteger(id)).toBe(true)
    expect(BigInt(id)).toBe(ID_FORMATS.bigint.write(ids))
  })
})

/** A correct allocator: reserved time is never allocated again. */
class Workers {
  readonly #takenUntilMs = new Map<number, number>()

  take(worker: number, nowMs: number): WorkerTime {
    const fromMs = Math.max(nowMs, this.#takenUntilMs.get(worker) ?? 0)
    const untilMs = fromMs + RESERVED_MS
    this.#takenUntilMs.set(worker, untilMs)
    return { worker, fromMs, untilMs }
  }

  /** Undefined if the worker id has passed to another holder. */
  extend({ worker, fromMs, untilMs }: WorkerTime): WorkerTime | undefined {
    if (this.#takenUntilMs.get(worker) !== untilMs) return undefined
    this.#takenUntilMs.set(worker, untilMs + RESERVED_MS)
    return { worker, fromMs, untilMs: untilMs + RESERVED_MS }
  }
}

const RESERVED_MS = 500

test('no id comes twice, whatever clocks, pauses and restarts do', () => {
  const layout = resolveLayout({ workerBits: 2, sequenceBits: 3 })
  const step = fc.record({
    node: fc.nat(5),
    what: fc.constantFrom('make', 'make', 'make', 'extend', 'restart'),
    clockMs: fc.integer({ min: -3000, max: 3000 }),
    count: fc.integer({ min: 1, max: 60 }),
  })
  fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 60 }), (steps) => {
      const workers = new Workers()
      const nodes = new Map<number, { time: WorkerTime; readonly ids: Snowflake }>()
      const made: bigint[] = []
      for (const [index, { node, what, clockMs, count }] of steps.entries()) {
        const nowMs = T + index * 100 + clockMs
        const running = nodes.get(node)
        if (!running || what === 'restart') {
          const time = workers.take(node % 4, nowMs)
          nodes.set(node, { time, ids: new Snowflake(layout, time, 200) })
        } else if (what === 'extend') {
          running.time = workers.extend(running.time) ?? running.time
          running.ids.extend(running.time.untilMs)
        } else made.push(...take(running.ids, count, nowMs))
      }
      expect(new Set(made).size).toBe(made.length)
    }),
    { numRuns: Math.ceil(2000 * effort) },
  )
})

/** Up to `count` ids, as many as are available. */
function take(ids: Snowflake, count: number, nowMs: number): readonly bigint[] {
  const made: bigint[] = []
  try {
    while (made.length < count) made.push(next(ids, nowMs))
  } catch (error) {
    expect((error as { readonly code: string }).code).toMatch(/^ID_(CLOCK_BEHIND|RESERVATION_OVER)$/)
  }
  return made
}
