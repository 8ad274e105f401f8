import { randomUUID } from 'node:crypto'
import { Redis } from 'ioredis'
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { openCoordinationEngine } from '../../../src/coordination/shared.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect } from '../../../src/lock/index.ts'
import { openConsul } from '../../../src/platform/engines/consul/index.ts'
import { openEtcd } from '../../../src/platform/engines/etcd/index.ts'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'
import { openMysql } from '../../../src/sql/connection/mysql/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'
import { freePort } from '../../free-port.ts'
import { enableEtcdAuth, startRealEtcd } from '../../interop/real-etcd.ts'
import { startRealRedis } from '../../interop/real-redis.ts'
import {
  sharedConsul,
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
  sharedZooKeeper,
} from '../../interop/shared-engines.ts'
import { startRelay } from './relay.ts'

const SHORT = { timeoutMs: 300 }

function closing(thing, method = 'close') {
  onTestFinished(() => thing[method]())
  return thing
}

/** A listener, and a promise of its next call. */
function listening() {
  let wake = () => {}
  return { listener: () => wake(), next: () => new Promise((resolve) => (wake = resolve)) }
}

it.each([
  ['Redis', sharedRedis, openRedis],
  ['PostgreSQL', sharedPostgres, openPostgres],
  ['MariaDB', sharedMariaDb, (url) => openMysql(url, 1)],
  ['etcd', sharedEtcd, openEtcd],
  ['Consul', sharedConsul, openConsul],
  ['ZooKeeper', sharedZooKeeper, openCoordinationEngine],
])('a closed connection to %s refuses calls and does not reconnect', async (_, start, open) => {
  const engine = await open((await start()).url)
  await engine.ready()
  await engine.close()
  for (const isRenewal of [false, true])
    await expect(engine.ready({ isRenewal })).rejects.toMatchObject({ code: 'ENGINE_CLOSED' })
})

