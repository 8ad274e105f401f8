import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FEATURE_BITS, FRAMES, PREFACE } from '../../src/rpc/core/index.ts'
import type { RpcServerOptions } from '../../src/rpc/index.ts'
import { AttackedProcess } from './attacked-process.ts'
import { atEnd } from './fixture.ts'
import { callBytes, frameBytes, HELLO, RawClient } from './raw-client.ts'

const MIB = 1024 * 1024
const FRAGMENT = FRAMES.CALL.flags.fragment
const UPLOAD = FRAMES.CALL.flags.upload
const PIECE = new Uint8Array(60_000)
const NO_ARGS = Uint8Array.of(0x90)
const LOUD = { features: FEATURE_BITS.streams, maxFrameBytes: 4 * MIB }

/** Small, so that every attack would be far above them. */
const LIMITS: RpcServerOptions = {
  maxArgumentBytesTotal: 16 * MIB,
  maxMessageBytesTotal: 32 * MIB,
  handshakeTimeoutMs: 1_000,
  partialFrameTimeoutMs: 2_000,
  // It would refuse the honest client, too, where this machine is busy with something else.
  shedding: false,
}

/** Allowed peak above the retained memory, in MiB: messages that are being decoded, and garbage. */
const PEAK_MIB = 250

interface Attack {
  readonly name: string
  /** What the process may hold at the end of it, when all garbage is gone, above what it held before: MiB. */
  readonly heldMib: number
  /** Uses about 10 connections; resolves when all input is sent and the server has responded. */
  readonly run: (server: AttackedProcess) => Promise<void>
}

const closedAs = async (peers: readonly RawClient[], code: string): Promise<void> => {
  for (const peer of peers) {
    await peer.peer.closed
    expect(peer.frames.at(-1)).toMatchObject({
      name: 'GOAWAY',
      fields: { message: expect.stringContaining(code) },
    })
  }
}

const peers = (server: AttackedProcess, count: number, method: string): Promise<RawClient[]> =>
  Promise.all(Array.from({ length: count }, () => RawClient.greeted(server.address, 'echo', method, LOUD)))

const batch = (count: number, make: (id: number) => Uint8Array): Uint8Array =>
  Buffer.concat(Array.from({ length: count }, (_, i) => make(i + 1)))

/** A request or message of 4 MiB in pieces, less the last one. */
const unfinished = (name: 'MORE' | 'DATA', id: number): Uint8Array =>
  batch(60, () =>
    name === 'MORE'
      ? frameBytes('MORE', id, { piece: PIECE }, FRAGMENT_OF.MORE)
      : frameBytes('DATA', id, { value: PIECE }, FRAGMENT_OF.DATA),
  )
const FRAGMENT_OF = { MORE: FRAMES.MORE.flags.fragment, DATA: FRAMES.DATA.flags.fragment }

/** A refusal as ERROR takes more than this. */
const REFUSAL_BYTES_MIN = 80

/** Counts the connections that the server has closed, once it has had time to. */
const gone = (clients: readonly RawClient[]): number =>
  clients.filter(({ peer }) => peer.socket.destroyed).length

