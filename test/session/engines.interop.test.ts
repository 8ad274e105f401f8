import { Redis } from 'ioredis'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { sharedMariaDb, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { clientsOf, HOUR } from './clients.ts'
import { describeEngine, describeMysql, expectConcurrentStart } from './engine-suites.ts'
import { describeRedis } from './redis-contract.ts'
import { describeSql } from './sql-contract.ts'

describe('on Redis', () => {
  describeEngine(sharedRedis)
  describeRedis()

  test("keys have a TTL and no session id, and the application's client stays open", async () => {
    const redis = new Redis((await sharedRedis()).url, { stringNumbers: true })
    onTestFinished(() => redis.disconnect())
    const sessions = await clientsOf({ redis })({ idleTimeoutMs: HOUR })
    const { id } = await sessions.create({ userId: 7 })
    await sessions.close()
    const [session, index] = (await redis.keys('*')).sort((a, b) => a.length - b.length)
    expect([session, index, await redis.get(session), await redis.zrange(index, 0, -1)].join()).not.toContain(
      id,
    )
    const hours = async (key) => Math.ceil((await redis.pttl(key)) / HOUR)
    expect([await hours(session), await hours(index)]).toEqual([1, 2])
  })
})

describe('on PostgreSQL', () => {
  const url = describeEngine(sharedPostgres)
  describeSql(url, async (text) => {
    const client = new pg.Client(url())
    await client.connect()
    return (await client.query(text).finally(() => client.end())).rows
  })

  test('processes that start at once share the new table', () => expectConcurrentStart(sharedPostgres))

  test('writes merge when the default isolation level is serializable', async () => {
    const connect = clientsOf(`${url()}?options=-c%20default_transaction_isolation%3Dserializable`)
    const clients = await Promise.all([connect(), connect(), connect(), connect()])
    const { id } = await clients[0].create()
    const copies = await Promise.all(clients.map((client) => client.load(id)))
    await Promise.all(copies.map((copy, at) => Object.assign(copy, { data: { [at]: at } }).save()))
    expect((await clients[0].load(id)).data).toEqual({ 0: 0, 1: 1, 2: 2, 3: 3 })
  })
})

describe('on MariaDB', () => describeMysql(sharedMariaDb))
