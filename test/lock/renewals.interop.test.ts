import { describe, expect, it, onTestFinished } from 'vitest'
import { openPostgres, openRedis, redisScript } from '../../src/engines/index.ts'
import { lockSchemaOf } from '../../src/lock/engines/postgres/lock-tables.ts'
import { PostgresLockSession } from '../../src/lock/engines/postgres/postgres-session.ts'
import { lockStatements } from '../../src/lock/engines/postgres/statements.ts'
import { Sweeper } from '../../src/lock/engines/postgres/sweeper.ts'
import { RedisLockSession } from '../../src/lock/engines/redis/redis-session.ts'
import type { LockSession } from '../../src/lock/session/lock-session.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { startRealRedis } from '../interop/real-redis.ts'

const TTL_MS = 3_600_000
const PLACE = { id: 'a', kind: 'exclusive' } as const

interface Stage {
  readonly session: LockSession
  /** As if so much time had passed for the only place. */
  age(ms: number): Promise<unknown>
  /** Stands between the session and the engine's answer to its next statement. */
  next: ((ask: () => Promise<unknown>) => Promise<unknown>) | undefined
}

function staged<Engine extends object>(
  engine: Engine,
  asking: keyof Engine,
  sessionOn: (engine: Engine) => LockSession,
  age: Stage['age'],
): Stage {
  const get = (_: Engine, name: string | symbol): unknown => {
    const member: unknown = Reflect.get(engine, name)
    if (typeof member !== 'function') return member
    return (...values: unknown[]) => {
      const [ask, next] = [() => member.apply(engine, values), name === asking ? stage.next : undefined]
      if (next) stage.next = undefined
      return next ? next(ask) : ask()
    }
  }
  const stage: Stage = { session: sessionOn(new Proxy(engine, { get })), age, next: undefined }
  return stage
}

async function onRedis(): Promise<Stage> {
  const server = await startRealRedis()
  onTestFinished(() => server.stop())
  const engine = await openRedis(server.url)
  onTestFinished(() => engine.close())
  const age = redisScript(`redis.call('ZINCRBY', KEYS[1], -ARGV[1], 'a:exclusive')`)
  return staged(
    engine,
    'run',
    (each) => new RedisLockSession(each, TTL_MS),
    (ms) => engine.run(age, ['fenbu:{sku}:ends'], [String(ms)]),
  )
}

async function onPostgres(): Promise<Stage> {
  const server = await startRealPostgres()
  onTestFinished(() => server.stop())
  const engine = await openPostgres(server.url)
  onTestFinished(() => engine.close())
  const statements = lockStatements(await lockSchemaOf(engine))
  const age = `update fenbu_lock set places = jsonb_set(places, '{0,ends}', to_jsonb((places->0->>'ends')::bigint - $1))`
  return staged(
    engine,
    'query',
    (each) => new PostgresLockSession(each, statements, new Sweeper(engine, statements), TTL_MS, 'domain'),
    (ms) => engine.query(age, [ms]),
  )
}

describe.each([
  ['Redis', onRedis],
  ['PostgreSQL', onPostgres],
])('a renewal on %s', (_, open) => {
  it('prolongs a place whose reply is on its way, and does not miss one that is not there yet', async () => {
    const stage = await open()
    const { session, age } = stage
    stage.next = async (ask) => {
      await session.renew()
      const reply = await ask()
      await age(0.7 * TTL_MS)
      await session.renew()
      return reply
    }
    await session.enqueue('sku', PLACE)
    await age(0.7 * TTL_MS)
    expect(await session.list('sku')).toMatchObject([PLACE])
    await age(TTL_MS)
    await expect(session.renew()).rejects.toMatchObject({ code: 'LOCK_LOST' })
  })
})
