import { expect, it } from 'vitest'
import { VirtualPair } from './virtual-pair.ts'

/** More than the samples that a percentile needs. */
const CALLS = 110
/** Half of what was measured is forgotten after so long. */
const TURN_MS = 31_000

it('does not count an overtaken call as fast', async () => {
  const instance = (...tookMs: readonly number[]): object => {
    let looks = 0
    return {
      look: () => new Promise<void>((done) => pair.time.after(tookMs[looks++ % tookMs.length]!, done)),
    }
  }
  const pair: VirtualPair = new VirtualPair([instance(100, 300), instance(0)])
  const shelf = pair.client.service<{ look(): Promise<void> }>('s', {
    hedge: { percentile: 0.7 },
    loadBalance: 'round-robin',
    idempotent: ['look'],
    retryBudget: false,
  })
  const slowestMs = async (calls: number): Promise<number> => {
    let slowest = 0
    for (let call = 0; call < calls; call++) {
      const startMs = pair.time.nowMs
      await pair.soon(Promise.resolve(shelf.look()))
      slowest = Math.max(slowest, pair.time.nowMs - startMs)
    }
    return slowest
  }
  await slowestMs(CALLS)
  await pair.pass(TURN_MS - pair.time.nowMs)
  await slowestMs(CALLS)
  await pair.pass(2 * TURN_MS - pair.time.nowMs)
  await slowestMs(2)
  // What is remembered now are calls that were hedged, and a quarter of them took longer than this.
  expect(await slowestMs(4)).toBeGreaterThanOrEqual(100)
})
