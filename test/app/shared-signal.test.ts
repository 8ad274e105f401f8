import { getEventListeners } from 'node:events'
import { afterAll, expect, it, vi } from 'vitest'
import { connect } from '../../src/index.ts'

const app = await connect('embedded:')
afterAll(() => app.close())
const queue = app.queue('orders')
await queue.consume((order) => order, { concurrency: 20 })

it.each(
  Object.entries({
    send: (name, options) => queue.send(name, options),
    request: (name, options) => queue.request(name, options),
    lock: (name, options) => app.lock(name, options).then((lease) => lease.close()),
    put: (name, options) => app.kv('stock').put(name, 1, options),
    exists: (name, options) => app.coordination.exists(`/${name}`, options),
  }),
)('concurrent calls of %s share one listener of their signal', async (_, call) => {
  const { signal } = new AbortController()
  const counts = new Set()
  vi.spyOn(signal, 'addEventListener').mockImplementation((...args) => {
    EventTarget.prototype.addEventListener.apply(signal, args)
    counts.add(getEventListeners(signal, 'abort').length)
  })

  await Promise.all(Array.from({ length: 20 }, (_, at) => call(`item${at}`, { signal })))
  expect([...counts]).toEqual([1])
})
