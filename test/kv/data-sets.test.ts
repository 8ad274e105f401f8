import { cp, mkdtemp, rm } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { connectDataSets, type DataSets } from '../../src/kv/index.ts'
import { dataProtocol } from '../../src/kv/protocol.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { readDataFrame, writeDataFrame } from '../../src/protocols/data-sets/index.ts'
import { restoreData } from '../../src/server/backup/restoration.ts'
import { createBackup, type FenbuServer, restoreBackup, startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { apContract, type Loose } from './ap-contract.ts'
import { cpContract, take } from './cp-contract.ts'

const COUNTER = { consistency: 'ap', type: 'counter' } as const

function closing<Resource extends { close(): Promise<void> }>(resource: Resource): Resource {
  onTestFinished(() => resource.close())
  return resource
}

async function started(options = {}): Promise<FenbuServer> {
  return closing(
    await startServer({
      port: 0,
      only: ['kv'],
      ...('data' in options ? {} : { temporary: true }),
      ...options,
    }),
  )
}

describe('on a standalone server', () => {
  let server: FenbuServer
  let clients: [DataSets, DataSets]
  beforeAll(async () => {
    server = await startServer({ temporary: true, port: 0 })
    clients = [connectDataSets(server.url), connectDataSets(server.url)]
  })
  afterAll(async () => {
    for (const client of clients) await client.close()
    await server.close()
  })

  describe('a CP data set', () => cpContract(() => clients))
  describe('an AP data set', () => apContract(() => clients))

  it('app.kv uses the server of the application, and closes with it', async () => {
    const app = await connect(server.url)
    const balances = app.kv<number>('balances', { consistency: 'cp' })
    await balances.put('alice', 100)
    const changes = take(await balances.watch(), 1)
    const alone = closing(await connect({ kv: server.url }))
    expect((await alone.kv('balances').get('alice'))?.value).toBe(100)
    await app.close()
    expect(await changes).toEqual([])
    await expect(balances.get('alice')).rejects.toMatchObject({ code: 'KV_CLOSED' })
  })

  it('a path in the URL separates data sets', async () => {
    await closing(connectDataSets(`${server.url}/shop`))
      .open('names')
      .put('a', 1)
    expect(await clients[0].open('names').get('a')).toBeUndefined()
    expect(
      await closing(connectDataSets(`${server.url}/shop/`))
        .open('names')
        .get('a'),
    ).toBeDefined()
  })

  it('says that the consistency is missing', async () => {
    await using data: Loose = connectDataSets('fenbu://127.0.0.1:1')
    expect(() => data.open('a', { type: 'set' })).toThrow("need consistency: 'cp' or 'ap'")
  })

  it.each<[string, (data: Loose) => unknown, string]>([
    ['an empty name', (data) => data.open(''), 'OPTION_INVALID'],
    ['a name with a slash', (data) => data.open('a/b'), 'OPTION_INVALID'],
    ['options without a consistency', (data) => data.open('a', { type: 'set' }), 'OPTION_INVALID'],
    ['AP without a type', (data) => data.open('a', { consistency: 'ap' }), 'OPTION_INVALID'],
    ['a type for CP', (data) => data.open('a', { consistency: 'cp', type: 'set' }), 'OPTION_UNKNOWN'],
    ['a tiny convergeMs', (data) => data.open('a', { ...COUNTER, convergeMs: 5 }), 'OPTION_INVALID'],
    ['an unknown read level', (data) => data.open('a').get('a', { read: 'fresh' }), 'OPTION_INVALID'],
    ['a key that is a number', (data) => data.open('a').get(1), 'KV_KEY_INVALID'],
    ['a key with half a surrogate pair', (data) => data.open('a').put('\ud83d', 1), 'KV_KEY_INVALID'],
    ['a long key', (data) => data.open('a').put('é'.repeat(513), 1), 'KV_KEY_INVALID'],
    ['a TTL of 0', (data) => data.open('a').put('a', 1, { ttlMs: 0 }), 'OPTION_INVALID'],
    ['a misspelled option', (data) => data.open('a').put('a', 1, { ttl: 5 }), 'OPTION_UNKNOWN'],
    ['an operation that is null', (data) => data.open('a').write([null]), 'OPTION_INVALID'],
    [
      'a check without a version',
      (data) => data.open('a').write([{ type: 'check', key: 'a' }]),
      'OPTION_INVALID',
    ],
    [
      'one key twice',
      (data) => data.open('a').write(Array(2).fill({ type: 'delete', key: 'a' })),
      'KV_KEY_INVALID',
    ],
    ['a fractional increment', (data) => data.open('a', COUNTER).increment(0.5), 'OPTION_INVALID'],
    ['an object in a set', (data) => data.open('a', { ...COUNTER, type: 'set' }).add({}), 'KV_VALUE_INVALID'],
    [
      'ifVersion on AP',
      (data) => data.open('a', { ...COUNTER, type: 'map' }).put('a', 1, { ifVersion: 0 }),
      'OPTION_UNKNOWN',
    ],
    ['AP on etcd', () => connectDataSets('etcd://127.0.0.1').open('a', COUNTER), 'KV_REFUSED'],
    ['another engine', () => connect({ kv: 'redis://127.0.0.1' }), 'ENGINE_WRONG_ROLE'],
    ['no engine', async () => closing(await connect('static:')).kv('a'), 'APP_NOT_CONNECTED'],
  ])('%s is refused', async (_what, call, code) => {
    await expect((async () => call(clients[0]))()).rejects.toMatchObject({ code })
  })
})

it('a server with requireAuth serves data sets to its users only', async () => {
  const { port } = await started({ coordination: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] } })
  const as = (login: string) => closing(connectDataSets(`fenbu://${login}127.0.0.1:${port}`))
  await as('alice:secret@').open('a').put('a', 1)
  for (const login of ['', 'alice:guess@', 'bob:secret@']) {
    const error = await as(login)
      .open('a')
      .get('a')
      .catch((thrown) => thrown)
    expect(error).toMatchObject({
      code: 'KV_AUTH_FAILED',
      message: expect.not.stringMatching(/guess|secret/),
    })
    await expect(as(login).open('b', COUNTER).increment()).rejects.toMatchObject({ code: 'KV_AUTH_FAILED' })
  }
})

