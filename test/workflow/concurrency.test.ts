import { expect, it } from 'vitest'
import { latch, open } from './setup.ts'

it('the limit of a definition covers started runs and children, and leaves the other slots free', async () => {
  const workflows = await open(undefined, { concurrency: 3, pollMs: 60_000 })
  const proceed = latch()
  const counts = []
  let running = 0
  const work = async () => {
    counts.push(++running)
    await proceed
    running--
  }
  const sync = workflows.define('sync', (flow) => flow.step('work', work), { concurrency: 2 })
  const parent = workflows.define('parent', (flow) => flow.all('sync', sync, [1, 2, 3]))
  const other = workflows.define('other', () => running)

  await Promise.all([parent.start(1), sync.start(1), sync.start(2), sync.start(3)])
  await expect.poll(() => running).toBe(2)
  await other.start(1)
  expect(await other.result(1)).toBe(2)

  proceed.resolve()
  await Promise.all([parent.result(1), sync.result(1), sync.result(2), sync.result(3)])
  expect([counts.length, Math.max(...counts)]).toEqual([6, 2])
})

it.each([0, 1.5, '2'])('a concurrency of %j is refused', async (concurrency) => {
  const workflows = await open()
  expect(() => workflows.define('sync', () => {}, { concurrency })).toThrow('concurrency')
  expect(() => workflows.schedule('sync', '@daily', () => {}, { concurrency })).toThrow('concurrency')
})
