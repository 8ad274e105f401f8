import { fork } from 'node:child_process'
import { once } from 'node:events'
import Database from 'libsql'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { HEADER } from '../../../src/mq/messages/message-headers.ts'
import { RemoteErrorFilter } from '../../../src/nestjs/index.ts'
import { NEST_LOGGER } from '../../../src/nestjs/logger.ts'
import { FenbuTransport } from '../../../src/nestjs/microservices/index.ts'
import { nodeUnrefTimers } from '../../../src/platform/host/index.ts'
import { RemoteError } from '../../../src/rpc/index.ts'
import { FaultProxy } from '../../../src/testing/fault-proxy.ts'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { emittedWarnings } from '../../mq/emitted-warnings.ts'
import { behaviour } from './behaviour.js'
import { comparison } from './comparison.js'
import { migration } from './migration.js'
import { countersOf, INTERNAL, loadPackages, Scene, settle, until } from './scene.js'
import { settlement } from './settlement.js'

const given = { ...(await loadPackages(thirdPartyPackage)), FenbuTransport, RemoteError, RemoteErrorFilter }
const { EventPattern, MessagePattern } = given.microservices

let server: TestServer
beforeAll(async () => {
  server = await startServer()
})
afterAll(() => server.close())

function sceneOn(url) {
  const scene = new Scene(given, url)
  onTestFinished(() => scene.close())
  return scene
}

async function proxyOf(scene) {
  const address = new URL(scene.url)
  const proxy = scene.keep(await FaultProxy.open({ host: address.hostname, port: Number(address.port) }))
  address.port = `${proxy.address.port}`
  return { proxy, address }
}

/** Starts a worker, and kills it when it has begun `count` messages. */
async function killWorker({ url, queue }, count) {
  const worker = fork('test/nestjs/microservices/worker.js', [url, queue], { execArgv: [] })
  onTestFinished(() => void worker.kill('SIGKILL'))
  let started = 0
  worker.on('message', () => ++started === count && worker.kill('SIGKILL'))
  expect(await once(worker, 'exit')).toEqual([null, 'SIGKILL'])
}

/** Makes the timers with this delay fire at once. */
function skipDelay(skippedMs) {
  const { after } = nodeUnrefTimers
  const spy = vi.spyOn(nodeUnrefTimers, 'after')
  spy.mockImplementation((delayMs, action) => after(delayMs === skippedMs ? 1 : delayMs, action))
  onTestFinished(() => spy.mockRestore())
}

describe.each(['fenbu', 'RabbitMQ'])('FenbuTransport on %s', (broker) => {
  let url = ''
  beforeAll(async () => {
    url = broker === 'fenbu' ? server.amqpUrl : (await sharedRabbitMq()).url
  })

  for (const [title, test] of Object.entries({
    ...comparison(given),
    ...migration(given),
    ...behaviour(given),
    ...settlement(given),
  }))
    it(title, () => test(sceneOn(url)))

  it('loses no event when workers are killed', async () => {
    const scene = sceneOn(url)
    const client = await scene.client()
    const numbers = [...Array(30).keys()]
    await Promise.all(numbers.map((number) => client.emit('job', number)))

    for (let kills = 0; kills < 2; kills++) await killWorker(scene, 10)

    const handled = []
    await scene.serve(scene.fenbu(), [[EventPattern('job'), (number) => handled.push(number)]])
    await until(() => handled.length >= numbers.length)
    expect(handled.sort((a, b) => a - b)).toEqual(numbers)
  })

  it('loses no event to the delivery limit of a queue without a dead-letter exchange', async () => {
    const scene = sceneOn(url)
    const queueOptions = { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 3 } }
    let runs = 0
    const handle = (_, context) => settle(context, ++runs < 8 ? 'nack' : 'ack')
    await scene.serve(scene.fenbu(queueOptions), [[EventPattern('job'), handle]])
    await (await scene.client({ queueOptions })).emit('job')
    await expect.poll(() => runs, { timeout: 15_000 }).toBe(8)
  })

  it('resumes after an outage, and frees the slot of an event that waited for its ack', async () => {
    const scene = sceneOn(url)
    const { proxy, address } = await proxyOf(scene)
    const transport = scene.fenbu({ url: address, noAck: false, concurrency: 1 })
    const states = []
    transport.strategy.status.subscribe((state) => states.push(state))
    const acks = []
    await scene.serve(transport, [
      [
        EventPattern('job'),
        (_, context) => acks.push(() => context.getChannelRef().ack(context.getMessage())),
      ],
      [MessagePattern('echo'), (data) => data],
    ])
    const client = await scene.client()
    await client.emit('job')
    await until(() => acks.length === 1)

    proxy.refuseConnections()
    await proxy.dropConnections()
    await until(() => countersOf(transport).running === 0)
    const answer = client.send('echo', 1)
    proxy.acceptConnections()
    await until(() => acks.length === 2)
    for (const ack of acks) ack()
    expect(await answer).toEqual([1])
    expect(states).toEqual(['connected', 'disconnected', 'connected'])
  })
})

