import { expect, it } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { Semaphore, sleep } from '../../src/platform/base/index.ts'
import { StatementAdmission } from '../../src/session/backends/statement-admission.ts'
import { settled } from '../governance/fake-world.ts'

const TIMEOUT_MS = 1_000
const STATEMENT_MS = 100

/** A driver's FIFO pool. With ten connections it serves 50 requests a second, each a read and a write. */
function setUp(size = 10) {
  const time = new VirtualTime()
  const pool = new Semaphore(time, size)
  const admission = new StatementAdmission(time, size, TIMEOUT_MS)
  async function statement(ms = STATEMENT_MS) {
    if (!(await pool.acquire(TIMEOUT_MS))) throw new Error('the pool has timed out')
    await sleep(time, ms)
    pool.release()
  }
  const read = () => admission.read(statement)
  const write = (ms?: number) => admission.write(() => statement(ms))

  /** Makes calls at a fixed interval, and returns the end times of the successful ones. */
  async function offer(count, intervalMs, call = () => read().then(() => write())) {
    const calls = Array.from({ length: count }, async (_, i) => {
      await sleep(time, i * intervalMs)
      await call()
      return time.nowMs
    })
    const results = Promise.allSettled(calls)
    await time.run(settled, 100_000)
    return (await results).filter(({ status }) => status === 'fulfilled').map(({ value }) => value)
  }
  return { offer, read, write }
}

it.each([1, 2, 3, 4, 5, 10, 20])(
  'saves sessions at nearly the capacity of a pool of %i under twice that load',
  async (size) => {
    const endTimes = await setUp(size).offer(80 * size, 100 / size)
    expect(endTimes.filter((ms) => ms > 4_000 && ms <= 8_000).length).toBeGreaterThan(0.9 * 20 * size)
  },
)

it('serves a burst that takes longer than the timeout, also after an overload', async () => {
  const { offer } = setUp()
  expect(await offer(75, 0)).toHaveLength(75)
  await offer(400, 10)
  expect(await offer(75, 0)).toHaveLength(75)
})

it('serves reads while writes wait for a lock and time out', async () => {
  const { offer, read, write } = setUp()
  const writes = Promise.allSettled(Array.from({ length: 20 }, () => write(10_000)))
  expect(await offer(60, 45, read)).toHaveLength(60)
  expect((await writes).filter(({ status }) => status === 'rejected')).toHaveLength(12)
})

it.each([2, 3, 4])('keeps a connection of a pool of %i for reads while writes wait', async (size) => {
  const { offer, read, write } = setUp(size)
  void Promise.allSettled(Array.from({ length: 5 }, () => write(10_000)))
  expect(await offer(20, 100, read)).toHaveLength(20)
})
