import { expect, it } from 'vitest'
import type { ByteStream } from '../../src/platform/base/index.ts'
import type { Connection } from '../../src/platform/host/index.ts'
import { FRAME_TYPE, FREQUENT_HEARTBEATS } from '../../src/protocols/amqp/index.ts'
import { Client, type Transport } from '../server/broker/client.ts'
import { scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'

const HEARTBEAT_S = 1

it('sends two heartbeats per interval, and disconnects a client that misses two intervals', async () => {
  const broker = new VirtualBroker('heartbeats')
  await broker.start()
  const { time } = broker.server
  const beatsMs: number[] = []
  const stream = broker.network.connect({ host: 'broker', port: 5672 })
  await broker.until(new Promise<void>((resolve) => stream.once('connect', resolve)))
  const client = new Client(transportOf(stream, () => beatsMs.push(time.nowMs)))
  await broker.until(client.handshake({ heartbeatSeconds: HEARTBEAT_S }))
  const openedMs = time.nowMs
  await broker.until(client.gone)
  const livedMs = time.nowMs - openedMs
  expect(livedMs).toBeGreaterThanOrEqual(2 * HEARTBEAT_S * 1000)
  expect(livedMs).toBeLessThan(3 * HEARTBEAT_S * 1000)
  const gaps = beatsMs.map((ms, at) => ms - (beatsMs[at - 1] ?? openedMs))
  expect(beatsMs.length).toBeGreaterThanOrEqual(3)
  expect(Math.max(...gaps)).toBeLessThan((HEARTBEAT_S / 2) * 1000 + 100)
})

const TWO_HOSTS = ',broker:5672'

it.each([
  ['a fenbu cluster', { fenbu_replicas: 3, [FREQUENT_HEARTBEATS]: true }, TWO_HOSTS, 10, 5],
  [
    'a fenbu cluster, with a long timeout',
    { fenbu_replicas: 3, [FREQUENT_HEARTBEATS]: true },
    TWO_HOSTS,
    60,
    30,
  ],
  [
    'a fenbu cluster of which it knows one host',
    { fenbu_replicas: 3, [FREQUENT_HEARTBEATS]: true },
    '',
    10,
    20,
  ],
  ['a cluster without frequent heartbeats', { fenbu_replicas: 3 }, TWO_HOSTS, 10, 20],
])('the client leaves a frozen member of %s', async (_, properties, hosts, heartbeatSeconds, seconds) => {
  const broker = new VirtualBroker('frozen')
  const connectedMs: number[] = []
  const text = new TextEncoder()
  broker.listen(
    scriptedBroker({
      hello: (peer) => {
        connectedMs.push(broker.server.time.nowMs)
        peer.send(0, 'connection.start', {
          versionMajor: 0,
          versionMinor: 9,
          serverProperties: new Map(Object.entries(properties)),
          mechanisms: text.encode('PLAIN'),
          locales: text.encode('en_US'),
        })
      },
    }),
  )
  const mq = broker.client({ heartbeatSeconds }, hosts)
  await broker.until(mq.queue('q').consume(() => {}))
  while (connectedMs.length < 2) await broker.until(broker.pause(1_000))
  const waitedS = (connectedMs[1]! - connectedMs[0]!) / 1_000
  expect(waitedS).toBeGreaterThanOrEqual(seconds)
  expect(waitedS).toBeLessThan(seconds * 1.5)
})

it('a member of a fenbu cluster sends the client a heartbeat every second, and so keeps an idle connection', async () => {
  const broker = new VirtualBroker('idle')
  await broker.start()
  broker.server.broker.replicas = () => 3
  const connections: Connection[] = []
  const { service } = broker.server
  broker.network.unlisten('broker', 5672)
  broker.listen({
    ...service,
    accept: (connection) => {
      connections.push(connection)
      return service.accept(connection)
    },
  })
  const queue = broker.client({}, TWO_HOSTS).queue('q')
  await broker.until(queue.consume(() => {}))
  const { statistics } = connections[0]!
  const { writes } = statistics
  await broker.until(broker.pause(60_500))
  expect([connections.length, statistics.writes - writes]).toEqual([1, 60])
})

function transportOf(stream: ByteStream, beat: () => void): Transport {
  const transport: Transport = {
    write: (bytes) => void stream.write(bytes, () => undefined),
    destroy: () => void stream.destroy(),
    gone: new Promise((resolve) => stream.once('close', () => resolve(undefined))),
    onData: () => undefined,
  }
  stream.on('error', () => stream.destroy())
  stream.on('data', (chunk) => {
    if (chunk[0] === FRAME_TYPE.HEARTBEAT) beat()
    transport.onData(chunk.slice())
  })
  return transport
}
