import { expect, it } from 'vitest'
import type { ByteStream } from '../../src/base/index.ts'
import { FRAME_TYPE } from '../../src/mq/core/index.ts'
import { Client, type Transport } from './client.ts'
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
