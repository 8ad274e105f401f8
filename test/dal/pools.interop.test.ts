import { Migrator, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { databases, failure } from './databases.ts'
import { barrier, expectAllToComplete, IN_DS0, IN_DS1, insert, newSources, openShop, read } from './pools.ts'

const touch = (on, key) => on.updateTable('orders').set({ note: 'x' }).where('user_id', '=', key).execute()

/** Opens a connection for each key. On a busy machine, the first attempts may exceed a short `connectTimeoutMs`. */
const connected = (db, keys) =>
  expect.poll(() => Promise.all(keys.map((key) => read(db, key)))).toHaveLength(keys.length)

describe('the pools of sharded()', () => {
  const made = databases('postgres')
  const ids = { last: 0 }
  let sources: Record<string, string>
  const open = (setup, options) => openShop(made, sources, setup, options)
  const withParameter = (name, value) =>
    Object.fromEntries(Object.entries(sources).map(([source, url]) => [source, `${url}?${name}=${value}`]))
  beforeAll(async () => {
    sources = await newSources(made)
  })

  it.each([
    ['best-effort', 1],
    ['best-effort', 2],
    ['best-effort', 10],
    ['log', 1],
    ['connect', 2],
  ])('serve ten times as many callers with %s and a poolSize of %i', async (setup, poolSize) => {
    await expectAllToComplete(await open(setup, { poolSize }), 10 * poolSize, ids)
  })

  it('run transactions on different sources at the same time', async () => {
    const { inTransaction } = await open('best-effort', { poolSize: 2 })
    const allHold = barrier(3)
    const hold = (key) => inTransaction((tx) => read(tx, key).then(allHold))
    expect(await Promise.all([IN_DS0, IN_DS0, IN_DS1].map(hold))).toHaveLength(3)
  })

  it('fail a transaction that only the reserve keeps waiting, after connectTimeoutMs', async () => {
    const { db, inTransaction } = await open('best-effort', { poolSize: 1, connectTimeoutMs: 700 })
    await connected(db, [IN_DS0, IN_DS1])
    const error = await inTransaction(async (tx) => {
      await read(tx, IN_DS0)
      return failure(() => inTransaction((inner) => read(inner, IN_DS1)))
    })
    expect(error).toMatchObject({ code: 'DAL_UNAVAILABLE', message: expect.stringContaining('poolSize') })
  })

  it('serve migrations and schema changes beside transfers with one connection', async () => {
    const shop = await open('best-effort', { poolSize: 1 })
    const up = (db) => db.schema.alterTable('items').addColumn('added', 'integer').execute()
    const provider = { getMigrations: async () => ({ first: { up } }) }
    const migrate = () => new Migrator({ db: shop.db, provider }).migrateToLatest()
    const [first, second] = await Promise.all([migrate(), migrate(), expectAllToComplete(shop, 10, ids)])
    expect([first.error, second.error]).toEqual([undefined, undefined])
  })

  it('serve statements on db in the callbacks of ten times as many transactions', async () => {
    const { db, inTransaction } = await open('best-effort', { poolSize: 4 })
    const nesting = (key) =>
      inTransaction(async (tx) => {
        await read(tx, key)
        await read(db, key)
        return (await sql`select 1 as one`.execute(db)).rows[0]
      })
    const keys = Array.from({ length: 40 }, (_, caller) => (caller % 2 ? IN_DS0 : IN_DS1))
    expect(await Promise.all(keys.map(nesting))).toEqual(keys.map(() => ({ one: 1 })))
  })

  it('give poolSize connections to statements, and as many to a coordinator', async () => {
    const named = withParameter('application_name', 'counted')
    const { db, inTransaction } = await openShop(made, named, 'log', { poolSize: 4 })

    // Four statements wait for a row lock while four transactions hold their connections.
    const plain = made.plain(sources.ds1)
    const waiters = sql`select pid from pg_stat_activity where wait_event_type = 'Lock' and datname = current_database()`
    const held = await Promise.all([1, 2, 3, 4].map(() => db.startTransaction().execute()))
    await Promise.all(held.map((tx) => read(tx, IN_DS1)))
    await touch(held[0], IN_DS1)
    const statements = held.map(() => touch(db, IN_DS1))
    await expect.poll(async () => (await waiters.execute(plain)).rows).toHaveLength(4)
    await Promise.all([...held.map((tx) => tx.rollback().execute()), ...statements])

    await Promise.all(
      Array.from({ length: 20 }, () => [read(db, IN_DS1), inTransaction((tx) => read(tx, IN_DS1))]).flat(),
    )
    const { rows } = await sql`select pid from pg_stat_activity
      where application_name = 'counted' and datname = current_database()`.execute(plain)
    expect(rows.length).toBeGreaterThanOrEqual(2 * 4)
    expect(rows.length).toBeLessThanOrEqual(2 * 4 + 2)
  })

  it('let a transaction of a coordinator wait for a statement outside of it, and a stream for a transaction', async () => {
    const { db, inTransaction } = await open('log', { poolSize: 1 })
    const rows = await inTransaction((tx) => read(tx, IN_DS0).then(() => read(db, IN_DS0)))
    expect(rows).toContainEqual({ id: '-1' })

    const stream = db.selectFrom('orders').select('id').where('user_id', '=', IN_DS1).limit(1).stream()
    for await (const _ of stream) await inTransaction((tx) => insert(tx, IN_DS1, -2))
    expect(await read(db, IN_DS1)).toContainEqual({ id: '-2' })
  })

  it.each(['best-effort', 'log'])(
    'are named in the error when they are exhausted, with %s',
    async (setup) => {
      const { db, inTransaction } = await open(setup, { poolSize: 1, connectTimeoutMs: 700 })
      await connected(db, [IN_DS0])
      const error = await inTransaction(async (tx) => {
        await read(tx, IN_DS0)
        return failure(() => inTransaction((inner) => read(inner, IN_DS0)))
      })
      expect(error).toMatchObject({
        code: 'DAL_UNAVAILABLE',
        message: expect.stringMatching(/ds0.*poolSize/),
      })
    },
  )

  it('name a deadlock across sources as the possible cause of a lock timeout', async () => {
    const { inTransaction } = await open('best-effort', { lockTimeoutMs: 100 })
    const bothHold = barrier(2)
    const cross = (from, to) =>
      inTransaction((tx) =>
        touch(tx, from)
          .then(bothHold)
          .then(() => touch(tx, to)),
      )
    const results = await Promise.allSettled([cross(IN_DS0, IN_DS1), cross(IN_DS1, IN_DS0)])
    expect(results.find(({ reason }) => reason)?.reason).toMatchObject({
      code: 'DAL_TIMEOUT',
      message: expect.stringContaining('deadlock across sources'),
    })
  })

  it('lock the rows of a read in the order of the sources', async () => {
    const { db } = await open('best-effort', {})
    const both = (on) =>
      on
        .selectFrom('orders')
        .select('id')
        .where('user_id', 'in', [IN_DS1, IN_DS0])
        .where('id', '=', -1)
        .forUpdate()
        .execute()
    const waiters = sql`select pid from pg_stat_activity where wait_event_type = 'Lock' and datname = current_database()`

    // The first transaction holds its row of ds0, and can still lock that of ds1 while the second waits for both.
    const first = await db.startTransaction().execute()
    await touch(first, IN_DS0)
    const second = db.transaction().execute(both)
    await expect.poll(async () => (await waiters.execute(db)).rows).toHaveLength(1)
    await touch(first, IN_DS1)
    await first.commit().execute()
    expect(await second).toHaveLength(2)
  })

  it('name the time limit of a coordinator in the running statement, in later ones and in the commit', async () => {
    const transactions = { log: made.file(), timeoutMs: 500, lockTimeoutMs: 20_000 }
    // The server's own limit would race with that of the coordinator.
    const patient = withParameter('statement_timeout', 60_000)
    const { db, inTransaction } = await openShop(made, patient, 'log', { transactions })
    const errors = []
    const slow = (tx) =>
      tx
        .selectFrom('orders')
        .select(sql`pg_sleep(2)::text`.as('slept'))
        .where('user_id', '=', IN_DS0)
        .limit(1)
    await read(db, IN_DS0)
    errors.push(
      await failure(() =>
        inTransaction(async (tx) => {
          errors.push(await failure(slow(tx)))
        }),
      ),
    )

    const idle = await db.startTransaction().execute()
    await expect
      .poll(() =>
        read(idle, IN_DS0).then(
          () => 'open',
          ({ code }) => code,
        ),
      )
      .not.toBe('open')
    errors.push(await failure(() => read(idle, IN_DS0)))
    await idle.rollback().execute()
    for (const { message } of errors) expect(message).toContain('timeoutMs, is 500 ms')
  })

  describe('behind PgBouncer', () => {
    const behind = async (poolSize) => {
      const pooler = await startRealPgBouncer(sources.ds0, [`default_pool_size = ${poolSize}`])
      made.onClose(pooler.stop)
      const { port } = new URL(pooler.url)
      return Object.fromEntries(
        Object.entries(sources).map(([name, url]) => [name, Object.assign(new URL(url), { port }).href]),
      )
    }

    it('serve two clients that have a server connection for each of theirs', async () => {
      const pooled = await behind(2 * 2 + 2 + (2 + 2))
      const shops = [
        await openShop(made, pooled, 'log', { poolSize: 2 }),
        await openShop(made, pooled, 'best-effort', { poolSize: 2 }),
      ]
      await Promise.all(shops.map((shop) => expectAllToComplete(shop, 20, ids)))
    })

    it('end a deadlock on its server connections with an error that names it', async () => {
      const pooled = await behind(1)
      const { db, inTransaction } = await openShop(made, pooled, 'best-effort', { connectTimeoutMs: 700 })
      await connected(db, [IN_DS0, IN_DS0, IN_DS1, IN_DS1])

      const bothHold = barrier(2)
      const cross = (from, to) =>
        inTransaction((tx) =>
          read(tx, from)
            .then(bothHold)
            .then(() => read(tx, to)),
        )
      const results = await Promise.allSettled([cross(IN_DS0, IN_DS1), cross(IN_DS1, IN_DS0)])
      expect(results.find(({ reason }) => reason)?.reason).toMatchObject({
        code: 'DAL_UNAVAILABLE',
        message: expect.stringContaining('pooler'),
      })
    })
  })
})

describe('the pools of sharded() on MariaDB', () => {
  const made = databases('mariadb')

  it.each(['best-effort', 'log'])('serve ten times as many callers with %s', async (setup) => {
    await expectAllToComplete(await openShop(made, await newSources(made), setup, { poolSize: 2 }), 20)
  })
})
