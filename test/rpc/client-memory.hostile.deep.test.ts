import { type AddressInfo, createServer, type Socket } from 'node:net'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FEATURE_BITS, FRAMES, PREFACE } from '../../src/rpc/core/index.ts'
import { AttackedProcess } from './attacked-process.ts'
import { type FakeConnection, fakeServer } from './fake-server.ts'
import { atEnd } from './fixture.ts'
import { frameBytes, type HELLO, helloWith } from './raw-client.ts'

const MIB = 1024 * 1024
const STREAMS = { features: FEATURE_BITS.streams, maxFrameBytes: 4 * MIB, maxInFlight: 1_000 }
const PIECE = new Uint8Array(60_000)
const EMPTY = new Uint8Array(0)
const PING = frameBytes('PING', 0, { token: new Uint8Array(8) })
/** `ok` in MessagePack. */
const OK = Uint8Array.of(0xa2, 0x6f, 0x6b)

interface Attack {
  readonly name: string
  /** What the client may hold, MiB. */
  readonly heldMib: number
  /** Codes that its calls may end with. */
  readonly ends: RegExp
  readonly calls?: number
  readonly read?: boolean
  /** The answer to each call. */
  readonly answer: (callId: number, connection: FakeConnection) => void
}

const result = (callId: number, value: Uint8Array): Uint8Array =>
  frameBytes('RESULT', callId, { handlerMicros: 0, value })

const bodyOf = (unit: number, count: number): Uint8Array => {
  const head = Buffer.of(0xdd, 0, 0, 0, 0)
  head.writeUInt32BE(count, 1)
  return Buffer.concat([head, Buffer.alloc(count, unit)])
}

const ATTACKS: readonly Attack[] = [
  {
    name: 'announces 100 MB for each answer and stalls',
    heldMib: 4,
    ends: /LOST|UNREACHABLE/,
    answer: (_callId, { socket }) =>
      socket.write(Buffer.concat([Buffer.of(6, 0, 0, 0), new Uint8Array(MIB)])),
  },
  {
    name: 'sends 100 000 PING in one segment before it answers',
    heldMib: 8,
    ends: /^ok$/,
    calls: 1,
    answer(callId, connection) {
      connection.socket.write(Buffer.concat(Array.from({ length: 100_000 }, () => PING)))
      connection.result(callId)
    },
  },
  {
    name: 'begins answers of 4 MiB and ends none',
    heldMib: 2 * 16 + 8,
    ends: /LOST|DEADLINE|UNREACHABLE/,
    calls: 20,
    answer(callId, connection) {
      const more = (): Uint8Array => frameBytes('MORE', callId, { piece: PIECE }, FRAMES.MORE.flags.fragment)
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, FRAMES.RESULT.flags.fragment)
      connection.socket.write(Buffer.concat(Array.from({ length: 60 }, more)))
    },
  },
  {
    name: 'sends streams that are never read, within its credit',
    heldMib: 16 + 8,
    ends: /^ok$|LOST/,
    calls: 100,
    read: true,
    answer(callId, connection) {
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, FRAMES.RESULT.flags.stream)
      const bytes = Buffer.concat([Uint8Array.of(0xc5, 0xea, 0x60), PIECE])
      connection.send('DATA', callId, { value: OK })
      for (let i = 0; i < 2; i++) connection.send('DATA', callId, { value: bytes })
    },
  },
  {
    name: 'answers with what nests a million deep',
    heldMib: 4,
    ends: /BODY_INVALID/,
    answer: (callId, { socket }) => socket.write(result(callId, Buffer.alloc(MIB, 0x91))),
  },
  {
    name: 'answers with millions of empty records',
    calls: 3,
    heldMib: 8,
    ends: /BODY_INVALID/,
    answer: (callId, { socket }) => socket.write(result(callId, bodyOf(0x80, 3 * MIB))),
  },
  {
    name: 'answers with lengths that are not there, records of its own and a key __proto__',
    heldMib: 4,
    ends: /BODY_INVALID/,
    answer(callId, { socket }) {
      const bodies = [
        Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff),
        Uint8Array.of(0xc6, 0xff, 0xff, 0xff, 0xff),
        Uint8Array.of(0xd4, 0x72, 0x40, 0x91, 0xa1, 0x61, 0x01),
        Uint8Array.of(0x81, 0xa9, ...new TextEncoder().encode('__proto__'), 0x80),
      ]
      socket.write(result(callId, bodies[callId % bodies.length]!))
    },
  },
  {
    name: 'answers calls that were never made',
    heldMib: 4,
    ends: /LOST|UNREACHABLE/,
    answer: (callId, { socket }) => socket.write(result(callId + 1_000_000, OK)),
  },
  {
    name: 'gives more credit than there is',
    heldMib: 4,
    ends: /LOST|UNREACHABLE/,
    answer: (_callId, connection) => {
      for (let i = 0; i < 3; i++) connection.send('CREDIT', 0, { bytes: 0xffff_ffff })
    },
  },
  {
    name: 'ends a stream twice, and goes on after its end',
    heldMib: 4,
    ends: /IS_A_STREAM|LOST|UNREACHABLE/,
    answer(callId, connection) {
      connection.send('RESULT', callId, { handlerMicros: 0, value: EMPTY }, FRAMES.RESULT.flags.stream)
      for (let i = 0; i < 2; i++) connection.send('END', callId, {})
      connection.send('DATA', callId, { value: OK })
    },
  },
  {
    name: 'sends GOAWAY 1 000 times and still answers',
    heldMib: 8,
    ends: /^ok$|LOST|UNREACHABLE|DRAINING|DEADLINE/,
    answer(callId, connection) {
      for (let i = 0; i < 1_000; i++)
        connection.send('GOAWAY', 0, { lastCallId: 0, reason: 6, drainMs: 0, message: 'x'.repeat(1_000) })
      connection.result(callId)
    },
  },
  {
    name: 'fails with texts of 64 KB and details that cannot be read',
    heldMib: 4,
    ends: /EVIL|BODY_INVALID|LOST|UNREACHABLE/,
    answer: (callId, connection) =>
      connection.send('ERROR', callId, {
        handlerMicros: 0,
        outcome: 0,
        code: 'EVIL',
        message: 'x'.repeat(60_000),
        details: Buffer.alloc(MIB, 0x91),
      }),
  },
]