it('keeps handling events behind a failed one while the broker blocks publishers', async () => {
  const scene = sceneOn(server.amqpUrl)
  const { proxy, address } = await proxyOf(scene)
  const transport = scene.fenbu({ url: address, concurrency: 1 })
  await scene.serve(transport, [
    [EventPattern('job'), (isGood) => isGood || Promise.reject(new Error('failed'))],
  ])
  const client = await scene.client()

  proxy.blockPublishers('low on disk')
  for (const isGood of [false, true]) await client.emit('job', isGood)
  await until(() => countersOf(transport).handled === 1)
  expect(countersOf(transport).problem).toMatch(/^1 failed .*MQ_NOT_TAKEN.*low on disk/)
  proxy.unblockPublishers()
  await until(() => countersOf(transport).dead === 1)
})

it('gives the caller of a stream each value once across a lost connection', async () => {
  const scene = sceneOn(server.amqpUrl)
  const { proxy, address } = await proxyOf(scene)
  const values = new given.rxjs.Subject()
  const calls = []
  const watch = (first, context) => {
    if (first.length > 0) settle(context, 'ack')
    calls.push(first)
    return given.rxjs.concat(first, values)
  }
  await scene.serve(scene.fenbu({ url: address, noAck: false }), [
    [MessagePattern('watch'), watch],
    [MessagePattern('echo'), (data) => data],
  ])
  const client = await scene.client()
  const answers = Promise.all([client.send('watch', [1]), client.send('watch', [])])
  // After two round trips, the first value is confirmed and its request is acknowledged.
  for (const each of [1, 2]) await client.send('echo', each)

  await proxy.dropConnections()
  await until(() => calls.length === 3)
  values.next(2)
  values.next(3)
  values.complete()
  expect(await answers).toEqual([
    [1, 2, 3],
    [2, 3],
  ])
  expect(calls).toEqual([[1], [], []])
})

it('frees the slot of a stream that has not emitted for 5 s', async () => {
  const scene = sceneOn(server.amqpUrl)
  const values = new given.rxjs.Subject()
  const transport = scene.fenbu({ concurrency: 1 })
  await scene.serve(transport, [[MessagePattern('watch'), () => values]])
  const client = await scene.client()
  skipDelay(5_000)
  const answers = Promise.all([client.send('watch'), client.send('watch')])
  await until(() => countersOf(transport).handled === 2)
  values.next(1)
  values.complete()
  expect(await answers).toEqual([[1], [1]])
})

it.each([
  ['a late nack', true, 'nack or reject had no effect'],
  ['a missing ack', false, 'an event job is unacknowledged'],
])('warns of %s', async (_title, noAck, text) => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  const contexts = []
  const transport = scene.fenbu({ noAck })
  await scene.serve(transport, [[EventPattern('job'), (_, context) => contexts.push(context)]])
  skipDelay(60_000)
  await (await scene.client()).emit('job')
  await until(() => (noAck ? countersOf(transport).handled : warnings.length))
  settle(contexts[0], 'reject', false)
  expect(warnings).toEqual([{ type: 'FenbuConsumer', problem: expect.stringContaining(text) }])
})

it('does not advise noAck: false for the late nack of a request if it is set', async () => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  const contexts = []
  const transport = scene.fenbu({ noAck: false })
  await scene.serve(transport, [[MessagePattern('job'), (_, context) => contexts.push(context)]])
  await (await scene.client()).send('job')
  await until(() => countersOf(transport).handled)
  settle(contexts[0], 'nack')
  expect(warnings).toMatchObject([{ problem: expect.stringMatching(/or send the work as an event$/) }])
})

it.each([
  [{ concurrency: 2 }, /all 2 slots .*, set concurrency: Infinity$/],
  [{ concurrency: Infinity, prefetch: 2 }, /all 2 slots .*, remove prefetch$/],
])('warns when all slots of %o stay busy', async (options, text) => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  const releases = []
  await scene.serve(scene.fenbu(options), [
    [EventPattern('job'), () => new Promise((end) => releases.push(end))],
  ])
  const client = await scene.client()
  skipDelay(20_000)
  await client.emit('job')
  await client.send('unknown')
  expect(warnings).toEqual([])

  await client.emit('job')
  await until(() => warnings.length)
  for (const release of releases) release()
  expect(warnings).toMatchObject([{ problem: expect.stringMatching(text) }])
})

it('says at the start where the failed events of a queue with a dead-letter exchange go', async () => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  await scene.serve(scene.fenbu({ arguments: { 'x-dead-letter-exchange': '' } }), [])
  expect(warnings).toMatchObject([{ problem: expect.stringContaining(`go to "${scene.queue}.dead"`) }])
})

