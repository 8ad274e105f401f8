import fc from 'fast-check'
import { afterEach, describe, expect, it } from 'vitest'
import { ERROR_CODE, OPEN_ACL, operations as op } from '../../../src/protocols/zookeeper/index.ts'
import {
  type EmbeddedEngine,
  type EmbeddedOptions,
  startEmbedded,
} from '../../coordination/embedded-engine.ts'
import { ManualTime } from '../../coordination/manual-time.ts'
import { GatedDisk } from './gated-disk.ts'
import { EMPTY, eventOf, RawClient, readBody } from './raw-client.ts'

const MIB = 1024 * 1024

let engine: EmbeddedEngine
const clients: RawClient[] = []

afterEach(async () => {
  for (const client of clients.splice(0)) client.end()
  await engine.stop()
})

async function start(options?: EmbeddedOptions): Promise<number> {
  engine = await startEmbedded(options)
  return engine.port
}

async function join(port: number): Promise<RawClient> {
  const { client } = await RawClient.join(port, { timeoutMs: 40_000 })
  clients.push(client)
  return client
}

async function answerTo(port: number, word: string): Promise<string> {
  const outsider = await RawClient.open(port)
  outsider.write(new TextEncoder().encode(word))
  return new TextDecoder().decode(await outsider.rest())
}

/** Bytes that the server holds for peers that do not read. */
function unsentBytes(): number {
  return [...engine.listener.connections].reduce((sum, connection) => sum + connection.unsentBytes, 0)
}

/** Lets the server work until what it has received no longer grows. */
async function quiet(): Promise<void> {
  let before = -1
  for (let received = 0; received !== before; received = engine.server.status().statistics.received) {
    before = received
    for (let turn = 0; turn < 20; turn++) await new Promise((done) => setImmediate(done))
  }
}

