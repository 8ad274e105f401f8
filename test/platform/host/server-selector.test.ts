import dns from 'node:dns'
import { setImmediate as tick } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { ServerSelector } from '../../../src/platform/host/index.ts'
import { ManualTime } from '../../coordination/manual-time.ts'

/** A selector whose attempts the test settles. */
function scene(...hosts: string[]) {
  const time = new ManualTime()
  const selector = new ServerSelector(hosts, time)
  const attempts = []
  const closed = []
  const select = (more = {}) => {
    const selected = selector.select({
      attempt: (host, options) =>
        new Promise((answer, fail) => attempts.push({ host, atMs: time.nowMs, answer, fail, ...options })),
      close: (server) => closed.push(server),
      ...more,
    })
    selected.catch(() => undefined)
    return selected
  }
  const started = () => attempts.map(({ host, atMs }) => `${host} ${atMs}`)
  return { time, attempts, closed, select, started }
}

it('passes a silent address after 500 ms and a failing one at once, and goes on from the selected one', async () => {
  const { time, attempts, select, started } = scene('a', 'b', 'c', 'd')
  const selected = select()
  time.advance(500)
  attempts[1].fail(new Error('refused'))
  await tick()
  attempts[2].answer('c')
  expect(await selected).toBe('c')
  expect(attempts.map(({ signal }) => signal.aborted)).toEqual([true, false, false])

  time.advance(10_000)
  select()
  expect(started()).toEqual(['a 0', 'b 500', 'c 500', 'd 10500'])
})

it('tries a single address again, takes a slow first answer, and closes a later one', async () => {
  const { time, attempts, closed, select, started } = scene('a')
  const selected = select()
  time.advance(4_900)
  expect(started()).toEqual(['a 0', 'a 500', 'a 1500', 'a 3500'])
  attempts[0].answer('slow')
  attempts[1].answer('late')
  expect(await selected).toBe('slow')
  await tick()
  expect(closed).toEqual(['late'])
})

it('fails when the first attempt at every address has, and does not repeat a refusing one in a loop', async () => {
  const { time, attempts, select, started } = scene('a', 'b')
  const selected = select()
  attempts[0].fail(new Error('refused'))
  await tick()
  time.advance(500)
  attempts[2].fail(new Error('refused'))
  await tick()
  attempts[1].fail(new Error('timed out'))
  await expect(selected).rejects.toThrow('timed out')
  time.advance(60_000)
  expect(started()).toEqual(['a 0', 'b 0', 'a 500'])
})

it('tries no other address after a final error, or after an abort', async () => {
  const { time, attempts, select, started } = scene('a', 'b', 'c')
  const refused = select({
    failed: (error) => {
      throw error
    },
  })
  attempts[0].fail(new Error('wrong password'))
  await expect(refused).rejects.toThrow('wrong password')

  const stop = new AbortController()
  const aborted = select({ signal: stop.signal })
  stop.abort(new Error('closed'))
  await expect(aborted).rejects.toThrow('closed')
  time.advance(60_000)
  expect(started()).toEqual(['a 0', 'b 0'])
  expect(attempts[1].signal.aborted).toBe(true)
})

it('begins each attempt at a name with another record, in whatever order they are resolved', () => {
  const records = ['127.0.0.1', '127.0.0.2', '127.0.0.3'].map((address) => ({ address, family: 4 }))
  const spy = vi.spyOn(dns, 'lookup').mockImplementation((_name, _options, done) => {
    done(null, [...records, { address: '::1', family: 6 }])
    records.reverse()
  })
  onTestFinished(() => spy.mockRestore())
  const { attempts, select } = scene('members')
  select()

  const orders = []
  for (let n = 0; n < 4; n++)
    attempts[0].lookup('members', { all: true }, (_error, found) =>
      orders.push(found.map((one) => one.address)),
    )
  expect(orders.map(([address]) => address)).toEqual(['127.0.0.1', '127.0.0.3', '127.0.0.2', '127.0.0.1'])
  expect(orders[1]).toEqual(['127.0.0.3', '127.0.0.2', '127.0.0.1', '::1'])
})