const ATTACKS: readonly Attack[] = [
  {
    name: 'ten connections announce 100 MB each, send 2 and stall',
    heldMib: 4,
    async run(server) {
      const clients = await peers(server, 10, 'echo')
      for (const client of clients) {
        client.peer.send(Uint8Array.of(0x06, 0, 0, 0))
        client.peer.send(new Uint8Array(2 * MIB))
      }
      await closedAs(clients, 'HOST_FRAME_TOO_LARGE')
    },
  },
  {
    name: 'ten connections send nearly all of the longest frame and stall',
    heldMib: 4,
    async run(server) {
      const clients = await peers(server, 10, 'echo')
      const head = Buffer.alloc(4)
      head.writeUInt32BE(4 * MIB - 4)
      for (const client of clients) client.peer.send(Buffer.concat([head, new Uint8Array(4 * MIB - 100)]))
      await Promise.all(clients.map(({ peer }) => peer.closed))
    },
  },
  {
    name: '100 000 PING in one segment',
    heldMib: 8,
    async run(server) {
      const [client] = await peers(server, 1, 'echo')
      const before = client!.peer.receivedBytes
      client!.peer.send(batch(100_000, () => frameBytes('PING', 0, { token: new Uint8Array(8) })))
      await client!.peer.until(before + 1_800_000)
    },
  },
  {
    name: '100 000 calls of methods that are not there, in one segment',
    heldMib: 8,
    async run(server) {
      const [client] = await peers(server, 1, 'constructor')
      client!.peer.send(batch(100_000, (id) => callBytes(id, { args: NO_ARGS })))
      await client!.peer.until(100_000 * REFUSAL_BYTES_MIN)
    },
  },
  {
    name: '100 000 calls in flight over 100 connections',
    // Some 2 000 handlers wait; the others are refused.
    heldMib: 24,
    async run(server) {
      const clients = await peers(server, 100, 'hold')
      // Longer than the measurement takes, even on a busy machine.
      const calls = batch(1_000, (id) => callBytes(id, { args: NO_ARGS, timeoutMs: 600_000 }))
      for (const client of clients) client.peer.send(calls)
      const received = (): number => clients.reduce((sum, { peer }) => sum + peer.receivedBytes, 0)
      await expect.poll(received).toBeGreaterThan(90_000 * REFUSAL_BYTES_MIN)
      expect((await server.report(false)).inFlight).toBeGreaterThan(500)
    },
  },
  {
    name: '20 000 calls that are cancelled at once',
    heldMib: 8,
    async run(server) {
      const [client] = await peers(server, 1, 'hold')
      for (let n = 0; n < 20; n++)
        client!.peer.send(
          batch(1_000, (id) =>
            Buffer.concat([
              callBytes(n * 1_000 + id, { args: NO_ARGS }),
              frameBytes('CANCEL', n * 1_000 + id, { reason: 1 }),
            ]),
          ),
        )
      const goAway = (): unknown => client!.frames.find(({ name }) => name === 'GOAWAY')
      await expect.poll(goAway, { interval: 200 }).toMatchObject({
        fields: { reason: 6, message: expect.stringContaining('too many calls were cancelled') },
      })
    },
  },
  {
    name: 'twenty connections begin four requests of 4 MiB and end none',
    // In pieces that grow by doubling.
    heldMib: 2 * 32 + 8,
    async run(server) {
      const clients = await peers(server, 20, 'echo')
      for (const client of clients)
        for (let id = 1; id <= 4; id++) {
          client.call(id, { args: new Uint8Array(0), timeoutMs: 600_000 }, FRAGMENT)
          client.peer.send(unfinished('MORE', id))
        }
      await expect.poll(() => gone(clients)).toBeGreaterThanOrEqual(10)
    },
  },
  {
    name: 'twenty connections stream messages that they never end to handlers that never read',
    heldMib: 2 * 32 + 8,
    async run(server) {
      const clients = await peers(server, 20, 'hold')
      for (const client of clients)
        for (let id = 1; id <= 4; id++) {
          client.call(id, { args: NO_ARGS }, UPLOAD)
          await client.frame('CREDIT', id)
          client.peer.send(unfinished('DATA', id))
        }
      await expect.poll(() => gone(clients)).toBeGreaterThanOrEqual(10)
    },
  },
  {
    name: 'four connections leave 16 calls each in flight with arguments of 1 MiB',
    heldMib: 16 + 8,
    async run(server) {
      const clients = await peers(server, 4, 'hold')
      const args = Buffer.concat([Uint8Array.of(0x91, 0xc6, 0, 0x10, 0, 0), new Uint8Array(MIB)])
      for (const client of clients) for (let id = 1; id <= 16; id++) client.call(id, { args })
      for (const client of clients)
        expect(await client.frame('ERROR', 16)).toMatchObject({
          fields: { code: 'RPC_OVERLOADED', message: expect.stringContaining('maxArgumentBytesTotal') },
        })
    },
  },
  {
    name: 'ten connections ask for 40 answers of 1 MiB each and read none',
    heldMib: 32 + 10 * 2 + 8,
    run: (server) => askAndReadNothing(server, 'large', 40, 60),
  },
  {
    name: 'ten connections open 60 streams of messages of 1 MiB each and give no credit',
    heldMib: 32 + 10 * 2 + 8,
    run: (server) => askAndReadNothing(server, 'largeStream', 60, 40),
  },
  {
    name: '200 connections name methods that are not there',
    heldMib: 24,
    async run(server) {
      const name = 'x'.repeat(255)
      const fields = { service: name, group: name, version: name, method: name }
      const names = batch(1_000, (methodId) => frameBytes('DEFINE', 0, { methodId, ...fields }))
      const clients = await peers(server, 200, 'echo')
      for (const client of clients) client.peer.send(names)
      await closedAs(clients, 'RPC_DEFINITION_LIMIT')
    },
  },
  {
    name: '300 connections send their first words byte by byte, and never the last',
    heldMib: 8,
    async run(server) {
      const words = Buffer.concat([PREFACE, frameBytes('HELLO', 0, HELLO)])
      const sockets = await Promise.all(Array.from({ length: 300 }, () => bare(server.port)))
      for (let at = 0; at < words.length - 1; at += 6) {
        for (const socket of sockets) socket.write(words.subarray(at, at + 1))
        await new Promise((resolve) => setImmediate(resolve))
      }
      await Promise.all(sockets.map((socket) => socket.destroyed || once(socket, 'close')))
    },
  },
  {
    name: 'five connections send the worst payloads one after the other',
    heldMib: 8,
    async run(server) {
      const clients = await peers(server, 5, 'echo')
      for (const [at, client] of clients.entries()) {
        for (const [i, args] of WORST_PAYLOADS.entries()) client.call(i + 1, { args })
        if (at > 0) continue
        for (const i of WORST_PAYLOADS.keys())
          expect(await client.frame('ERROR', i + 1)).toMatchObject({ fields: { code: 'RPC_BODY_INVALID' } })
      }
      for (const client of clients) await client.frame('ERROR', WORST_PAYLOADS.length)
    },
  },
  {
    name: '40 HTTP connections ask for 20 answers of 1 MiB each ahead and read none',
    heldMib: 32 + 24,
    async run(server) {
      const one = 'POST /echo/largeText HTTP/1.1\r\nhost: localhost\r\n\r\n'
      const sockets = await Promise.all(Array.from({ length: 40 }, () => bare(server.httpPort)))
      const { served } = await server.report(false)
      for (const socket of sockets) {
        socket.pause()
        socket.write(one.repeat(20))
      }
      await untilServed(server, served + 40)
    },
  },
  {
    name: '200 HTTP connections send bodies without an end',
    // The budget of the bodies being received.
    heldMib: 64 + 16,
    async run(server) {
      const head =
        'POST /echo/echo HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 1000000\r\n\r\n"'
      const sockets = await Promise.all(Array.from({ length: 200 }, () => bare(server.httpPort)))
      let refused = 0
      for (const socket of sockets) {
        socket.on('data', () => refused++)
        socket.write(head)
        socket.write('x'.repeat(900_000))
      }
      await expect.poll(() => refused).toBeGreaterThan(50)
    },
  },
]

