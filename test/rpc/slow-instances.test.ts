import { expect, it } from 'vitest'
import { VirtualPair } from './virtual-pair.ts'

it('an instance that is slow but alive keeps its call, idempotent or not', async () => {
  let calls = 0
  const work = (): Promise<string> => {
    calls++
    return new Promise((resolve) => pair.time.after(2_900, () => resolve('done')))
  }
  const pair = new VirtualPair([{ work }, { work }])
  const options = { idempotent: true, timeoutMs: 3_000, retries: 5 }
  expect(await pair.soon(pair.client.invoke('s', 'work', [], options))).toBe('done')
  expect(calls).toBe(1)
})

it('a stream that is open may take longer than a call', async () => {
  const pair = new VirtualPair({
    async *slow() {
      yield 'open'
      await new Promise<void>((resolve) => pair.time.after(10_000, resolve))
      yield 'late'
    },
  })
  const received: unknown[] = []
  const read = async (): Promise<void> => {
    for await (const item of pair.client.invoke('s', 'slow', [], { timeoutMs: 1_000 })) received.push(item)
  }
  await pair.soon(read())
  expect(received).toEqual(['open', 'late'])
})

it('a non-idempotent call waits for its deadline at an unresponsive instance, and later calls avoid that instance', async () => {
  const pair = new VirtualPair([{ who: async () => 'a' }, { who: async () => 'b' }])
  const who = (): Promise<unknown> =>
    Promise.resolve(pair.client.invoke('s', 'who', [], { timeoutMs: 6_000 }))
  const answered = new Set<unknown>()
  while (answered.size < 2) answered.add(await pair.soon(who()))
  pair.link.swallow()
  const startMs = pair.time.nowMs
  let settled = 0
  const calls = [who(), who()]
  for (const call of calls) call.catch(() => {}).finally(() => settled++)
  // The unresponsive instance is detected long before any deadline.
  while (!pair.client.status.some(({ suspected }) => suspected)) await pair.pass(100)
  expect(pair.time.nowMs - startMs).toBeLessThan(3_000)
  const later = new Set<unknown>()
  for (let i = 0; i < 10; i++) later.add(await pair.soon(who()))
  expect([later.size, settled]).toEqual([1, 1])
  const results = await pair.soon(Promise.allSettled(calls))
  expect(results.find(({ status }) => status === 'rejected')).toMatchObject({
    reason: { code: 'RPC_DEADLINE_EXCEEDED', outcome: 'unknown' },
  })
  expect(pair.time.nowMs - startMs).toBeGreaterThanOrEqual(6_000)
})