describe('Redis', () => {
  const PUBLISH = redisScript(`return redis.call('PUBLISH', KEYS[1], '')`)

  async function startPair(settings = []) {
    const [old, next] = await Promise.all([startRealRedis(settings), startRealRedis(settings)])
    for (const server of [old, next]) closing(server, 'stop')
    const relay = closing(await startRelay(old.url))
    const admin = closing(new Redis(old.url), 'disconnect')
    const failOver = () => {
      relay.moveTo(next.url)
      return admin.replicaof('127.0.0.1', next.port)
    }
    return { old, next, relay, failOver }
  }

  it('refuses a database that does not exist, by URL and with a client, and says where its keys are', async () => {
    const url = (await sharedRedis()).url.replace(/\d+$/, '99999')
    const client = closing(new Redis(url), 'disconnect').on('error', () => {})
    for (const to of [url, client])
      await expect(closing(await openRedis(to)).ready()).rejects.toMatchObject({
        code: 'ENGINE_REFUSED',
        message: expect.stringContaining('write /0 to keep them'),
      })
    await expect(closing(connect(url)).lock('job')).rejects.toThrow('DB index is out of range')
    await expect(openRedis(url.replace(/\d+$/, 'shop'))).rejects.toMatchObject({ code: 'ENGINE_URL_INVALID' })
  })

  it('follows a failover that keeps its connections, by URL and with a client that stays untouched', async () => {
    const { next, relay, failOver } = await startPair()
    const client = closing(new Redis(relay.url, { keyPrefix: 'shop:' }), 'disconnect')
    await client.select(3)
    const id = await client.client('ID')
    const both = [closing(connect(relay.url)), closing(connect({ redis: client }))]
    for (const locks of both) await (await locks.lock('job')).close()
    await failOver()
    for (const locks of both) await locks.lock('job', { timeoutMs: 0 })
    const primary = closing(new Redis(`${next.url}/3`), 'disconnect')
    expect(await primary.exists('shop:fenbu:{lock:job}:places')).toBe(1)
    expect(await client.client('ID')).toBe(id)
  })

  it('serves reads on a replica, with a backoff between new connections, and leaves it for a primary', async () => {
    const { old, next, relay } = await startPair()
    const admin = closing(new Redis(old.url), 'disconnect')
    const engine = closing(await openRedis(relay.url))
    const run = (text) => engine.run(redisScript(text), ['key'], [], { timeoutMs: 30_000 })
    const write = () => run(`return redis.call('set', KEYS[1], 'value')`).catch(({ code }) => code)
    const connections = async () =>
      Number(/total_connections_received:(\d+)/.exec(await admin.info('stats'))[1])
    await write()
    // This primary never answers, so the replica keeps its data.
    await admin.replicaof('127.0.0.1', await freePort())
    const before = await connections()
    let nowMs = performance.now()
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
    onTestFinished(() => clock.mockRestore())
    for (let round = 0; round < 10; round++) {
      // A script that the server does not know needs a second command, after the write has been refused.
      const read = () => run(`return redis.call('get', KEYS[1]) -- ${round}`)
      expect(await Promise.all([write(), read()])).toEqual(['ENGINE_REFUSED', 'value'])
    }
    expect((await connections()) - before).toBe(1)
    relay.moveTo(next.url)
    nowMs += 1_000
    expect(await write()).toBe('OK')
  })

  it('gives ids again once the address has left a server that became a replica', async () => {
    const { old, next, relay } = await startPair(['--appendonly', 'yes', '--appendfsync', 'always'])
    const [first, second] = [old, next].map(({ url }) => closing(new Redis(url), 'disconnect'))
    await first.hset('fenbu:id', 'format', '1')
    const ids = closing(connectIds(relay.url)).strict('order')
    expect(await ids.take()).toBe(1n)
    await second.hset('fenbu:id', await first.hgetall('fenbu:id'))
    relay.moveTo(next.url)
    await first.replicaof('127.0.0.1', old.port)
    // The call that meets the replica may be refused.
    expect(await ids.take().catch(() => ids.take())).toBeGreaterThan(1n)
  })

  it.each([
    { keyPrefix: 'shop:', stringNumbers: true },
    { enableOfflineQueue: false, enableAutoPipelining: true },
  ])('delivers the messages of scripts with %j, also after its connections fell silent', async (options) => {
    const relay = closing(await startRelay((await sharedRedis()).url))
    const client = closing(new Redis(relay.url, { ...options, lazyConnect: true }), 'disconnect')
    await client.connect()
    const engine = closing(await openRedis(client))
    const [channel, { listener, next }] = [randomUUID(), listening()]
    await engine.subscribe(channel, listener)
    await Promise.all([next(), engine.run(PUBLISH, [channel], [])])
    relay.silenceConnections()
    await Promise.all([
      next(),
      expect(engine.ready(SHORT)).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' }),
    ])
    await Promise.all([next(), engine.run(PUBLISH, [channel], [])])
  })

  it('hands a lock over for a user whose ACL allows no channels', async () => {
    const { url } = await sharedRedis()
    const username = randomUUID()
    await closing(new Redis(url), 'disconnect').acl(
      'SETUSER',
      username,
      'on',
      '>secret',
      '~*',
      '+@all',
      'resetchannels',
    )
    const locks = closing(connect(Object.assign(new URL(url), { username, password: 'secret' }).href))
    const first = await locks.lock('job')
    const second = locks.lock('job')
    await expect(locks.lock('job', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
    await first.close()
    expect((await second).isHeld()).toBe(true)
  })
})

describe('PostgreSQL', () => {
  it("confirms no statement that has joined a transaction on the application's client", async () => {
    const client = new pg.Client((await sharedPostgres()).url)
    await client.connect()
    onTestFinished(() => client.end())
    const engine = closing(await openPostgres(client))

    await client.query('begin')
    await expect(engine.query('create table written (n int)')).rejects.toMatchObject({
      outcome: 'unknown',
      message: expect.stringContaining('rollback'),
    })
    await client.query('rollback')
    await engine.query('create table written (n int)')
  })

  it('replaces a connection that has become read-only', async () => {
    const engine = closing(await openPostgres((await sharedPostgres()).url))
    await engine.query('set default_transaction_read_only = on')
    await engine.query('create table written (n int)')
    expect(await engine.query('select * from written')).toEqual([])
  })

  it('replaces a connection that fell silent, and closes one that is silent', async () => {
    const relay = closing(await startRelay((await sharedPostgres()).url))
    const engine = await openPostgres(relay.url)
    await engine.ready()
    relay.silenceConnections()
    await expect(engine.ready(SHORT)).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' })
    await engine.ready()
    relay.silenceConnections()
    await engine.close()
  })
})

describe('etcd', () => {
  it('authenticates again for a watch whose token is stale', async () => {
    const server = closing(await startRealEtcd(), 'stop')
    const url = await enableEtcdAuth(server.url)
    const [watcher, writer] = [closing(openEtcd(url)), closing(openEtcd(url))]
    const [key, { listener, next }] = [btoa('fenbu/key'), listening()]
    const patient = { timeoutMs: 60_000 }
    const { header } = await watcher.call('kv/put', { key }, patient)
    // A change of the password revokes the user's tokens.
    const root = closing(openEtcd(url.replace('shop', 'root')))
    await root.call('auth/user/changepw', { name: 'shop', password: 'secret' }, patient)
    watcher.watch({ key }, BigInt(header.revision) + 1n, listener)
    await Promise.all([next(), writer.call('kv/put', { key }, patient)])
  }, 120_000)

  it('moves its calls and watches off a silent member, however many calls fail together', async () => {
    const { url } = await sharedEtcd()
    const relay = closing(await startRelay(url))
    const engine = closing(openEtcd(`${relay.url},${new URL(url).host}`))
    const [key, { listener, next }] = [btoa(randomUUID()), listening()]
    const put = () => engine.call('kv/put', { key })
    const { header } = await put()
    engine.watch({ key }, BigInt(header.revision) + 1n, listener)
    await Promise.all([next(), put()])
    relay.silence()
    const calls = await Promise.allSettled([engine.ready(SHORT), engine.ready(SHORT)])
    expect(calls.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    await Promise.all([next(), put()])
  })
})

describe('MariaDB', () => {
  it.each([
    'supportBigNumbers=true&bigNumberStrings=true',
    'rowsAsArray=true',
    'nestTables=true',
    'typeCast=false',
  ])('gives ids and the same findings with %s', async (options) => {
    const { url } = await sharedMariaDb()
    const ids = closing(connectIds(`${url}?${options}`)).strict('order')
    expect([await ids.take(), await ids.take()]).toEqual([1n, 2n])
    expect({ ...(await examine(`${url}?${options}`)), url: '' }).toEqual({ ...(await examine(url)), url: '' })
  })
})
