import { Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { sharedRedis } from '../interop/shared-engines.ts'
import { clientsOf } from './clients.ts'
import { describeMysqlPrimary } from './mysql-primary.ts'

describe('on MariaDB', () => describeMysqlPrimary())

describe('on Redis', () => {
  const REFUSAL = { code: 'SESSION_STORE_UNAVAILABLE', message: expect.stringContaining('is a replica') }

  let server: Awaited<ReturnType<typeof startRealRedis>>
  beforeAll(async () => {
    server = await startRealRedis()
    await command(server.port, 'acl', 'setuser', 'shop', 'on', '>secret', '~fenbu:*', '+@all', '-@dangerous')
  })
  afterAll(() => server.stop())

  const promote = () => command(server.port, 'replicaof', 'no', 'one')
  /** A replica of itself keeps its data, and never receives any. */
  async function demote() {
    onTestFinished(async () => void (await promote()))
    await command(server.port, 'replicaof', '127.0.0.1', server.port)
  }

  test.each(['', 'shop:secret@'])(
    'a replica serves the login "%s" no session until it is promoted',
    async (login) => {
      const connect = clientsOf(server.url.replace('//', `//${login}`))
      const sessions = await connect()
      const { id } = await sessions.create({ userId: 7 })
      await demote()

      for (const call of [
        () => sessions.load(id),
        () => Promise.all([sessions.load(id), sessions.load('unknown')]),
        () => sessions.listOf(8),
        () => sessions.destroyAllOf(7),
        () => connect(),
      ])
        await expect(call()).rejects.toMatchObject(REFUSAL)

      await promote()
      await sessions.load(id)
      const sent = vi.spyOn(Redis.prototype, 'evalsha')
      onTestFinished(() => sent.mockRestore())
      const loaded = await Promise.all([sessions.load(id), sessions.load(id)])
      expect(loaded.map(({ data }) => data)).toEqual([{ userId: 7 }, { userId: 7 }])
      // The refusal has not turned batching off.
      expect(sent).toHaveBeenCalledTimes(1)
    },
  )

  test('a replica that accepts writes is refused at the start', async () => {
    const setReadOnly = (value) => command(server.port, 'config', 'set', 'replica-read-only', value)
    onTestFinished(async () => void (await setReadOnly('yes')))
    await setReadOnly('no')
    await demote()
    await expect(clientsOf(server.url)()).rejects.toMatchObject(REFUSAL)
  })

  test('no session of connect-redis is taken over from a replica', async () => {
    const connect = clientsOf((await sharedRedis()).url, { takeOver: { from: server.url } })
    const sessions = await connect()
    await command(server.port, 'set', 'sess:old', '{"cookie":{},"userId":7}')
    await demote()
    for (const call of [() => sessions.load('old'), () => connect()])
      await expect(call()).rejects.toMatchObject(REFUSAL)
  })

  test('a read on the primary changes nothing and causes no error', async () => {
    const sessions = await clientsOf(server.url)()
    const { id } = await sessions.create({ userId: 7 })
    const read = () => Promise.all([sessions.load(id), sessions.listOf(7)])
    const admin = new Redis(server.url)
    onTestFinished(() => admin.disconnect())
    const counters = async () =>
      (await admin.info()).match(/^(rdb_changes_since_last_save|total_error_replies):.*/gm)
    await read()

    const before = await counters()
    await read()
    expect(await counters()).toEqual(before)
  })
})