describe('a hostile client', () => {
  it('that asks for much and reads nothing is not read either, and costs no more than its bound', async () => {
    const port = await start()
    const [honest, greedy] = [await join(port), await join(port)]
    await honest.create('/large', new Uint8Array(MIB / 2))
    greedy.socket.pause()
    for (let xid = 1; xid <= 200; xid++) greedy.send(xid, op.getData, { path: '/large', watch: false })
    await quiet()
    expect(unsentBytes()).toBeLessThan(4 * MIB)
    expect(await honest.create('/others-go-on')).toMatchObject({ error: 0 })
    greedy.socket.resume()
    for (let xid = 1; xid <= 200; xid++) expect(await greedy.next()).toMatchObject({ xid, error: 0 })
  })

  it('that lets large reads wait behind a write costs no more than its bound either', async () => {
    const disk = new GatedDisk()
    const port = await start({ wrapFiles: disk.wrap })
    const [honest, greedy] = [await join(port), await join(port)]
    await honest.create('/large', new Uint8Array(MIB / 2))
    disk.hold()
    greedy.socket.pause()
    greedy.send(1, op.create, { path: '/slow', data: EMPTY, acl: OPEN_ACL, flags: 0 })
    for (let xid = 2; xid <= 100; xid++) greedy.send(xid, op.getData, { path: '/large', watch: false })
    await quiet()
    disk.release()
    expect(await honest.create('/others-go-on')).toMatchObject({ error: 0 })
    expect(unsentBytes()).toBeLessThan(4 * MIB)
    greedy.socket.resume()
    for (let xid = 1; xid <= 100; xid++) expect(await greedy.next()).toMatchObject({ xid, error: 0 })
  })

  it('that watches everything is closed at its bound, and its watches are forgotten', async () => {
    const port = await start({ server: { maxWatchBytes: MIB } })
    const [honest, greedy] = [await join(port), await join(port)]
    for (let xid = 1; xid <= 1_000; xid++)
      greedy.send(xid, op.exists, { path: `/${'x'.repeat(1_000)}${xid}`, watch: true })
    await greedy.closed
    expect(await answerTo(port, 'mntr')).toMatch(/^zk_ended_coordination_too_many_watches\t1$/m)
    await honest.request(1, op.exists, { path: '/a', watch: true })
    honest.send(2, op.create, { path: '/a', data: EMPTY, acl: OPEN_ACL, flags: 0 })
    expect(eventOf(await honest.next())).toMatchObject({ path: '/a' })
    expect(await honest.next()).toMatchObject({ xid: 2, error: 0 })
  })

  it('gets no recursive watch below 32 levels, while one above covers any depth', async () => {
    const client = await join(await start())
    const level = (depth: number): string => '/a'.repeat(depth)
    const refused = { error: ERROR_CODE.BAD_ARGUMENTS }
    for (let depth = 1; depth < 40; depth++) await client.create(level(depth))
    expect(await client.request(1, op.addWatch, { path: level(33), mode: 1 })).toMatchObject(refused)
    const again = {
      relativeZxid: 0n,
      data: [],
      exist: [],
      children: [],
      persistent: [],
      recursive: [level(33)],
    }
    expect(await client.request(2, op.setWatches2, again)).toMatchObject(refused)
    expect(await client.request(3, op.addWatch, { path: level(32), mode: 1 })).toMatchObject({ error: 0 })
    client.send(4, op.create, { path: level(40), data: EMPTY, acl: OPEN_ACL, flags: 0 })
    expect(eventOf(await client.next())).toMatchObject({ path: level(40) })
  })

  it('gets no ephemeral node with a path of more than 4 096 characters', async () => {
    const client = await join(await start())
    const create = (length: number, flags: number) =>
      client.request(1, op.create, { path: '/'.padEnd(length, 'x'), data: EMPTY, acl: OPEN_ACL, flags })
    expect(await create(4_096, 1)).toMatchObject({ error: 0 })
    expect(await create(4_097, 1)).toMatchObject({ error: ERROR_CODE.BAD_ARGUMENTS })
    expect(await create(4_097, 0)).toMatchObject({ error: 0 })
  })

  it('that does not read its events is closed at the limit; other watchers receive theirs', async () => {
    const port = await start({
      // No session ends while its client only listens, however long this takes.
      time: new ManualTime(),
      server: { maxWatchBytes: 64 * MIB },
      connection: { maxUnsentBytes: 256 * 1024, pauseReadingBytes: 64 * 1024 },
    })
    const [writer, watcher, deaf] = [await join(port), await join(port), await join(port)]
    const paths = Array.from({ length: 1_000 }, (_, i) => `/${i}-${'x'.repeat(16_000)}`)
    for (const path of paths) writer.send(1, op.create, { path, data: EMPTY, acl: OPEN_ACL, flags: 0 })
    for (let i = 0; i < paths.length; i++) await writer.next()
    for (const client of [watcher, deaf]) {
      for (const path of paths) client.send(1, op.exists, { path, watch: true })
      for (let i = 0; i < paths.length; i++) await client.next()
    }
    deaf.socket.pause()
    for (const path of paths) {
      expect(await writer.request(2, op.setData, { path, data: EMPTY, version: -1 })).toMatchObject({
        error: 0,
      })
      expect(eventOf(await watcher.next())).toMatchObject({ path })
    }
    expect(engine.listener.connections.size).toBe(2)
    expect(engine.listener.statistics.ended.get('HOST_SLOW_READER')).toBe(1)
  })

  it.each([false, true])(
    'that sends small but expensive requests does not starve other clients; behind a write: %s',
    async (behindWrite) => {
      const port = await start()
      const [honest, greedy] = [await join(port), await join(port)]
      const create = { path: '/node-', data: EMPTY, acl: OPEN_ACL, flags: 3 }
      for (let i = 0; i < 20_000; i++) greedy.send(1, op.create, create)
      for (let i = 0; i < 20_000; i++) await greedy.next()
      if (behindWrite) greedy.send(1, op.create, create)
      for (let xid = 2; xid <= 900; xid++) greedy.send(xid, op.getEphemerals, { prefix: '/none' })
      let answered = behindWrite ? -1 : 0
      const all = (async () => {
        for (; answered < 899; answered++) await greedy.next()
      })()
      for (let xid = 1; xid <= 3; xid++)
        expect(await honest.request(xid, op.exists, { path: '/', watch: false })).toMatchObject({ error: 0 })
      expect(answered).toBeLessThan(700)
      await all
    },
    60_000,
  )

  it('of many with large watch sets: the largest is closed at the shared limit', async () => {
    const port = await start({ server: { maxAllWatchBytes: MIB } })
    const [honest, greedy, modest] = [await join(port), await join(port), await join(port)]
    await honest.request(1, op.exists, { path: '/a', watch: true })
    for (let xid = 1; xid <= 300; xid++)
      greedy.send(xid, op.exists, { path: `/${'x'.repeat(1_000)}${xid}`, watch: true })
    for (let xid = 1; xid <= 300; xid++) await greedy.next()
    for (let xid = 1; xid <= 200; xid++) modest.send(xid, op.getChildren, { path: '/', watch: true })
    for (let xid = 1; xid <= 200; xid++)
      modest.send(xid, op.exists, { path: `/${'y'.repeat(1_000)}${xid}`, watch: true })
    await greedy.closed
    for (let xid = 1; xid <= 200; xid++) expect(await modest.next()).toMatchObject({ error: 0 })
    for (let xid = 1; xid <= 200; xid++)
      expect(await modest.next()).toMatchObject({ error: ERROR_CODE.NO_NODE })
    honest.send(2, op.create, { path: '/a', data: EMPTY, acl: OPEN_ACL, flags: 0 })
    expect(eventOf(await honest.next())).toMatchObject({ path: '/a' })
    expect(engine.listener.statistics.ended.get('COORDINATION_TOO_MANY_WATCHES')).toBe(1)
  })

  it('that opens sessions without end gets no more than there may be; resuming one still works', async () => {
    const port = await start({ server: { maxSessions: 20 } })
    const { client, answer } = await RawClient.join(port)
    client.end()
    for (let i = 1; i < 20; i++) (await RawClient.join(port)).client.end()
    const refused = await RawClient.open(port)
    refused.hello()
    expect(await refused.rest()).toHaveLength(0)
    const resumed = await RawClient.open(port)
    clients.push(resumed)
    resumed.hello({ sessionId: answer.sessionId, password: answer.password! })
    expect(await resumed.welcome()).toMatchObject({ sessionId: answer.sessionId })
    await resumed.request(1, op.closeSession, undefined)
    await join(port)
    expect(engine.listener.statistics.ended.get('COORDINATION_TOO_MANY_SESSIONS')).toBe(1)
  })

  it('that fills the tree is refused at the bound, with nodes and with ACLs; reads and deletes go on', async () => {
    const port = await start({ server: { maxTreeBytes: MIB } })
    const client = await join(port)
    const longAcl = (own: number) => [
      OPEN_ACL[0]!,
      ...Array.from({ length: 500 }, (_, i) => ({
        permissions: 31,
        id: { scheme: 'digest', id: `${own}-${i}:x` },
      })),
    ]
    const kinds = [
      { data: new Uint8Array(MIB / 8), aclOf: () => OPEN_ACL },
      { data: EMPTY, aclOf: longAcl },
    ]
    for (const { data, aclOf } of kinds) {
      let made = 0
      const create = () =>
        client.request(1, op.create, { path: `/${made}`, data, acl: aclOf(made), flags: 0 })
      let answer = await create()
      for (; answer.error === 0 && made < 40; answer = await create()) made++
      expect(answer.error).toBe(ERROR_CODE.QUOTA_EXCEEDED)
      expect(made).toBeGreaterThan(4)
      expect(await client.request(2, op.setData, { path: '/0', data, version: -1 })).toMatchObject({
        error: ERROR_CODE.QUOTA_EXCEEDED,
      })
      expect(await client.request(3, op.exists, { path: '/0', watch: false })).toMatchObject({ error: 0 })
      for (let i = 0; i < made; i++) await client.request(4, op.deleteNode, { path: `/${i}`, version: -1 })
    }
    expect(await client.create('/room-again')).toMatchObject({ error: 0 })
  })

  it('that gives a node a long ACL and requests it repeatedly blocks no other client for long', async () => {
    const port = await start()
    const [honest, greedy] = [await join(port), await join(port)]
    const create = (entries: number) => {
      const id = (i: number) => ({ scheme: 'ip', id: `fd00::${i.toString(16)}` })
      const acl = Array.from({ length: entries }, (_, i) => ({ permissions: 31, id: id(i) }))
      return greedy.request(1, op.create, { path: '/node', data: EMPTY, acl, flags: 0 })
    }
    expect(await create(1_001)).toMatchObject({ error: ERROR_CODE.INVALID_ACL })
    expect(await create(1_000)).toMatchObject({ error: 0 })
    const read = { operation: op.getData, request: { path: '/node', watch: false } }
    greedy.send(2, op.multiRead, new Array(30_000).fill(read))
    // Looking through the list for each would take minutes.
    expect(await honest.request(1, op.exists, { path: '/', watch: false })).toMatchObject({ error: 0 })
    expect(await greedy.next()).toMatchObject({ xid: 2, error: 0 })
  })

  it('with many identities cannot make a small transaction store all of them on every node', async () => {
    const client = await join(await start())
    for (let i = 0; i < 31; i++) {
      const credentials = new TextEncoder().encode(`user-${i}:password`)
      await client.request(-4, op.auth, { type: 0, scheme: 'digest', credentials })
    }
    const everybody = Array.from({ length: 30 }, (_, i) => ({
      permissions: i + 1,
      id: { scheme: 'auth', id: '' },
    }))
    const create = (i: number) => ({
      operation: op.create,
      request: { path: `/${i}`, data: EMPTY, acl: everybody, flags: 0 },
    })
    const creates = (count: number) => Array.from({ length: count }, (_, i) => create(i))
    const refused = await client.request(1, op.multi, creates(60))
    expect(readBody(refused, op.multi.reply).map(({ error }) => error)).toContain(ERROR_CODE.INVALID_ACL)
    const taken = await client.request(2, op.multi, creates(50))
    expect(readBody(taken, op.multi.reply).every(({ error }) => error === 0)).toBe(true)
  })

  it('that sends lengths and counts which are not true is answered as malformed, or closed', async () => {
    const port = await start()
    const client = await join(port)
    const lies: readonly ((xid: number) => void)[] = [
      (xid) => client.sendBody(xid, op.getData.code, (writer) => writer.int32(0x7fff_ffff)),
      (xid) => client.sendBody(xid, op.getData.code, (writer) => writer.int32(-2)),
      (xid) => client.sendBody(xid, op.exists.code),
      (xid) =>
        client.sendBody(xid, op.multi.code, (writer) => {
          writer.int32(99)
          writer.boolean(false)
          writer.int32(-1)
        }),
      (xid) =>
        client.sendBody(xid, op.setWatches.code, (writer) => {
          writer.int64(0n)
          writer.int32(0x7fff_ffff)
        }),
      (xid) =>
        client.sendBody(xid, op.create.code, (writer) => {
          writer.int32(2)
          writer.bytes(Uint8Array.of(0xff, 0xfe))
        }),
    ]
    for (const [index, lie] of lies.entries()) {
      lie(index)
      expect(await client.next(), `lie ${index}`).toMatchObject({ xid: index, error: ERROR_CODE.MARSHALLING })
    }
    client.frame((writer) => writer.int32(1))
    await client.closed
  })

  it('gets nothing for names that mean something elsewhere', async () => {
    const client = await join(await start())
    for (const name of ['constructor', '__proto__', 'toString', 'hasOwnProperty']) {
      const path = `/${name}`
      expect(await client.request(1, op.getData, { path, watch: false })).toMatchObject({ error: -101 })
      expect(await client.create(path, new TextEncoder().encode(name))).toMatchObject({ error: 0 })
      const read = await client.request(2, op.getData, { path, watch: false })
      expect(new TextDecoder().decode(readBody(read, op.getData.reply).data!)).toBe(name)
    }
  })

  it('is closed when it sends a four-letter word or a second handshake mid-session', async () => {
    const port = await start()
    const word = await join(port)
    word.write(new TextEncoder().encode('ruok'))
    expect(await word.rest()).toHaveLength(0)
    const again = await join(port)
    again.hello()
    // The second handshake reads as a request: protocol version 0, an operation that does not exist.
    expect(await again.next()).toMatchObject({ error: ERROR_CODE.UNIMPLEMENTED })
    await again.closed
  })

  it('learns of other clients only if the server allows that', async () => {
    const port = await start()
    for (const word of ['cons', 'dump', 'wchc', 'wchp', 'crst', 'gtmk'])
      expect(await answerTo(port, word)).toBe(`${word} is not executed because it is not in the whitelist.\n`)
    expect(await answerTo(port, 'wchs')).toMatch(/^0 connections/)
  })

  it('may send its requests with the handshake; they wait for the answer to it', async () => {
    const port = await start()
    const client = await RawClient.open(port)
    clients.push(client)
    client.hello()
    client.send(1, op.create, { path: '/eager', data: EMPTY, acl: OPEN_ACL, flags: 1 })
    client.send(2, op.exists, { path: '/eager', watch: false })
    const { sessionId } = await client.welcome()
    expect(await client.next()).toMatchObject({ xid: 1, error: 0 })
    const found = await client.next()
    expect(readBody(found, op.exists.reply).stat.ephemeralOwner).toBe(sessionId)
  })

  it('that resumes sessions of others by guessing is turned away each time', async () => {
    const port = await start()
    const honest = await join(port)
    await Promise.all(
      Array.from({ length: 200 }, async (_, i) => {
        const thief = await RawClient.open(port)
        thief.hello({ sessionId: BigInt(i + 1) << 20n, password: new Uint8Array(16).fill(i) })
        expect(await thief.welcome()).toMatchObject({ timeoutMs: 0 })
        await thief.closed
      }),
    )
    expect(await honest.create('/still-here')).toMatchObject({ error: 0 })
  })

  it('that sends random packets disturbs no other client', async () => {
    const port = await start()
    const honest = await join(port)
    const codes = fc.oneof(
      fc.constantFrom(1, 2, 3, 4, 5, 6, 7, 8, 9, 12, 13, 14, 15, 22, 101, 103, 104),
      fc.integer(),
    )
    const packet = fc.tuple(fc.integer(), codes, fc.uint8Array({ maxLength: 64 }))
    await fc.assert(
      fc.asyncProperty(fc.array(packet, { minLength: 1, maxLength: 20 }), async (packets) => {
        const client = await join(port)
        for (const [xid, code, body] of packets) client.sendBody(xid, code, (writer) => writer.bytes(body))
        client.socket.end()
        await client.closed
        expect(await honest.request(1, op.exists, { path: '/', watch: false })).toMatchObject({ error: 0 })
      }),
      { numRuns: 100 },
    )
  })
})

it('what clients are refused is counted by its reason', async () => {
  const port = await start()
  const { client, answer } = await RawClient.join(port)
  await RawClient.join(port, { sessionId: answer.sessionId })
  const ahead = await RawClient.open(port)
  ahead.hello({ lastZxidSeen: 2n ** 60n })
  await ahead.closed
  await answerTo(port, 'dump')
  for (const code of [op.getData.code, op.setData.code, 9_999]) client.sendBody(1, code)
  await client.closed
  expect((await answerTo(port, 'mntr')).match(/(?<=^zk_refused_).*/gm)).toEqual([
    'session_or_password\t1',
    'client_ahead\t1',
    'word\t1',
    'malformed_request\t2',
    'unknown_operation\t1',
  ])
})