it("writes each warning to Nest's logger once, and also emits it as a process warning", async () => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  const logged = []
  for (const level of ['warn', 'error']) {
    const spy = vi.spyOn(NEST_LOGGER, level).mockImplementation((_, fields) => logged.push(fields))
    onTestFinished(() => spy.mockRestore())
  }
  const queueOptions = { arguments: { 'x-dead-letter-exchange': '' } }
  await scene.serve(scene.fenbu({ ...queueOptions, onDead: undefined }), [])
  await (await scene.client({ queueOptions })).emit('unknown')
  await until(() => warnings.length === 2)

  // A dead letter has a log event of its own.
  expect(warnings).toMatchObject([{ type: 'FenbuConsumer' }, { type: 'FenbuDeadLetter' }])
  expect(logged.filter(({ event }) => event === 'warning')).toMatchObject([warnings[0]])
})

it('reports a handler that outlasts the consumer timeout, and runs it once with the remedy', async () => {
  const scene = sceneOn(server.amqpUrl)
  const warnings = emittedWarnings()
  const queueOptions = { arguments: { 'x-consumer-timeout': 1_000 } }
  const runs = []
  const dead = []
  const handle = async (name, context) => {
    if (name === 'acknowledged') settle(context, 'ack')
    runs.push(name)
    await until(() => dead.length)
  }
  const transport = scene.fenbu({ ...queueOptions, retryDelaysMs: [], onDead: (error) => dead.push(error) })
  await scene.serve(transport, [[EventPattern('import'), handle]])
  const client = await scene.client({ queueOptions })
  for (const name of ['acknowledged', 'plain']) await client.emit('import', name)

  await until(() => dead.length)
  const remedy = expect.stringMatching(/consumer timeout.*getChannelRef\(\)\.ack/)
  expect(warnings).toContainEqual({ type: 'FenbuConsumer', problem: remedy })
  expect(dead).toMatchObject([{ code: 'MQ_CONSUMER_TIMEOUT', message: remedy }])
  expect(runs.filter((name) => name === 'acknowledged')).toHaveLength(1)
})

it('answers a request that has crashed its servers with an error', async () => {
  const scene = sceneOn(server.amqpUrl)
  const answer = (await scene.client()).send('job', 2)
  // The fourth run is the first that is isolated.
  for (let kills = 0; kills < 4; kills++) await killWorker(scene, 1)
  await scene.serve(scene.fenbu(), [[MessagePattern('job'), () => 'handled']])
  expect(await answer).toEqual([INTERNAL])
  expect((await scene.take(1))[0].properties.headers[HEADER.ERROR]).toContain('MQ_CONSUMER_CRASHED')
})

it('answers a request whose retry has expired with an error', async () => {
  const scene = sceneOn(server.amqpUrl)
  await scene.serve(scene.fenbu(), [[MessagePattern('job'), () => 'handled']])
  const client = await scene.client({ headers: { [HEADER.ATTEMPT]: 2, [HEADER.EXPIRES_AT]: 1 } })
  expect(await client.send('job')).toEqual([INTERNAL])
  expect((await scene.take(1))[0].properties.headers[HEADER.ERROR]).toContain('MQ_MESSAGE_EXPIRED')
})

it('does not let the inbox skip the second handler of an event as a duplicate of the first', async () => {
  const scene = sceneOn(server.amqpUrl)
  const inbox = scene.keep(await openInbox(scene.keep(new Database(':memory:'))))
  const outcomes = []
  const handlerOf = (name) => (order) =>
    inbox
      .idempotent('crm', async () => outcomes.push(name))(order, { messageId: 'order:7' })
      .catch(({ code }) => outcomes.push(code))
  const handlers = ['points', 'invoice'].map((name) => [EventPattern('order.placed'), handlerOf(name)])
  await scene.serve(scene.fenbu(), handlers)

  await (await scene.client()).emit('order.placed', { id: 7 })
  await until(() => outcomes.length === 2)
  expect(outcomes).toEqual(['points', 'TX_KEY_REUSED'])
})

it('handles an event of the outbox once with the inbox, as the guide shows', async () => {
  const scene = sceneOn(server.amqpUrl)
  const placed = scene.keep(connect(server.url)).topic('order.placed')
  const orders = scene.keep(new Database(':memory:'))
  const outbox = scene.keep(await openOutbox(orders, { topics: [placed] }))
  const inbox = scene.keep(await openInbox(scene.keep(new Database(':memory:'))))
  const bills = []
  const bill = inbox.idempotent('billing', async (order) => bills.push(order))
  const handle = async (order, context) => {
    const { fields, properties } = context.getMessage()
    await bill(order, { messageId: properties.messageId })
    if (!fields.redelivered) throw new Error('a failure after the commit')
  }
  const transport = scene.fenbu({ bindings: [{ exchange: 'amq.topic', routingKey: 'order.placed' }] })
  await scene.serve(transport, [[EventPattern('order.placed'), handle]])

  orders.exec('BEGIN')
  await outbox.publish(orders, placed, { pattern: 'order.placed', data: { id: 7 } })
  orders.exec('COMMIT')
  await until(() => countersOf(transport).handled === 1 && countersOf(transport).retried === 1)
  expect(bills).toEqual([{ id: 7 }])
})
