import fc from 'fast-check'
import { expect, test } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { ID_FORMATS, ObjectIds, SNOWFLAKE_LAYOUT, Snowflake, UuidV7 } from '../../src/id/core/index.ts'
import { IdSources } from '../../src/id/index.ts'
import { StoredNumbers } from '../../src/id/stores/stored-numbers.ts'
import { NODE_WORLD } from '../../src/id/waiting.ts'

const START_MS = Date.UTC(2026, 0, 1)

function expectGrowing(ids: readonly (string | bigint)[]): void {
  expect(ids.filter((id, at) => at > 0 && id <= ids[at - 1]!)).toEqual([])
}

function wordsOf(seed: number): () => number {
  const random = seededRandom(seed)
  return () => random.uint32()
}

/** A process of each scheme that puts the time first. */
const TIMED = {
  snowflakes(seed: number) {
    const time = { worker: seed % 1_024, fromMs: 0, untilMs: 2 * START_MS }
    const snowflake = new Snowflake(SNOWFLAKE_LAYOUT, time, 10_000)
    return {
      next(nowMs: number): bigint {
        snowflake.advance(nowMs)
        return ID_FORMATS.bigint.write(snowflake)
      },
    }
  },
  UUIDs: (seed: number) => new UuidV7(wordsOf(seed)),
  ObjectIds: (seed: number) => new ObjectIds(wordsOf(seed)),
}

test.each(['snowflakes', 'UUIDs'] as const)(
  '%s of one process grow while its clock jumps by seconds',
  (scheme) => {
    fc.assert(
      fc.property(fc.nat(), fc.array(fc.nat(9_000), { size: 'medium' }), (seed, times) => {
        const ids = TIMED[scheme](seed)
        expectGrowing(times.map((ms) => ids.next(START_MS + ms)))
      }),
    )
  },
)

test.each([
  ['snowflakes', 1],
  ['UUIDs', 1],
  ['ObjectIds', 1_000],
] as const)('%s of any two processes sort by time if they are %i ms apart', (scheme, unitMs) => {
  fc.assert(
    fc.property(fc.nat(), fc.nat(), fc.nat(), fc.nat(), (one, other, ms, laterMs) => {
      const atMs = START_MS + ms
      expectGrowing([TIMED[scheme](one).next(atMs), TIMED[scheme](other).next(atMs + unitMs + laterMs)])
    }),
  )
})

function threeProcesses(): readonly IdSources[] {
  const texts = new Map<string, string>()
  const store = {
    read: async (key: string) => texts.get(key),
    swap: async (key: string, before: string | undefined, text: string) =>
      texts.get(key) === before && texts.set(key, text).has(key),
    // As on the engines that cannot add.
    add: async () => undefined,
    async close() {},
  }
  return [0, 1, 2].map(() => new IdSources(new StoredNumbers(async () => store, NODE_WORLD)))
}

const turns = fc.array(fc.nat(2), { maxLength: 30, size: 'max' })

test('ids of ranges grow in each process, keep their start and stride, and never meet', async () => {
  const small = fc.integer({ min: 1, max: 9 })
  await fc.assert(
    fc.asyncProperty(small, small, small, turns, async (start, stride, stepMin, order) => {
      const all = threeProcesses().map((sources) => sources.segment('bill', { start, stride, stepMin }))
      const given: bigint[][] = [[], [], []]
      for (const at of order) given[at]!.push(await all[at]!.take())
      given.forEach(expectGrowing)
      expect(new Set(given.flat()).size).toBe(order.length)
      expect(given.flat().filter((id) => id < start || (Number(id) - start) % stride !== 0)).toEqual([])
    }),
  )
})

test('strict ids grow, whichever process takes the next', async () => {
  await fc.assert(
    fc.asyncProperty(turns, async (order) => {
      const all = threeProcesses().map((sources) => sources.strict('log'))
      const given = []
      for (const at of order) given.push(await all[at]!.take())
      expectGrowing(given)
    }),
  )
})