it('a request without a greeting is refused, and so are those behind it', async () => {
  const { port } = await started({ coordination: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] } })
  const sent = new ByteWriter()
  sent.bytes(dataProtocol.preface)
  for (const id of [1, 2])
    writeDataFrame(sent, { type: 'apStatus', id, set: 'a', crdt: 0, required: new Uint8Array(0) })
  const socket = createConnection(port, '127.0.0.1')
  socket.write(sent.view())
  const received = Buffer.concat(await socket.toArray())
  expect(readDataFrame(received, 0, received.length)).toMatchObject({ id: 1, code: 'KV_PROTOCOL_VIOLATION' })
})

it('a full server refuses writes that add data, and accepts the others', async () => {
  const data = closing(connectDataSets((await started({ kv: { maxBytes: 5_000 } })).url))
  const [set, counter] = [data.open('a'), data.open('n', COUNTER)]
  await counter.increment()
  await set.put('a', 'x'.repeat(9_000))
  await expect(set.put('b', 1)).rejects.toMatchObject({ code: 'KV_FULL' })
  await expect(data.open('s', { ...COUNTER, type: 'set' }).add('a')).rejects.toMatchObject({
    code: 'KV_FULL',
  })
  expect(await counter.increment()).toBe(2)
  await set.put('a', 'short')
  expect(await set.put('b', 1)).toMatchObject({ done: true })
})

it('a write that reached no server is reported as not executed', async () => {
  const data = closing(connectDataSets(`fenbu://127.0.0.1:${await freePort()}`, { timeoutMs: 100 }))
  await expect(data.open('a').put('a', 1)).rejects.toMatchObject({
    code: 'KV_UNAVAILABLE',
    outcome: 'not-executed',
  })
})

it('data sets and watches survive a restart, and a restore repeats no version', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-data-sets-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const options = { data: join(folder, 'data'), port: await freePort() }
  let server = await started(options)
  const data = closing(connectDataSets(server.url, { timeoutMs: 30_000 }))
  const [set, counter] = [data.open('a'), data.open('n', COUNTER)]
  const { version } = await set.put('a', 1, { ttlMs: 600_000 })
  await counter.increment(3)
  const changes = take(await set.watch(), 1)
  await server.close()

  server = await started(options)
  expect([await set.get('a'), await counter.increment()]).toEqual([{ value: 1, version }, 4])
  await set.put('b', 2)
  expect(await changes).toMatchObject([{ key: 'b' }])
  await server.close()

  await restoreData(options.data, undefined, join(folder, 'ledger'), { newLedger: true })
  await started(options)
  expect([await set.get('a'), await counter.increment()]).toEqual([{ value: 1, version }, 5])
  expect((await set.put('c', 3)).version).toBeGreaterThan(2 ** 40)
  await expect(take(await set.watch({ afterVersion: version }), 1)).rejects.toMatchObject({
    code: 'KV_WATCH_BEHIND',
  })
})

