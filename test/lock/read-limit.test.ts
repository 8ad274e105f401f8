import { expect, it } from 'vitest'
import { ReadLimit } from '../../src/lock/engines/etcd/read-limit.ts'

it('runs four reads of a queue at a time, also after a failure, and does not delay another queue', async () => {
  const limit = new ReadLimit()
  const started = []
  const read = (queue) =>
    limit.run(queue, () => new Promise((resolve, reject) => started.push({ resolve, reject })))
  const reads = Promise.allSettled([...Array.from({ length: 5 }, () => read('a')), read('b')])
  expect([started.length, limit.isReached('a'), limit.isReached('b')]).toEqual([5, true, false])

  started[0].reject(new Error('no answer'))
  await expect.poll(() => started.length).toBe(6)
  for (const { resolve } of started) resolve()
  await reads
  expect(limit.isReached('a')).toBe(false)
})
