import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect, type FencingToken } from '../../../src/lock/index.ts'
import {
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
  sharedZooKeeper,
} from '../../interop/shared-engines.ts'
import { failure } from '../../lock/contract.ts'
import { redisClientOf } from '../../lock/redis-client.mjs'
import { load, server } from './versions.ts'

const released = await load('released', 'fenbu/lock')

const onUrl = (start) => async () => {
  const { url, stop } = await start()
  onTestFinished(stop)
  return [url, url]
}

const onServer = (version) => async () => Array(2).fill(await server(version).ready)

/** The released process has its tables in a schema that is not on the `search_path` of the new one. */
async function onOwnSchema() {
  const { url } = await sharedPostgres()
  const admin = new pg.Client(url)
  await admin.connect()
  await admin.query('create schema shop').finally(() => admin.end())
  return [`${url}?options=--search_path%3Dshop`, url]
}

async function onPrefixedClient() {
  const { port, pathname } = new URL((await sharedRedis()).url)
  const redis = redisClientOf({ host: '127.0.0.1', port, db: Number(pathname.slice(1)), keyPrefix: 'shop:' })
  onTestFinished(() => redis.disconnect())
  return [{ redis }, { redis }]
}

const ENGINES = [
  ['a current server', onServer('current'), 'released'],
  ['a released server', onServer('released'), 'released'],
  ['ZooKeeper', onUrl(sharedZooKeeper), 'released'],
  ['etcd', onUrl(sharedEtcd), 'released'],
  ['Redis', onUrl(sharedRedis), 'released'],
  ['Redis with a keyPrefix', onPrefixedClient, 'released'],
  ['PostgreSQL with the tables of the release', onOwnSchema, 'released'],
  ['PostgreSQL with the tables of this version', onUrl(sharedPostgres), 'current'],
  ['MariaDB with the tables of the release', onUrl(sharedMariaDb), 'released'],
  ['MariaDB with the tables of this version', onUrl(sharedMariaDb), 'current'],
] as const

it.each(ENGINES)('a released and a current process exclude each other on %s', async (_, start, first) => {
  const [releasedTarget, currentTarget] = await start()
  const both = [released.connect(releasedTarget), connect(currentTarget)]
  for (const locks of both) onTestFinished(() => locks.close())
  if (first === 'current') both.reverse()
  const name = crypto.randomUUID()
  let before: FencingToken | undefined
  for (const [holder, other] of [both, both.toReversed(), both]) {
    const lease = await holder.lock(name)
    expect(await failure(other.lock(name, { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await lease.close()
    if (before !== undefined) {
      expect(lease.token.domain).toBe(before.domain)
      expect(lease.token.value).toBeGreaterThan(before.value)
    }
    before = lease.token
  }
})

it.each(ENGINES)(
  'released and current processes take turns under contention on %s',
  async (_, start, first) => {
    const [releasedTarget, currentTarget] = await start()
    const both = [released.connect(releasedTarget), connect(currentTarget)]
    if (first === 'current') both.reverse()
    for (const locks of both) {
      onTestFinished(() => locks.close())
      await locks.ready()
    }

    const name = crypto.randomUUID()
    const contend = (acquire, holdersMax) => {
      let holders = 0
      let lastToken = 0n
      return Array.from({ length: 8 }, async (_, at) => {
        for (let turn = 0; turn < 5; turn++) {
          const lease = await acquire(both[at % 2])
          expect(++holders).toBeLessThanOrEqual(holdersMax)
          if (lease.token) expect(lease.token.value).toBeGreaterThan(lastToken)
          lastToken = lease.token?.value
          await failure(both[1 - (at % 2)].lock(`${name}/held`, { timeoutMs: 0 }))
          holders--
          await lease.close()
        }
      })
    }
    // A refused attempt keeps each holder busy for a round trip.
    await both[0].lock(`${name}/held`)
    await Promise.all([
      ...contend((locks) => locks.lock(name), 1),
      ...contend((locks) => locks.permit(name, 2), 2),
    ])
  },
)
