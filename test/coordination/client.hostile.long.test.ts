import { createServer, type Socket } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type CoordinationClient, connect } from '../../src/coordination/index.ts'

const MIB = 1 << 20
/** Allowed memory growth of a client: less than one call would allocate if it trusted these servers. */
const GROWTH_BYTES_MAX = 48 * MIB

/** Any typed error of these three areas. */
const TYPED = { name: 'FenbuError', code: expect.stringMatching(/^(?:COORDINATION|HOST|BYTES)_/) }

const int = (value: number): Buffer => {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
const frame = (...parts: readonly Buffer[]): Buffer => {
  const body = Buffer.concat(parts)
  return Buffer.concat([int(body.length), body])
}
const handshake = (timeoutMs = 4_000, passwordBytes = 16): Buffer =>
  frame(int(0), int(timeoutMs), Buffer.alloc(8, 1), int(passwordBytes), Buffer.alloc(16))
const reply = (xid: number, ...body: readonly Buffer[]): Buffer =>
  frame(int(xid), Buffer.alloc(8), int(0), ...body)

/** What the server sends for the handshake, and for every packet after it. */
interface Lies {
  readonly greeting?: Buffer
  readonly answer?: (socket: Socket, xid: number) => void
}

const LIES: readonly (readonly [title: string, lies: Lies])[] = [
  ['announces a frame of two gigabytes', { greeting: int(0x7fff_ffff) }],
  ['announces a frame of less than nothing', { greeting: int(-1) }],
  [
    'answers the handshake with a password longer than its packet',
    { greeting: handshake(4_000, 0x7fff_fff0) },
  ],
  ['answers the handshake with half a packet', { greeting: frame(int(0)) }],
  ['speaks another protocol', { greeting: Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n') }],
  ['answers what was never asked', { answer: (socket) => socket.write(reply(0x7777)) }],
  ['answers with less than a header', { answer: (socket) => socket.write(frame(int(1))) }],
  [
    'announces two thousand million children',
    { answer: (socket, xid) => socket.write(reply(xid, int(0x7fff_ffff))) },
  ],
  ['announces fewer children than none', { answer: (socket, xid) => socket.write(reply(xid, int(-7))) }],
  [
    'announces a large reply and sends a little of it',
    { answer: (socket) => socket.write(Buffer.concat([int(60 * MIB), Buffer.alloc(1000)])) },
  ],
]

describe('a client that meets a server which', () => {
  it.each(LIES)('%s ends its calls with typed errors, in bounded memory', async (_title, lies) => {
    const client = await clientOf(lies)
    const before = process.memoryUsage().rss
    for (let call = 0; call < 3; call++)
      await expect(client.children('/', { timeoutMs: 100 })).rejects.toMatchObject(TYPED)
    expect(process.memoryUsage().rss - before).toBeLessThan(GROWTH_BYTES_MAX)
  })

  it('floods events costs no more memory than it sends', async () => {
    const event = frame(int(-1), Buffer.alloc(8), int(0), int(3), int(3), int(2), Buffer.from('/a'))
    const many = Buffer.concat(Array.from({ length: 2_000 }, () => event))
    let sent = 0
    const client = await clientOf({
      answer: (socket) => {
        const more = (): void => {
          sent += many.length
          if (!socket.destroyed) socket.write(many, more)
        }
        more()
      },
    })
    const before = process.memoryUsage().rss
    await expect(client.children('/', { timeoutMs: 1_000 })).rejects.toMatchObject(TYPED)
    expect(sent).toBeGreaterThan(many.length)
    expect(process.memoryUsage().rss - before).toBeLessThan(GROWTH_BYTES_MAX)
  })
})

async function clientOf(lies: Lies): Promise<CoordinationClient> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => socket.destroy())
    let greeted = false
    let input = Buffer.alloc(0)
    socket.on('data', (bytes) => {
      input = Buffer.concat([input, bytes])
      for (let end = 4 + (input.length >= 4 ? input.readInt32BE(0) : 0); input.length >= end && end > 4; ) {
        const packet = input.subarray(4, end)
        input = input.subarray(end)
        if (greeted) lies.answer?.(socket, packet.readInt32BE(0))
        else socket.write(lies.greeting ?? handshake())
        greeted = true
        end = 4 + (input.length >= 4 ? input.readInt32BE(0) : 0)
      }
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as { port: number }
  const client = connect(`zookeeper://127.0.0.1:${port}`, { sessionTimeoutMs: 4_000 })
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy()
    server.close()
    await client.close()
  })
  return client
}
