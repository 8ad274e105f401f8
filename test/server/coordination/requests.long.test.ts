import { afterEach, describe, expect, it } from 'vitest'
import {
  ERROR_CODE,
  OPEN_ACL,
  operations as op,
  RESERVED_XID,
} from '../../../src/protocols/zookeeper/index.ts'
import {
  type EmbeddedEngine,
  type EmbeddedOptions,
  startEmbedded,
} from '../../coordination/embedded-engine.ts'
import { ManualTime } from '../../coordination/manual-time.ts'
import { logged } from '../logged.ts'
import { GatedDisk } from './gated-disk.ts'
import { EMPTY, eventOf, RawClient, readBody } from './raw-client.ts'

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text)

let engine: EmbeddedEngine | undefined
const clients: RawClient[] = []
let disk: GatedDisk

afterEach(async () => {
  disk.release()
  for (const client of clients.splice(0)) client.end()
  await engine?.stop()
  engine = undefined
})

async function start(options: EmbeddedOptions = {}): Promise<number> {
  disk = new GatedDisk()
  engine = await startEmbedded({ ...options, wrapFiles: disk.wrap })
  return engine.port
}

async function join(port: number): Promise<RawClient> {
  const { client } = await RawClient.join(port, { timeoutMs: 40_000 })
  clients.push(client)
  return client
}

/** Resolves once the server has received that many packets in all. */
async function received(packets: number): Promise<void> {
  while (engine!.server.status().statistics.received < packets)
    await new Promise((turn) => setImmediate(turn))
}

