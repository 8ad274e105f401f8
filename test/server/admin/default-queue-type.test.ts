import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { BrokerMachine } from '../../../src/server/broker/core/index.ts'
import { MemoryBroker } from '../broker/memory-broker.ts'
import { channelAt, startManaged } from './api.ts'

const hostWith = (type) => [{ name: '/', metadata: { default_queue_type: type } }]
const typesAt = async (api) =>
  Object.fromEntries((await api('GET queues')).body.map(({ name, type }) => [name, type]))

it('gives the imported default type to each new queue that names none and can be a quorum queue', async () => {
  const { server, api } = await startManaged()
  const channel = await channelAt(server.port)
  const declare = (queue, fields) => channel.call('queue.declare', { queue, durable: true, ...fields })
  await declare('older')
  const queues = ['older', 'imported'].map((name) => ({ name, vhost: '/', durable: true }))
  expect((await api('POST definitions', { vhosts: hostWith('quorum'), queues })).status).toBe(204)

  for (const queue of ['older', 'imported', 'new', 'new']) await declare(queue)
  await declare('chosen', { arguments: new Map([['x-queue-type', 'classic']]) })
  await declare('transient', { durable: false })
  await declare('autoDelete', { autoDelete: true })
  await declare('exclusive', { exclusive: true })
  const types = {
    older: 'classic',
    imported: 'quorum',
    new: 'quorum',
    chosen: 'classic',
    transient: 'classic',
    autoDelete: 'classic',
  }
  expect(await typesAt(api)).toEqual({ ...types, exclusive: 'classic' })

  const copy = await startManaged()
  await copy.api('POST definitions', (await api('GET definitions')).body)
  expect(await typesAt(copy.api)).toEqual(types)
  expect((await copy.api('GET vhosts/%2F')).body.default_queue_type).toBe('quorum')

  await api('POST definitions', { vhosts: hostWith('classic') })
  await expect(declare('new')).rejects.toThrow("inequivalent arg 'x-queue-type'")
})

it('reads the default type from a log and a snapshot of version 4', () => {
  const fixture = JSON.parse(readFileSync('test/server/broker/fixtures/default-queue-type-4.json', 'utf8'))
  const bytesOf = (hex) => new Uint8Array(Buffer.from(hex, 'hex'))
  const entries = fixture.entries.map((entry) => ({ ...entry, data: bytesOf(entry.data) }))
  const [recovered, loaded] = [new MemoryBroker({}, { epoch: 1, entries }), new MemoryBroker()]
  const loader = new BrokerMachine(loaded.broker).restore()
  for (const chunk of fixture.snapshot) loader.add(bytesOf(chunk))
  loader.finish()

  for (const { broker } of [recovered, recovered.restoreFromSnapshot(), loaded])
    expect(broker.state.accounts.defaultQueueType('/')).toBe('quorum')
})
