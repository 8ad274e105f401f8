import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { connect } from '../../src/session/index.ts'
import { sharedEtcd, sharedRedis } from '../interop/shared-engines.ts'
import { FIXTURES } from './fixture-directory.ts'
import { releasesSince } from './released-build.js'

const timeoutMs = 60_000

describe.each(releasesSince('cb9c403'))('the keys that %s has written', (release) => {
  const fixture = (name) => JSON.parse(readFileSync(join(FIXTURES, release, name), 'utf8'))

  it('hold a session and its index by user in Redis', async () => {
    const [{ url }, { sessionId, commands }] = [await sharedRedis(), fixture('redis.json')]
    const redis = new Redis(url)
    onTestFinished(() => redis.disconnect())
    for (const command of commands) await redis.call(...command)
    await using sessions = await connect(url, { namespace: 'default', timeoutMs })
    expect(await sessions.listOf(7)).toMatchObject([{ handle: sessions.handleOf(sessionId) }])
    expect((await sessions.load(sessionId))?.data).toEqual({ userId: 7, cart: ['键盘'] })
  })

  it('hold a CP data set in etcd', async () => {
    const { url } = await sharedEtcd()
    const etcd = openEtcd(url)
    onTestFinished(() => etcd.close())
    for (const entry of fixture('etcd.json')) await etcd.call('kv/put', entry)
    await using dataSets = connectDataSets(url, { timeoutMs })
    const { entries } = await dataSets.open('released-balances').list()
    expect(entries).toMatchObject([{ key: '键盘', value: { left: 3 } }])
  })
})
