import { Redis } from 'ioredis'
import mysql from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/index.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { itAddsAtomically, itGivesIds, LONG_WAIT, sourcesOn } from './engine-contract.ts'

function running<Engine extends { stop(): Promise<void> }>(start: () => Promise<Engine>): () => Engine {
  let engine: Engine
  beforeAll(async () => {
    engine = await start()
  })
  afterAll(() => engine.stop())
  return () => engine
}

/** Expects a refusal, also for a generator that got ids just before. */
async function expectRefusal(url: string, spoil: () => Promise<unknown>, why: string): Promise<void> {
  const sources = sourcesOn(url)
  const ids = sources.strict('refused')
  await ids.take(LONG_WAIT)
  await spoil()
  await expect(ids.take(LONG_WAIT)).rejects.toThrow(why)
  await expect(sources.segment('refused').take(LONG_WAIT)).rejects.toThrow(why)
  await expect(sources.snowflakes('refused')).rejects.toMatchObject({ code: 'ID_SOURCE_UNSAFE' })
}

describe('PostgreSQL that confirms other commits before it writes them', () => {
  const engine = running(() =>
    startRealPostgres(['synchronous_commit=off', 'wal_writer_delay=10s', 'fsync=off']),
  )
  itGivesIds(engine)
  itAddsAtomically(engine)
})

describe('MariaDB', () => {
  const engine = running(startRealMariaDb)
  itGivesIds(engine)
  itAddsAtomically(engine)

  test('is refused if it does not sync its commits', async () => {
    const admin = await mysql.createConnection(engine().url)
    onTestFinished(() => admin.end())
    const setting = 'innodb_flush_log_at_trx_commit'
    await expectRefusal(engine().url, () => admin.query(`set global ${setting} = 2`), `${setting} = 1`)
  })
})

describe('Redis', () => {
  async function startRedis() {
    const redis = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
    const run = (command: string): Promise<unknown> => {
      const [client, [name, ...values]] = [new Redis(redis.url), command.split(' ')]
      return client.call(name!, values).finally(() => client.disconnect())
    }
    await run('hset fenbu:id format 1')
    return { ...redis, run, restart: () => redis.kill().then(redis.start) }
  }
  const engine = running(startRedis)
  itGivesIds(engine)
  itAddsAtomically(engine)

  test('gives an application that has its locks there ids for 30 minutes after it has gone', async () => {
    const app = await connect({ registry: 'static:order=127.0.0.1:1', lock: engine().url, ids: engine().url })
    onTestFinished(() => app.close())
    const ids = await app.ids('order')
    const first = ids.next()
    await engine().kill()
    expect(ids.next()).toBeGreaterThan(first)
    expect(ids.status.leftMs).toBeGreaterThan(25 * 60_000)
    await engine().start()
  })

  test.each([
    ['config set appendonly no', 'appendonly yes'],
    ['config set appendfsync everysec', 'appendfsync always'],
    ['config set no-appendfsync-on-rewrite yes', 'no-appendfsync-on-rewrite no'],
    ['flushall', 'has lost its data'],
  ])('is refused after "%s"', async (command, why) => {
    const { url, run, stop } = await startRedis()
    onTestFinished(stop)
    await expectRefusal(url, () => run(command), why)
    // Only the addition that has found the problem leaves a gap.
    expect(Number(await run('hget fenbu:id counter:strict/refused'))).toBeLessThanOrEqual(2)
  })

  test('repeats no id if it crashes right after appendonly was turned on', async () => {
    const { url, run, restart } = engine()
    for (const setting of ['appendonly no', 'rdb-key-save-delay 1000000', 'appendonly yes'])
      await run(`config set ${setting}`)
    const first = await sourcesOn(url).strict('rewritten').take(LONG_WAIT)
    await restart()
    expect(await sourcesOn(url).strict('rewritten').take(LONG_WAIT)).toBeGreaterThan(first)
  })

  test('is refused once it has a replica', async () => {
    const { url, port, run } = engine()
    const replicate = async (): Promise<void> => {
      onTestFinished((await startRealRedis(['--replicaof', '127.0.0.1', String(port)])).stop)
      await expect.poll(() => run('info replication')).toContain('connected_slaves:1')
    }
    await expectRefusal(url, replicate, 'without replicas')
  })
})
