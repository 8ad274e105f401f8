import { expect, it } from 'vitest'
import { SimulatedServer } from './simulated-server.ts'

const PERSISTENT = { deliveryMode: 2 } as const
const BODY_BYTES = 8_000

it('a broker whose disk is full blocks publishers, serves consumers, and resumes without losing confirmed messages', async () => {
  const server = new SimulatedServer('full disk', { capacityBytes: 8 * 2 ** 20 })
  await server.start()
  const [publishing, consuming] = [await server.connect(), await server.connect()]
  const channel = await server.until(publishing.channel())
  await server.until(channel.call('queue.declare', { queue: 'q', durable: true }))
  await server.until(channel.call('confirm.select'))
  const [observed, seen] = [{ isBlocked: false, isFree: false }, [] as number[]]
  void publishing.control.next('connection.blocked').then(() => {
    observed.isBlocked = true
  })
  void publishing.control.next('connection.unblocked').then(() => {
    observed.isFree = true
  })
  let published = 0
  while (!observed.isBlocked) {
    for (let i = 0; i < 10; i++)
      channel.publish('', 'q', `${published++} `.padEnd(BODY_BYTES, '.'), PERSISTENT)
    await server.until(passed(server, 5))
    expect(published * BODY_BYTES, 'more than the disk holds').toBeLessThan(16 * 2 ** 20)
  }
  expect(published * BODY_BYTES).toBeGreaterThan(2 ** 20)

  const taking = await server.until(consuming.channel())
  await server.until(taking.call('basic.qos', { prefetchCount: 10 }))
  await server.until(taking.call('basic.consume', { queue: 'q' }))
  while (seen.length < published) {
    const { body, fields } = await server.until(taking.message())
    seen.push(Number.parseInt(body, 10))
    taking.send('basic.ack', { deliveryTag: fields['deliveryTag'] as number })
  }
  expect(seen).toEqual(Array.from({ length: published }, (_, number) => number))
  for (let last = 0; last < published; ) last = (await server.until(channel.next('basic.ack'))).deliveryTag
  expect(observed.isFree).toBe(true)
  expect(server.failures).toEqual([])
})

/** Starts a server with a reserve of 2 MiB, and publishes to a queue without consumers until it blocks the publisher. */
async function filledServer(snapshotAfterBytes: number) {
  const server = new SimulatedServer('reserve', { capacityBytes: 5 * 2 ** 20 })
  server.minFreeBytes = 2 * 2 ** 20
  server.snapshotAfterBytes = snapshotAfterBytes
  await server.start()
  const publisher = await server.connect()
  const channel = await server.until(publisher.channel())
  await server.until(channel.call('queue.declare', { queue: 'q', durable: true }))
  await server.until(channel.call('confirm.select'))
  // The first snapshots after an alarm free some space, so the publisher is blocked for good only after a few rounds.
  let lastConfirm: Promise<string>
  do {
    channel.publish('', 'q', new Uint8Array(30_000), PERSISTENT)
    lastConfirm = channel.confirmed()
  } while (await server.until(Promise.race([lastConfirm, passed(server, 5_000)])))
  await server.until(publisher.control.next('connection.blocked'))
  return { server, lastConfirm }
}

it('a backlog leaves the disk reserve to the other streams of the log, and is reported', async () => {
  const { server } = await filledServer(150_000)
  const observer = await server.until((await server.connect()).channel())
  const warnings = [...server.warnings]
  expect(warnings[0]).toContain('Publishers are blocked')
  const count = await server.until(observer.count('q'))
  for (let i = 0; i < 20; i++) {
    const channel = await server.until((await server.connect()).channel())
    channel.publish('', 'q', new Uint8Array(60_000), PERSISTENT)
  }
  await server.until(passed(server, 3_000))
  expect(await server.until(observer.count('q')), 'new connections are blocked too').toBe(count)
  expect(server.disk.freeBytes).toBeGreaterThan(server.minFreeBytes)
  const other = server.wal.stream('coordination')
  for (let i = 0; i < 10; i++) await server.until(other.append([new Uint8Array(50_000)]))
  expect(server.warnings, 'one warning per alarm').toEqual(warnings)
  expect(server.failures).toEqual([])
})

it('a purge unblocks publishers also if the messages are in the log and no snapshot is due', async () => {
  const { server, lastConfirm } = await filledServer(2 ** 30)
  const channel = await server.until((await server.connect()).channel())
  await server.until(channel.call('queue.purge', { queue: 'q' }))
  expect(await server.until(lastConfirm)).toBe('basic.ack')
  expect(server.failures).toEqual([])
})

function passed(server: SimulatedServer, ms: number): Promise<void> {
  return new Promise((resolve) => void server.time.after(ms, resolve))
}
