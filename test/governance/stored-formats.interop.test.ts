// Version 1 of the stored rules, buckets and windows, written here as literal data.
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/coordination/internal.ts'
import { govern, openLimitStore } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { connect as connectApp } from '../../src/index.ts'
import { openConsul } from '../../src/platform/engines/consul/index.ts'
import { etcdKey, openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { openRedis, redisScript } from '../../src/platform/engines/redis/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { sharedConsul, sharedEtcd, sharedRedis } from '../interop/shared-engines.ts'

const RECORD = { version: 7, atMs: 1_700_000_000_000, document: { format: 1, rules: [{ timeoutMs: 5 }] } }
const HSET = redisScript(`return redis.call('hset', KEYS[1], unpack(ARGV))`)
const timeoutMs = 60_000

function closing(resource) {
  onTestFinished(() => resource.close())
  return resource
}

it.each(
  Object.entries({
    async Redis() {
      const { url } = await sharedRedis()
      const text = JSON.stringify(RECORD)
      await closing(await openRedis(url)).run(HSET, ['stored:fenbu:rules'], ['current', text, '7', text])
      return `${url}?namespace=stored`
    },
    async etcd() {
      const { url } = await sharedEtcd()
      const [engine, value] = [closing(openEtcd(url)), btoa(JSON.stringify(RECORD))]
      for (const key of ['current', 'history/0000000007'])
        await engine.call('kv/put', { ...etcdKey(`stored/fenbu/rules/${key}`), value })
      return `${url}/stored`
    },
    async Consul() {
      const { url } = await sharedConsul()
      const engine = closing(openConsul(url))
      for (const key of ['current', 'history/0000000007'])
        await engine.put(`kv/stored/fenbu/rules/${key}`, RECORD)
      return `${url}/stored`
    },
  }),
)('reads the rules stored in %s', async (_name, write) => {
  const store = closing(await openRuleStore(await write(), { timeoutMs }))
  expect(await store.versions()).toEqual([7])
  expect((await store.get()).book.document).toEqual(RECORD.document)
})

it.each(
  Object.entries({
    async Redis() {
      const [engine, atMs] = [closing(await openRedis((await sharedRedis()).url)), String(Date.now())]
      await engine.run(HSET, ['fenbu:limits:sms'], ['tokens', '2.5', 'atMs', atMs])
      await engine.run(HSET, ['fenbu:limits:damaged'], ['tokens', 'many', 'atMs', atMs])
      return engine.url
    },
    async 'a fenbu server'() {
      const { url } = closing(await startServer({ only: ['coordination'] }))
      const client = closing(connect(url))
      await client.ensure('/fenbu/limits/sms', Buffer.from(`{"format":1,"tokens":2.5,"atMs":${Date.now()}}`))
      await client.ensure('/fenbu/limits/damaged', Buffer.from('null'))
      return url
    },
  }),
)('continues a bucket stored in %s, and replaces a damaged one', async (_name, write) => {
  const limitStore = closing(openLimitStore(await write(), { timeoutMs }))
  const admitted = async (name) => {
    const limit = {
      type: 'token-bucket',
      perSecond: 0.0001,
      burst: 5,
      shared: { name, whenStoreDown: 'allow' },
    }
    const guard = govern({ limit, limitStore })
    const calls = await Promise.allSettled(Array.from({ length: 9 }, () => guard.run(() => {})))
    return calls.filter(({ status }) => status === 'fulfilled').length
  }
  expect([await admitted('sms'), await admitted('damaged')]).toEqual([2, 5])
})

it.each(
  Object.entries({
    async Redis() {
      const engine = closing(await openRedis((await sharedRedis()).url))
      const endMs = String(Date.now() + 900_000)
      await engine.run(
        HSET,
        ['fenbu:limits:login@900000@crS7pYmKq1efCoAdZwuu5d'],
        ['count', '2', 'endMs', endMs],
      )
      return engine.url
    },
    async 'a fenbu server'() {
      const { url } = closing(await startServer({ only: ['coordination'] }))
      const client = closing(connect(url))
      const counter = '/fenbu/limits/login%40900000%40crS7pYmKq1efCoAdZwuu5d/count'
      await client.ensure(counter)
      await client.set(counter, new Uint8Array(0))
      return url
    },
  }),
)('continues the window of a limiter stored in %s', async (_name, write) => {
  const app = closing(await connectApp({ registry: 'static:', limits: await write() }))
  const logins = app.limiter('login', { permits: 5, windowMs: 900_000 })
  expect(await logins.take('ann', { timeoutMs })).toMatchObject({ allowed: true, remaining: 2 })
})
