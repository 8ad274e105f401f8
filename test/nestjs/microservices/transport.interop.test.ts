import { fork } from 'node:child_process'
import { once } from 'node:events'
import Database from 'libsql'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { FenbuTransport } from '../../../src/nestjs/microservices/index.ts'
import { FaultProxy } from '../../../src/testing/fault-proxy.ts'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { behaviour } from './behaviour.js'
import { comparison } from './comparison.js'
import { countersOf, loadPackages, Scene, until } from './scene.js'

const given = { ...(await loadPackages(thirdPartyPackage)), FenbuTransport }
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

describe.each(['fenbu', 'RabbitMQ'])('FenbuTransport on %s', (broker) => {
  let url = ''
  beforeAll(async () => {
    url = broker === 'fenbu' ? server.amqpUrl : (await sharedRabbitMq()).url
  })

  for (const [title, test] of Object.entries({ ...comparison(given), ...behaviour(given) }))
    it(title, () => test(sceneOn(url)))

  it('loses no event when workers are killed', async () => {
    const scene = sceneOn(url)
    const client = await scene.client()
    const numbers = [...Array(30).keys()]
    await Promise.all(numbers.map((number) => client.emit('job', number)))

    for (let kills = 0; kills < 2; kills++) {
      const worker = fork('test/nestjs/microservices/worker.js', [url, scene.queue], { execArgv: [] })
      onTestFinished(() => void worker.kill('SIGKILL'))
      let started = 0
      worker.on('message', () => ++started === 10 && worker.kill('SIGKILL'))
      expect(await once(worker, 'exit')).toEqual([null, 'SIGKILL'])
    }

    const handled = []
    await scene.serve(scene.fenbu(), [[EventPattern('job'), (number) => handled.push(number)]])
    await until(() => handled.length >= numbers.length)
    expect(handled.sort((a, b) => a - b)).toEqual(numbers)
  })

  it('resumes after an outage, and frees the slot of an event that waited for its ack', async () => {
    const scene = sceneOn(url)
    const address = new URL(url)
    const proxy = scene.keep(await FaultProxy.open({ host: address.hostname, port: Number(address.port) }))
    address.port = `${proxy.address.port}`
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
