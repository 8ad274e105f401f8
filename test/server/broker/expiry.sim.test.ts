import { expect, it } from 'vitest'
import { table } from './client.ts'
import { SimulatedServer } from './simulated-server.ts'

it('x-expires counts from the disconnect of a consumer that was idle for long', async () => {
  const server = new SimulatedServer('expiry')
  await server.start()
  const pass = (ms: number) => server.until(new Promise<void>((resolve) => server.time.after(ms, resolve)))
  const count = async () => await server.until((await (await server.connect()).channel()).count('q'))
  const client = await server.connect()
  const channel = await client.channel()
  await server.until(channel.call('queue.declare', { queue: 'q', arguments: table({ 'x-expires': 3_000 }) }))
  await server.until(channel.call('basic.consume', { queue: 'q' }))
  await pass(10_000)
  await client.close()
  await pass(2_000)
  expect(await count()).toBe(0)
  await pass(4_000)
  await expect(count()).rejects.toMatchObject({ replyCode: 404 })
  await server.stop()
})

it('an idle broker meets its deadlines after the wall clock has stepped forward', async () => {
  const server = new SimulatedServer('clock step')
  await server.start()
  const pass = (ms: number) => server.until(new Promise<void>((resolve) => server.time.after(ms, resolve)))
  const channel = await (await server.connect()).channel()
  const declare = (queue, ms) =>
    server.until(channel.call('queue.declare', { queue, arguments: table({ 'x-expires': ms }) }))
  const exists = (queue) => [...server.broker.state.host('/').allQueues()].some(({ name }) => name === queue)
  await declare('q', 30_000)
  await pass(100)
  server.time.jumpWall(60_000)
  expect(exists('q')).toBe(true)
  await pass(1_100)
  expect(exists('q')).toBe(false)
  await server.stop()
})
