import { connect as connectSocket } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/kv/index.ts'
import { mapProtocol } from '../../src/kv/protocol.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { Listener } from '../../src/platform/host/index.ts'
import { type MapFrame, writeMapFrame } from '../../src/protocols/data-sets/index.ts'
import { mapService } from '../../src/server/data-sets/index.ts'
import { hostilePeers } from '../platform/host/hostile-suite.ts'
import { openMap } from './one-node-map.ts'

hostilePeers({
  name: 'kv',
  async listen(limits) {
    const map = await openMap()
    const listener = await Listener.open({ port: 0, services: [mapService(() => map)], ...limits })
    onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
    return {
      listener,
      async honest() {
        const client = connect(`fenbu://127.0.0.1:${listener.address.port}`)
        onTestFinished(() => client.close())
        const roundTrip = async (): Promise<void> => {
          if ((await client.get('nothing')) !== undefined) throw new Error('something is there')
        }
        // It connects with its first call.
        await roundTrip()
        return { roundTrip }
      },
    }
  },
  handshake: Buffer.concat([mapProtocol.preface, get(1)]),
  frame: get(2),
  replyBytes: 29,
  head(length) {
    const writer = new ByteWriter()
    writer.uint32(length - 4)
    return writer.take()
  },
  nonsense: Uint8Array.of(0xff, 0xff, 0xff, 0xff),
  codes: { huge: 'HOST_FRAME_TOO_LARGE', nonsense: 'HOST_FRAME_INVALID' },
})

it('a client that asks for a large value again and again costs no more than its bound, and gets all answers', async () => {
  const [valueBytes, reads, pauseReadingBytes] = [256 * 1024, 100, 1024 * 1024]
  const map = await openMap()
  const listener = await Listener.open({
    port: 0,
    services: [mapService(() => map)],
    connection: { pauseReadingBytes, maxUnsentBytes: 2 * pauseReadingBytes },
  })
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  const client = connect(`fenbu://127.0.0.1:${listener.address.port}`)
  onTestFinished(() => client.close())
  await client.put('large', new Uint8Array(valueBytes))
  const socket = connectSocket(listener.address.port)
  onTestFinished(() => void socket.destroy())
  const ids = Array.from({ length: reads }, (_, i) => i + 1)
  socket.write(Buffer.concat([mapProtocol.preface, ...ids.map((id) => get(id, 'large'))]))
  let received = 0
  for await (const chunk of socket) {
    received += chunk.length
    if (received > reads * valueBytes) break
  }
  expect(received).toBeGreaterThan(reads * valueBytes)
})

it('a client that fills the map is refused at its bound; reads and deletions go on, and make room', async () => {
  const map = await openMap(16 * 1024)
  const listener = await Listener.open({ port: 0, services: [mapService(() => map)] })
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  const client = connect(`fenbu://127.0.0.1:${listener.address.port}`)
  onTestFinished(() => client.close())
  const fill = async (value: Uint8Array): Promise<number> => {
    for (let made = 0; made < 100; made++)
      if (!(await client.put(`${made}`, value).then(() => true, isFull))) return made
    return Number.POSITIVE_INFINITY
  }
  for (const value of [new Uint8Array(2 * 1024), new Uint8Array(0)]) {
    const made = await fill(value)
    expect(made).toBeLessThan(100)
    expect((await client.get('0'))?.value).toEqual(value)
    for (let i = 0; i < made; i++) await client.delete(`${i}`)
  }
  await client.put('room', new Uint8Array(1))
})

function isFull(error: unknown): false {
  expect(error).toMatchObject({ code: 'KV_FULL', outcome: 'not-executed' })
  return false
}

function get(id: number, key = 'nothing'): Uint8Array {
  const writer = new ByteWriter()
  const frame: MapFrame = { type: 'get', id, seen: 0, consistency: 0, key }
  writeMapFrame(writer, frame)
  return writer.take()
}
