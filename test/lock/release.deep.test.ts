import { once } from 'node:events'
import pg from 'pg'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect, type FencingToken } from '../../src/lock/index.ts'
import { startEmbedded } from '../coordination/embedded-engine.ts'
import { sharedEtcd, sharedPostgres, sharedRedis, sharedZooKeeper } from '../interop/shared-engines.ts'
import { buildVersions, importFrom, LATEST_RELEASE, OLDER_RELEASES } from '../release/released-build.js'
import { failure } from './contract.ts'
import { redisClientOf } from './redis-client.mjs'

const builds = await buildVersions()

const onUrl = (start) => async () => {
  const { url, stop } = await start()
  onTestFinished(stop)
  return [url, url]
}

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
  ['a fenbu server', onUrl(startEmbedded), 'released'],
  ['ZooKeeper', onUrl(sharedZooKeeper), 'released'],
  ['etcd', onUrl(sharedEtcd), 'released'],
  ['Redis', onUrl(sharedRedis), 'released'],
  ['Redis with a keyPrefix', onPrefixedClient, 'released'],
  ['PostgreSQL with the tables of the release', onOwnSchema, 'released'],
  ['PostgreSQL with the tables of this version', onUrl(sharedPostgres), 'current'],
] as const

it.each(ENGINES)(
  `a ${LATEST_RELEASE} and a current process exclude each other on %s`,
  async (_, start, first) => {
    const released = await importFrom(builds[LATEST_RELEASE], 'fenbu/lock')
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
  },
)

it.each(ENGINES)(
  `${LATEST_RELEASE} and current processes take turns under contention on %s`,
  async (_, start, first) => {
    const released = await importFrom(builds[LATEST_RELEASE], 'fenbu/lock')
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

it('a restricted role uses the tables of 0.3.0 as they are, and its release notifies a waiter of 0.3.0', async () => {
  const { url } = await sharedPostgres()
  const [admin, client] = [new pg.Client(url), new pg.Client(url)]
  for (const each of [admin, client]) {
    await each.connect()
    onTestFinished(() => each.end())
  }
  const query = vi.spyOn(client, 'query')
  const released = (await importFrom(builds.d5e4cd65, 'fenbu/lock')).connect({ postgres: client })
  onTestFinished(() => released.close())
  await released.ready()

  const username = `${new URL(url).pathname.slice(1)}_web`
  await admin.query(`create role ${username} login; revoke create on schema public from public;
    grant select, insert, update, delete on fenbu_lock, fenbu_lock_record to ${username};
    grant select on fenbu_lock_domain to ${username}`)
  const current = connect(Object.assign(new URL(url), { username }), { createTables: false })
  onTestFinished(() => current.close())
  expect([await released.counter('orders').add(1), await current.counter('orders').add(1)]).toEqual([1, 2])

  const [held] = await Promise.all([current.lock('sku'), current.lock('other')])
  const waiting = released.lock('sku')
  // The statement after LISTEN shows that it has finished.
  await expect
    .poll(() => query.mock.calls.slice(0, -1).some(([text]) => text.startsWith('listen')))
    .toBe(true)
  await Promise.all([once(client, 'notification'), held.close()])
  expect((await waiting).token.value).toBeGreaterThan(held.token.value)
})

// Redis gives no fencing tokens.
const WITH_STORED_TOKENS = ENGINES.filter(
  ([name, , first]) => first === 'released' && !name.startsWith('Redis'),
)

it.each(
  OLDER_RELEASES.flatMap((release) => WITH_STORED_TOKENS.map((engine) => [release, ...engine] as const)),
)(
  'a current process continues the fencing tokens of a stopped %s process on %s',
  async (release, _, start) => {
    const [releasedTarget, currentTarget] = await start()
    const name = crypto.randomUUID()
    const tokenOf = async (locks) => {
      onTestFinished(() => locks.close())
      const lease = await locks.lock(name)
      await lease.close()
      await locks.close()
      return lease.token
    }
    const before = await tokenOf((await importFrom(builds[release], 'fenbu/lock')).connect(releasedTarget))
    const after = await tokenOf(connect(currentTarget))
    expect(after.domain).toBe(before.domain)
    expect(after.value).toBeGreaterThan(before.value)
  },
)