const text = new TextEncoder()
const WORST_PAYLOADS: readonly Uint8Array[] = [
  Buffer.alloc(1_000_000, 0x91),
  Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff),
  Uint8Array.of(0x91, 0xdf, 0xff, 0xff, 0xff, 0xff),
  Uint8Array.of(0x91, 0xc6, 0xff, 0xff, 0xff, 0xff),
  Uint8Array.of(0x91, 0xd4, 0x72, 0x40, 0x91, 0xa1, 0x61, 0x01),
  Uint8Array.of(0x91, 0x81, 0xa9, ...text.encode('__proto__'), 0x80),
  listOf(0x80, 2_000_000),
  listOf(0x90, 2_000_000),
]

/** All cases share one process, so that leaks would add up. */
describe('a server under attack', () => {
  let server: AttackedProcess
  let honest: AttackedProcess
  beforeAll(async () => {
    ;[server, honest] = await Promise.all([AttackedProcess.server(LIMITS), AttackedProcess.client()])
  })
  afterAll(() => {
    server.kill()
    honest.kill()
  })

  it.each(ATTACKS)('holds no more than its bounds and serves others when $name', async ({ heldMib, run }) => {
    const before = await server.settled()
    await honest.beHonest(server.port)
    let over = false
    let peakRss = before.rss
    const watching = (async () => {
      while (!over) peakRss = Math.max(peakRss, (await server.report(false)).rss)
    })()
    try {
      await run(server)
    } finally {
      over = true
    }
    await watching
    const experience = await honest.experience()
    const heldNow = async (): Promise<number> => ((await server.settled()).held - before.held) / MIB
    await expect.poll(heldNow).toBeLessThan(heldMib)
    const peak = (peakRss - before.rss) / MIB
    if (process.env['FENBU_SHOW_ATTACKS'])
      console.log(
        `held ${(await heldNow()).toFixed(1)} of ${heldMib} MiB, rss +${peak.toFixed(0)} MiB`,
        experience,
      )
    expect(peak).toBeLessThan(heldMib + PEAK_MIB)
    expect(experience).toEqual(expect.any(Number))
  })
})

/** Ten connections do so; resolves once so many of their calls have been answered. */
async function askAndReadNothing(
  server: AttackedProcess,
  method: string,
  callsOfEach: number,
  answered: number,
): Promise<void> {
  const clients = await peers(server, 10, method)
  const { served } = await server.report(false)
  for (const client of clients) {
    client.peer.socket.pause()
    client.peer.send(batch(callsOfEach, (id) => callBytes(id, { args: NO_ARGS })))
  }
  await untilServed(server, served + answered)
}

/** The number of large unread responses, which exceeds the budget. */
async function untilServed(server: AttackedProcess, count: number): Promise<void> {
  const served = async (): Promise<number> => (await server.report(false)).served
  await expect.poll(served).toBeGreaterThanOrEqual(count)
}

async function bare(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  atEnd(() => socket.destroy())
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

function listOf(unit: number, count: number): Uint8Array {
  const head = Buffer.of(0x91, 0xdd, 0, 0, 0, 0)
  head.writeUInt32BE(count, 2)
  return Buffer.concat([head, Buffer.alloc(count, unit)])
}
