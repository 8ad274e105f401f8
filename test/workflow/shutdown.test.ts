// Work that returns after `close` has aborted its signal may be unfinished.
import { once } from 'node:events'
import { expect, it, vi } from 'vitest'
import { Declined, latch, memoryDatabase, open } from './setup.ts'

const ONCE = { retry: { attempts: 1 } }

/** Closes a worker during `work`, which returns 'partial' then. A successor continues the run with work that returns 'whole'. */
async function handOver(perform, waitsForAbort = true) {
  const db = memoryDatabase()
  const [begun, ended] = [latch(), latch()]
  const stopping = async ({ signal }) => {
    begun.resolve()
    await (waitsForAbort ? once(signal, 'abort') : ended)
    return 'partial'
  }
  const first = await open(db)
  await first.define('export', (flow) => perform(flow, stopping)).start(1)
  await begun
  await Promise.all([first.close(), ended.resolve()])

  const repeated = vi.fn(async () => 'whole')
  const successor = await open(db)
  const job = successor.define('export', (flow) => perform(flow, repeated))
  await successor.advance(1_000)
  return { ...(await job.status(1)), repeats: repeated.mock.calls.length }
}

it.each([
  ['a plain job', (flow, work) => work(flow)],
  ['an interruptible step', (flow, work) => flow.step('export', work, { interruptible: true, ...ONCE })],
  ['a step that reads flow.signal', (flow, work) => flow.step('export', () => work(flow), ONCE)],
  ['a function after its step', (flow, work) => flow.step('earlier', () => {}).then(() => work(flow))],
  [
    'a function before it continues',
    async (flow, work) => ((await work(flow)) === 'whole' ? 'whole' : flow.continueWith('skipped')),
  ],
])('%s that returns at the abort is repeated, and uses no attempt', async (_, perform) => {
  expect(await handOver(perform)).toMatchObject({
    state: 'completed',
    result: 'whole',
    input: undefined,
    repeats: 1,
  })
})

it('a compensation that returns at the abort is repeated', async () => {
  const perform = async (flow, work) => {
    await flow.step('reserve', () => {}, { compensate: () => work(flow) })
    throw Declined('no')
  }
  expect(await handOver(perform)).toMatchObject({ state: 'failed', repeats: 1 })
})

it('a transaction that returns at the abort commits', async () => {
  const perform = (flow, work) => flow.transaction('export', () => work(flow))
  expect(await handOver(perform)).toMatchObject({ state: 'completed', result: 'partial', repeats: 0 })
})

it('a step whose signal the shutdown does not abort keeps its result', async () => {
  const perform = async (flow, work) => {
    await flow.step('earlier', () => {}, { interruptible: true })
    return flow.step('export', work)
  }
  expect(await handOver(perform, false)).toMatchObject({ state: 'completed', result: 'partial', repeats: 0 })
})
