import { expect, it } from 'vitest'
import { SharedReads } from '../../src/lock/engines/shared-reads.ts'
import { LocalWaiters, WATCHERS_MAX } from '../../src/lock/session/local-waiters.ts'

const { signal } = new AbortController()
const entryAt = (position, kind) => ({ id: String(position), kind })

/** Waiters at the positions from 1 on, two of which are parked. */
function fullGroup(kind) {
  const waiters = new LocalWaiters()
  const entries = Array.from({ length: WATCHERS_MAX + 2 }, (_, at) => entryAt(at + 1, kind))
  const group = entries.map((entry, at) => waiters.join('sku', entry, at + 1))
  return { waiters, entries, group, parked: () => group.filter(({ isParked }) => isParked).length }
}

it('a parked waiter begins to watch when one ahead of it leaves, and not when one behind it does', async () => {
  const { group } = fullGroup('exclusive')
  group.at(-1).leave(undefined)
  expect(group.at(-2).isParked).toBe(true)
  group[5].leave(undefined)
  expect(await group.at(-2).unparked(signal)).toBeUndefined()
})

it('a waiter whose reply comes late is not parked behind those that wait for it', () => {
  const { waiters, group } = fullGroup('exclusive')
  const late = waiters.join('sku', entryAt(0, 'exclusive'), 0)
  expect([late.isParked, late.isFirst, group[0].isFirst]).toEqual([false, true, false])
})

it('the waiters of another queue or mode do not park a waiter', () => {
  const { waiters } = fullGroup('exclusive')
  const isFull = (queue, kind) => waiters.isFull(queue, entryAt(99, kind))
  expect([isFull('sku', 'exclusive'), isFull('sku', 'shared'), isFull('other', 'exclusive')]).toEqual([
    true,
    false,
    false,
  ])
})

it('a read of the whole queue grants the parked readers, and a part of it does not', async () => {
  const { entries, group, parked } = fullGroup('shared')
  group[0].leave({ entries, entriesAhead: 0 })
  expect(parked()).toBe(1)
  group[1].leave({ entries })
  expect(await group.at(-1).unparked(signal)).toEqual({ entries })
})

it('a shared read starts after each of its calls, and serves all calls that were made during the one before it', async () => {
  const started = []
  const reads = new SharedReads(() => new Promise((resolve, reject) => started.push({ resolve, reject })))
  const first = [reads.read('sku'), reads.read('sku')]
  await expect.poll(() => started).toHaveLength(1)
  const second = [reads.read('sku'), reads.read('sku')]

  started[0].reject(new Error('no answer'))
  for (const read of first) await expect(read).rejects.toThrow('no answer')
  await expect.poll(() => started).toHaveLength(2)
  started[1].resolve('newer')
  expect(await Promise.all(second)).toEqual(['newer', 'newer'])
})
