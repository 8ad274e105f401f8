import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { BrokerMachine, PageReferences } from '../../../src/server/broker/core/index.ts'
import { MemoryBroker } from './memory-broker.ts'

const bytesOf = (hex) => new Uint8Array(Buffer.from(hex, 'hex'))

/** Gives all queues of `/` a policy with this definition, or none. */
function setPolicy({ broker }, definition?) {
  const all = { name: 'all', isOperator: false, givenPattern: '', pattern: '', applyTo: 'all', priority: 0 }
  const policies = definition ? [{ ...all, definition }] : []
  broker.changes.changeAccount({ type: 'put-policies', host: '/', policies }, () => undefined)
}

async function channelOf(memory) {
  return await (await memory.connect()).channel()
}

/** A queue of 100 messages of 10,000 bytes, most of which are on disk. */
async function withBacklog() {
  const memory = new MemoryBroker({ memoryBytes: 2 ** 19 })
  const channel = await channelOf(memory)
  await channel.call('queue.declare', { queue: 'q', durable: true })
  for (let number = 0; number < 100; number++) channel.publish('', 'q', `${number}`.padEnd(10_000))
  expect(memory.pages.files.size).toBeGreaterThan(0)
  return { memory, channel }
}

it('applies a new byte limit to ready messages on disk, and to delivered ones once they return', async () => {
  const { memory, channel } = await withBacklog()
  const [first, second] = [await channel.get('q', false), await channel.get('q', false)]
  channel.send('basic.reject', { deliveryTag: first.fields.deliveryTag, requeue: true })
  setPolicy(memory, { 'max-length-bytes': 980_000 })
  memory.run()
  expect(await channel.count('q')).toBe(98)

  channel.send('basic.reject', { deliveryTag: second.fields.deliveryTag, requeue: true })
  expect(await channel.count('q')).toBe(98)
  expect((await channel.get('q')).body.trim()).toBe('2')
})

it('resumes measuring a backlog after a restart and from a snapshot', async () => {
  const { memory } = await withBacklog()
  memory.arePagesHeld = true
  setPolicy(memory, { 'max-length-bytes': 900_000 })
  memory.run()
  expect(memory.broker.state.host('/').queues.get('q').messageCount).toBe(100)
  expect(await (await channelOf(memory.restart())).count('q')).toBe(90)

  const inMemory = new MemoryBroker()
  const channel = await channelOf(inMemory)
  await channel.call('queue.declare', { queue: 'q', durable: true })
  for (const body of 'abc') channel.publish('', 'q', body)
  // Like a follower, this broker applies the policy and does not dispatch.
  inMemory.broker.state.host('/').queues.get('q').dispatch = () => undefined
  setPolicy(inMemory, { 'max-length-bytes': 2 })
  inMemory.run()
  expect(await (await channelOf(inMemory.restoreFromSnapshot())).count('q')).toBe(2)
})

it('drops nothing for a byte limit that is deleted while the backlog is measured', async () => {
  const { memory, channel } = await withBacklog()
  memory.arePagesHeld = true
  for (const definition of [{ 'max-length-bytes': 900_000 }, undefined, { 'max-length-bytes': 1_000_000 }]) {
    setPolicy(memory, definition)
    memory.run()
  }
  memory.arePagesHeld = false
  memory.run()
  expect(await channel.count('q')).toBe(100)
  channel.publish('', 'q', 'x')
  expect((await channel.get('q')).body.trim()).toBe('1')
})

it('counts the bytes of a message that is in flight while the byte limit arrives only once', async () => {
  const memory = new MemoryBroker()
  const channel = await channelOf(memory)
  await channel.call('queue.declare', { queue: 'q', durable: true })
  memory.isDiskHeld = true
  setPolicy(memory, { 'max-length-bytes': 10, overflow: 'reject-publish' })
  channel.publish('', 'q', '12345678')
  memory.isDiskHeld = false
  memory.run()

  await channel.call('confirm.select')
  channel.publish('', 'q', '123')
  expect(await channel.confirmed()).toBe('basic.nack')
  channel.publish('', 'q', '12')
  expect(await channel.confirmed()).toBe('basic.ack')
})

it("closes a consumer's channel after the consumer timeout of a policy", async () => {
  const memory = new MemoryBroker()
  const channel = await channelOf(memory)
  setPolicy(memory, { 'consumer-timeout': 1_000 })
  await channel.call('queue.declare', { queue: 'q', durable: true })
  channel.publish('', 'q', 'x')
  await channel.get('q', false)
  memory.pass(2_000)
  await expect(channel.count('q')).rejects.toMatchObject({ replyCode: 406 })
})

it('writes snapshots of version 5 only from the first policy on', () => {
  const versionOf = ({ broker }) => new BrokerMachine(broker).snapshot().next(100)[1]
  const memory = new MemoryBroker()
  expect(versionOf(memory)).toBe(4)
  for (const definition of [{ expires: 1 }, undefined]) setPolicy(memory, definition)
  memory.run()
  expect([memory, memory.restart(), memory.restoreFromSnapshot()].map(versionOf)).toEqual([5, 5, 5])
})

it('reads policies from a log and a snapshot of version 5', async () => {
  // A policy of `^q` dead-letters to the queue `dead`, and an operator policy limits `q` to the one message that it has.
  const fixture = JSON.parse(readFileSync('test/server/broker/fixtures/policies-5.json', 'utf8'))
  const entries = fixture.entries.map((entry) => ({ ...entry, data: bytesOf(entry.data) }))
  const [recovered, loaded] = [new MemoryBroker({}, { epoch: 1, entries }), new MemoryBroker()]
  const loader = new BrokerMachine(loaded.broker).restore()
  for (const chunk of fixture.snapshot) {
    expect(new PageReferences().find(bytesOf(chunk))).toEqual([])
    loader.add(bytesOf(chunk))
  }
  loader.finish()

  for (const memory of [recovered, loaded.restoreFromSnapshot()]) {
    const channel = await channelOf(memory)
    channel.publish('', 'q', 'second')
    expect([(await channel.get('dead')).body, (await channel.get('q')).body]).toEqual(['first', 'second'])
  }
})