describe('requests to the server', () => {
  it('wait for the disk if they write, and everything behind them on their connection waits too', async () => {
    const port = await start()
    const [writer, reader] = [await join(port), await join(port)]
    await writer.create('/a', utf8('old'))
    disk.hold()
    writer.send(2, op.setData, { path: '/a', data: utf8('new'), version: -1 })
    writer.send(3, op.getData, { path: '/a', watch: false })
    writer.send(RESERVED_XID.PING, op.ping, undefined)
    writer.send(5, op.sync, { path: '/a' })
    const seen = await reader.request(9, op.getData, { path: '/a', watch: false })
    expect(Buffer.from(readBody(seen, op.getData.reply).data!).toString()).toBe('old')
    disk.release()
    expect(await writer.next()).toMatchObject({ xid: 2, error: 0 })
    const own = await writer.next()
    expect(own).toMatchObject({ xid: 3, error: 0 })
    expect(Buffer.from(readBody(own, op.getData.reply).data!).toString()).toBe('new')
    expect(await writer.next()).toMatchObject({ xid: RESERVED_XID.PING, zxid: own.zxid })
    expect(await writer.next()).toMatchObject({ xid: 5, error: 0, zxid: own.zxid })
  })

  it('never show an older zxid for a sync than for the write before it', async () => {
    const client = await join(await start())
    await client.create('/a')
    disk.hold()
    const before = engine!.server.status().statistics.received
    client.send(2, op.setData, { path: '/a', data: EMPTY, version: -1 })
    client.send(3, op.sync, { path: '/a' })
    await received(before + 2)
    disk.release()
    const { zxid } = await client.next()
    expect(await client.next()).toMatchObject({ xid: 3, error: 0, zxid })
  })

  it('see what their own connection wrote before them and not after, on a machine however slow', async () => {
    // Each read of the clock advances it by more than the time slice of one connection.
    const time = new ManualTime()
    time.monotonicMs = () => (time.nowMs += 1_000)
    const client = await join(await start({ time }))
    await client.create('/a')
    disk.hold()
    const before = engine!.server.status().statistics.received
    for (let version = 1; version <= 20; version++) {
      client.send(version, op.setData, { path: '/a', data: EMPTY, version: -1 })
      client.send(100 + version, op.exists, { path: '/a', watch: false })
    }
    await received(before + 40)
    disk.release()
    for (let version = 1; version <= 20; version++) {
      await client.next()
      expect(readBody(await client.next(), op.exists.reply).stat.version).toBe(version)
    }
  })

  it.each([20, 100])(
    'do not show a later write of their connection behind %i large answers',
    async (count) => {
      const client = await join(await start())
      await client.create('/large', new Uint8Array(500_000))
      await client.create('/a')
      client.socket.cork()
      client.send(2, op.setData, { path: '/a', data: EMPTY, version: -1 })
      for (let i = 0; i < count; i++) client.send(3, op.getData, { path: '/large', watch: false })
      client.send(4, op.getData, { path: '/a', watch: false })
      client.send(5, op.deleteNode, { path: '/a', version: -1 })
      client.socket.uncork()
      for (let i = 0; i <= count; i++) await client.next()
      expect([await client.next(), await client.next()]).toMatchObject([
        { xid: 4, error: 0 },
        { xid: 5, error: 0 },
      ])
    },
  )

  it('of many connections share the writes to the disk', async () => {
    const port = await start()
    const writers = await Promise.all(Array.from({ length: 8 }, () => join(port)))
    const before = disk.durableWrites
    disk.hold()
    const sentBefore = engine!.server.status().statistics.received
    for (const [index, writer] of writers.entries())
      for (let i = 0; i < 50; i++)
        writer.send(i, op.create, { path: `/n-${index}-${i}`, data: EMPTY, acl: OPEN_ACL, flags: 0 })
    await received(sentBefore + 400)
    disk.release()
    for (const writer of writers)
      for (let i = 0; i < 50; i++) expect(await writer.next()).toMatchObject({ xid: i, error: 0 })
    expect(disk.durableWrites - before).toBeLessThan(20)
  })

  it('are read no faster than they can be answered', async () => {
    const port = await start()
    const [writer, other] = [await join(port), await join(port)]
    await writer.create('/a')
    disk.hold()
    const before = engine!.server.status().statistics.received
    for (let xid = 1; xid <= 2_000; xid++)
      writer.send(xid, op.setData, { path: '/a', data: EMPTY, version: -1 })
    await received(before + 1_000)
    await other.request(1, op.exists, { path: '/a', watch: false })
    expect(engine!.server.status().outstanding).toBe(1_000)
    disk.release()
    for (let xid = 1; xid <= 2_000; xid++) expect(await writer.next()).toMatchObject({ xid, error: 0 })
    expect(engine!.server.status().outstanding).toBe(0)
  })

  it('of all connections together are bounded as well', async () => {
    const port = await start()
    const writers = await Promise.all(Array.from({ length: 15 }, () => join(port)))
    await writers[0]!.create('/a')
    disk.hold()
    for (const writer of writers)
      for (let xid = 1; xid <= 900; xid++)
        writer.send(xid, op.setData, { path: '/a', data: EMPTY, version: -1 })
    while (engine!.server.status().outstanding < 10_000) await new Promise((turn) => setImmediate(turn))
    await new Promise((turn) => setImmediate(turn))
    expect(engine!.server.status().outstanding).toBeLessThanOrEqual(10_000 + writers.length)
    disk.release()
    for (const writer of writers)
      for (let xid = 1; xid <= 900; xid++) expect(await writer.next()).toMatchObject({ xid, error: 0 })
    expect(engine!.server.status().outstanding).toBe(0)
  })

  it('are not answered when the disk fails; their connections close, and the server reports the failure', async () => {
    let failed: (error: Error) => void = () => {}
    const failure = new Promise<Error>((resolve) => {
      failed = resolve
    })
    const port = await start({ onFailure: (error) => failed(error) })
    const writer = await join(port)
    disk.failure = new Error('input/output error')
    writer.send(1, op.create, { path: '/a', data: EMPTY, acl: OPEN_ACL, flags: 0 })
    expect(await writer.rest()).toHaveLength(0)
    expect(await failure).toMatchObject({ code: 'CLUSTER_FAILED' })
  })

  it('that are in flight when the server stops are answered first', async () => {
    const port = await start()
    const writer = await join(port)
    disk.hold()
    const before = engine!.server.status().statistics.received
    for (let xid = 1; xid <= 10; xid++)
      writer.send(xid, op.create, { path: `/n${xid}`, data: EMPTY, acl: OPEN_ACL, flags: 0 })
    await received(before + 10)
    const closing = engine!.listener.close()
    disk.release()
    for (let xid = 1; xid <= 10; xid++) expect(await writer.next()).toMatchObject({ xid, error: 0 })
    await writer.closed
    await closing
  })

  it('with a malformed body are answered as such, and the connection goes on', async () => {
    const client = await join(await start())
    client.sendBody(1, op.getData.code, (writer) => writer.int32(1_000))
    expect(await client.next()).toMatchObject({ xid: 1, error: ERROR_CODE.MARSHALLING })
    client.sendBody(2, op.create.code, (writer) => writer.int32(-5))
    expect(await client.next()).toMatchObject({ xid: 2, error: ERROR_CODE.MARSHALLING })
    expect(await client.create('/still-here')).toMatchObject({ error: 0 })
  })

  it('may watch as often as they like; the event comes once', async () => {
    const client = await join(await start())
    await client.create('/a')
    for (let xid = 2; xid < 10; xid++) await client.request(xid, op.getData, { path: '/a', watch: true })
    client.send(10, op.setData, { path: '/a', data: EMPTY, version: -1 })
    expect(eventOf(await client.next())).toMatchObject({ path: '/a' })
    expect(await client.next()).toMatchObject({ xid: 10 })
    client.send(11, op.setData, { path: '/a', data: EMPTY, version: -1 })
    expect(await client.next()).toMatchObject({ xid: 11 })
  })
})

it('the server logs why it closes the connection of a client that is ahead of it, or above a limit', async () => {
  const records = logged('zookeeper.connection.closed')
  const port = await start({ server: { maxSessions: 1 } })
  const ahead = await RawClient.open(port)
  ahead.hello({ lastZxidSeen: 0x5_0000_0001n })
  await ahead.closed

  await join(port)
  const surplus = await RawClient.open(port)
  surplus.hello({})
  await surplus.closed
  expect(records.map(({ reason }) => reason)).toEqual([
    expect.stringMatching(/has seen zxid 0x500000001.* has lost its data/),
    expect.stringContaining('maxSessions'),
  ])
})