describe('after the loss of data, a watch fails', () => {
  const BEHIND = { code: 'KV_WATCH_BEHIND' }

  async function serverAndClient() {
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-data-sets-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const port = await freePort()
    const server = await started({ data: join(folder, 'old'), port, only: ['coordination', 'kv'] })
    const data = closing(connectDataSets(server.url, { timeoutMs: 30_000 }))
    return { folder, port, server, data }
  }

  it.each([
    ['other data sets', ['older']],
    ['no data set', []],
  ])('from a stored position, if the backup has %s', async (_, names) => {
    const { folder, port, server, data } = await serverAndClient()
    for (const name of names) await data.open(name).put('a', 1)
    await createBackup(join(folder, 'backup'), { servers: [`127.0.0.1:${port}`] })
    const set = data.open('newer')
    const { version } = await set.put('lost', 1)
    await server.close()

    const target = { data: [join(folder, 'new')], ledger: join(folder, 'ledger'), newLedger: true }
    await restoreBackup(join(folder, 'backup'), target)
    await started({ data: join(folder, 'new'), port })
    await expect(take(await set.watch({ afterVersion: version }), 1)).rejects.toMatchObject(BEHIND)
    const listed = await set.list()
    await set.put('later', 1)
    await expect(take(await set.watch({ afterVersion: version }), 1)).rejects.toMatchObject(BEHIND)

    for (const afterVersion of [listed.version, 0])
      expect(await take(await set.watch({ afterVersion }), 1)).toMatchObject([{ key: 'later' }])
  })

  it('from a stored position, if a copied directory has no data set', async () => {
    const { folder, port, server, data } = await serverAndClient()
    await server.close()
    await cp(join(folder, 'old'), join(folder, 'copy'), { recursive: true })
    const resumed = await started({ data: join(folder, 'old'), port })
    const set = data.open('newer')
    const { version } = await set.put('lost', 1)
    await resumed.close()

    await restoreData(join(folder, 'copy'), undefined, join(folder, 'ledger'), { newLedger: true })
    await started({ data: join(folder, 'copy'), port })
    expect((await set.put('later', 1)).version).toBeGreaterThan(version)
    await expect(take(await set.watch({ afterVersion: version }), 1)).rejects.toMatchObject(BEHIND)
  })

  it('if its stored position is from before the server started empty', async () => {
    const { folder, port, server, data } = await serverAndClient()
    const { version } = await data.open('a').put('lost', 1)
    await server.close()

    await started({ data: join(folder, 'empty'), port })
    const set = closing(connectDataSets(server.url)).open('a')
    const written = await Promise.all(['lost', 'two', 'three'].map((key) => set.put(key, 1)))
    expect(written[0].version).toBeGreaterThan(version)
    for (const position of [
      { afterVersion: version },
      { afterChange: { key: 'lost', version } },
      { afterVersion: 1 },
    ])
      await expect(take(await set.watch(position), 1)).rejects.toMatchObject(BEHIND)

    const resumed = await set.watch({ afterChange: { key: 'lost', version: written[0].version } })
    expect(await take(resumed, 2)).toMatchObject([{ key: 'two' }, { key: 'three' }])
    expect(await take(await set.watch({ afterVersion: 0 }), 1)).toMatchObject([{ key: 'lost' }])
  })

  it('although an empty server has passed its version', async () => {
    const { folder, port, server, data } = await serverAndClient()
    const set = data.open('a')
    const changes = (await set.watch())[Symbol.asyncIterator]()
    await set.put('lost', 1)
    await changes.next()
    await server.close()

    await started({ data: join(folder, 'empty'), port })
    const other = closing(connectDataSets(server.url)).open('a')
    for (const key of ['one', 'two', 'three']) await other.put(key, 1)
    await expect(changes.next()).rejects.toMatchObject(BEHIND)
  })
})
