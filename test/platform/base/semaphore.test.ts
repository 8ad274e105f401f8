import { expect, it } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { Semaphore } from '../../../src/platform/base/index.ts'

it('grants its permits in the order of the requests, and skips a request that has timed out', async () => {
  const time = new VirtualTime()
  const semaphore = new Semaphore(time.timers, 2)
  const events: string[] = []
  for (const [name, timeoutMs] of Object.entries({ a: 5, b: 5, c: 5, d: Infinity, e: 50 }))
    semaphore.request(timeoutMs, (isAcquired) => events.push(`${name} ${isAcquired}`))
  time.runNext()
  semaphore.release()
  expect(events).toEqual(['a true', 'b true', 'c false', 'd true'])
  semaphore.release()
  expect([events.at(-1), time.runNext()]).toEqual(['e true', false])
  const sixth = semaphore.acquire(5)
  time.runNext()
  expect(await sixth).toBe(false)
})

it('serves 100,000 waiters that release at once, without recursion', () => {
  const semaphore = new Semaphore(new VirtualTime().timers, 1)
  let served = 0
  semaphore.request(Infinity, () => {})
  for (let i = 0; i < 100_000; i++)
    semaphore.request(Infinity, () => {
      served++
      semaphore.release()
    })
  semaphore.release()
  expect(served).toBe(100_000)
})
