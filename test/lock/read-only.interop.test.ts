import { expect, it, onTestFinished } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'

/** Whether an accepted candidate would wait out the refusal with which a new one fails. */
async function waitsOutRefusal(target) {
  const engine = openEngine(target, undefined)
  await using locks = new QueueLocks(engine, LOCK_DEFAULTS)
  const error = await locks.lead('job', async () => {}).catch((error) => error)
  expect(error).toMatchObject({ code: 'LOCK_UNREACHABLE' })
  return engine.awaitsPrimary(error.cause)
}

it('an election waits for a read-only PostgreSQL', async () => {
  const { url } = await sharedPostgres()
  await using creator = new QueueLocks(openEngine(url, undefined), LOCK_DEFAULTS)
  await creator.ready()

  const readOnly = `${url}?options=--default_transaction_read_only%3Don`
  expect(await waitsOutRefusal(readOnly)).toBe(true)
})

it('an election waits for a Redis replica, but not for a full Redis', async () => {
  const full = await startRealRedis(['--maxmemory', '1'])
  onTestFinished(full.stop)
  const replica = await startRealRedis(['--replicaof', '127.0.0.1', String(full.port)])
  onTestFinished(replica.stop)
  expect([await waitsOutRefusal(replica.url), await waitsOutRefusal(full.url)]).toEqual([true, false])
})
