import { expect, it, onTestFinished } from 'vitest'
import { startServer, type TestServer } from '../../src/testing/index.ts'
import { type Channel, Client } from '../server/broker/client.ts'

async function open(): Promise<{ server: TestServer; client: Client; channel: Channel }> {
  const server = await startServer({ only: ['mq'] })
  onTestFinished(() => server.close())
  const client = await Client.open(server.port)
  onTestFinished(() => client.close())
  const channel = await client.channel()
  await channel.call('queue.declare', { queue: 'q', durable: true })
  await channel.call('confirm.select')
  return { server, client, channel }
}

it('blocks publishers with a reason, and accepts their messages afterwards', async () => {
  const { server, client, channel } = await open()
  server.faults.blockPublishers('low on disk')
  channel.publish('', 'q', 'late')
  expect(await client.control.next('connection.blocked')).toEqual({ reason: 'low on disk' })
  const other = await (await another(server)).channel()
  expect(await other.count('q')).toBe(0)
  server.faults.unblockPublishers()
  await client.control.next('connection.unblocked')
  expect(await channel.confirmed()).toBe('basic.ack')
  expect((await other.get('q'))?.body).toBe('late')
})

it('refuses confirms, and keeps the messages all the same', async () => {
  const { server, channel } = await open()
  server.faults.refuseConfirms()
  channel.publish('', 'q', 'one')
  expect(await channel.confirmed()).toBe('basic.nack')
  server.faults.acceptConfirms()
  channel.publish('', 'q', 'two')
  expect(await channel.confirmed()).toBe('basic.ack')
  expect(await channel.count('q')).toBe(2)
})

it('delays what is sent, in its order', async () => {
  const { server, channel } = await open()
  server.faults.delay(60)
  const startedMs = performance.now()
  for (let i = 0; i < 5; i++) channel.publish('', 'q', `${i}`)
  expect(await channel.count('q')).toBe(5)
  expect(performance.now() - startedMs).toBeGreaterThan(110)
  server.faults.delay(0)
  for (let i = 0; i < 5; i++) expect((await channel.get('q'))?.body).toBe(`${i}`)
})

async function another(server: TestServer): Promise<Client> {
  const client = await Client.open(server.port)
  onTestFinished(() => client.close())
  return client
}