/** All cases share one process, so that leaks would add up. */
describe('a client of a hostile server', () => {
  let client: AttackedProcess
  beforeAll(async () => {
    client = await AttackedProcess.client()
  })
  afterAll(() => client.kill())

  it.each(ATTACKS)(
    'that $name ends its calls and holds no more than its bounds',
    async ({ answer, calls = 10, ends, heldMib, read = false }) => {
      const server = await fakeServer((frame, connection) => {
        if (frame.name === 'CALL') answer(frame.callId, connection)
      }, STREAMS)
      const before = await client.settled()
      await client.call(server.address.port, calls, read)
      const settled = async (): Promise<number> => (await client.report(false)).outcomes.length
      await expect.poll(settled, { interval: 20 }).toBe(calls)
      const { held, outcomes } = await client.settled()
      // Nor is the server called again and again.
      expect(server.connections.length).toBeLessThan(100)
      expect((held - before.held) / MIB).toBeLessThan(heldMib)
      for (const outcome of outcomes) expect(outcome).toMatch(ends)
    },
  )

  it.each<[string, (socket: Socket) => void, RegExp]>([
    ['never sends anything', () => {}, /DEADLINE|UNREACHABLE/],
    [
      'sends its first words byte by byte and never ends them',
      (socket) => {
        const words = Buffer.concat([PREFACE, frameBytes('HELLO', 0, helloWith(STREAMS))])
        let at = 0
        const next = (): void => {
          if (at < words.length - 1 && !socket.destroyed)
            socket.write(words.subarray(at, ++at), () => setImmediate(next))
        }
        next()
      },
      /DEADLINE|UNREACHABLE/,
    ],
    ['takes no calls', greets({ maxInFlight: 0 }), /UNREACHABLE/],
    ['takes no methods', greets({ maxDefinitions: 0 }), /UNREACHABLE/],
    ['takes no bytes', greets({ maxFrameBytes: 0 }), /UNREACHABLE/],
    ['announces a reversed version range', greets({ versionMin: 9, versionMax: 1 }), /VERSION_MISMATCH/],
    [
      'offers unknown codecs',
      greets({ codecs: Uint8Array.from({ length: 255 }, (_, i) => 255 - (i % 200)) }),
      /CODEC/,
    ],
    [
      'sends HELLO repeatedly',
      (socket) => {
        greets({})(socket)
        for (let i = 0; i < 1_000; i++) socket.write(frameBytes('HELLO', 0, helloWith(STREAMS)))
      },
      /UNREACHABLE|LOST/,
    ],
  ])('that %s is disconnected, and retried only with backoff', async (_what, greet, ends) => {
    let connections = 0
    const sockets = new Set<Socket>()
    const server = createServer((socket) => {
      connections++
      sockets.add(socket)
      socket.on('error', () => socket.destroy())
      greet(socket)
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    atEnd(() => {
      for (const socket of sockets) socket.destroy()
      server.close()
    })
    await client.call((server.address() as AddressInfo).port, 10)
    const settled = async (): Promise<number> => (await client.report(false)).outcomes.length
    await expect.poll(settled, { interval: 20 }).toBe(10)
    for (const outcome of (await client.report(false)).outcomes) expect(outcome).toMatch(ends)
    expect(connections).toBeLessThan(50)
  })
})

function greets(hello: Partial<typeof HELLO>): (socket: Socket) => void {
  return (socket) => {
    socket.write(PREFACE)
    socket.write(frameBytes('HELLO', 0, helloWith({ ...STREAMS, ...hello })))
  }
}
