// The migration lock, lockTimeoutMs and a rebalance behind PgBouncer in transaction mode.
import { Migrator, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { rebalance } from '../../src/dal/internal.ts'
import { RECHECK_MS } from '../../src/dal/sharding/layout/layout-record.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { nodeTimers } from '../../src/platform/host/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { databases, failure } from './databases.ts'
import { contentsOf, twoFullSources } from './rebalance.ts'
import { expectParsedStyles } from './sessions.ts'
import { fillEvents, groupedBy } from './source-settings.ts'

describe('behind PgBouncer', () => {
  const made = databases('postgres')
  let port = ''
  beforeAll(async () => {
    const pooler = await startRealPgBouncer(await made.url())
    made.onClose(pooler.stop)
    port = new URL(pooler.url).port
  })
  const database = async () => {
    const direct = await made.url()
    return { url: Object.assign(new URL(direct), { port }).href, admin: made.plain(direct) }
  }
  const OPENERS = {
    sharded: (url, options) =>
      made.sharded({
        sources: { ds0: url },
        tables: { orders: { key: 'id', tablesPerSource: 2 } },
        ...options,
      }),
    dialect: made.plain,
  }
  const migrate = (db, up) =>
    new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } }).migrateToLatest()
  const createOrders = (db) => db.schema.createTable('orders').addColumn('id', 'integer').execute()
  const lockHolders = async (admin) =>
    (
      await sql`select pid from pg_locks where locktype = 'advisory'
        and database = (select oid from pg_database where datname = current_database())`.execute(admin)
    ).rows
  const MIGRATION_KEY = sql`hashtext('fenbu_dal.public')`

  it("sharded() gives its own statements the first source's time zone, and notices an open raw transaction", async () => {
    const [first, second] = [await database(), await database()]
    const name = new URL(first.url).pathname.slice(1)
    await sql`alter database ${sql.id(name)} set timezone = 'Asia/Shanghai'`.execute(first.admin)
    const db = made.sharded({
      sources: { ds0: first.url, ds1: second.url },
      tables: { events: { key: 'id' } },
    })
    await fillEvents(db)

    const days = (each) => groupedBy(sql`cast(at as date)`)(each).execute()
    const expected = [{ x: new Date('2026-03-02'), n: '6' }]
    expect([await days(db), await db.transaction().execute(days)]).toEqual([expected, expected])
    const zone = sql`show timezone`
    expect((await zone.execute(made.plain(second.url))).rows).toEqual((await zone.execute(second.admin)).rows)

    const plain = made.plain(first.url, { lockTimeoutMs: 50 })
    await sql`begin; commit`.execute(plain)
    expect(await failure(() => sql`begin`.execute(plain))).toMatchObject({ code: 'DAL_UNCOMMITTED' })
  })

  it('reads values alike under any output style', async () => {
    const { url, admin } = await database()
    const name = sql.id(new URL(url).pathname.slice(1))
    for (const style of ["datestyle = 'SQL, DMY'", 'intervalstyle = iso_8601', 'extra_float_digits = 0'])
      await sql`alter database ${name} set ${sql.raw(style)}`.execute(admin)

    const db = made.plain(url)
    await expectParsedStyles(db)
    await db.transaction().execute(expectParsedStyles)
    await expect(sql`begin; selct 1`.execute(db)).rejects.toThrow('syntax error')
    await expectParsedStyles(db)
  })

  it.each([
    ['/* app */ begin', '/* app */ rollback'],
    ['-- a; b\nbegin -- c', 'rollback -- to the start'],
    ['select 1; start /* app */ transaction', 'select 1; rollback; -- done'],
  ])('follows a raw transaction from %j to %j', async (begin, rollback) => {
    const { url, admin } = await database()
    await createOrders(admin)
    await made
      .plain(url, { lockTimeoutMs: 50 })
      .connection()
      .execute(async (own) => {
        for (const text of [begin, 'insert into orders values (1)', rollback]) {
          await sql.raw(text).execute(own)
          const { rows } = await sql`select current_setting('lock_timeout') as value`.execute(own)
          expect(rows).toEqual([{ value: '50ms' }])
        }
      })
    expect(await admin.selectFrom('orders').selectAll().execute()).toEqual([])
  })

  for (const [name, open] of Object.entries(OPENERS)) {
    it(`${name}() runs a migration once among more migrators than server connections, and leaves no lock`, async () => {
      const { url, admin } = await database()
      const requests = []
      const up = async (db) => {
        // Takes the server connection that was used last.
        requests.push(await made.plain(url).startTransaction().execute())
        await createOrders(db)
      }
      const results = await Promise.all(Array.from({ length: 6 }, () => migrate(open(url), up)))
      for (const request of requests) await request.commit().execute()
      expect([results.flatMap(({ error }) => error ?? []), requests.length]).toEqual([[], 1])
      expect(await lockHolders(admin)).toEqual([])
    })

    it(`${name}() applies lockTimeoutMs to its own statements only`, async () => {
      const { url, admin } = await database()
      const db = open(url, { lockTimeoutMs: 50 })
      await db.schema.createTable('notes').addColumn('id', 'integer').execute()
      await admin.transaction().execute(async (holder) => {
        await sql`lock table notes`.execute(holder)
        const insert = (on) => on.insertInto('notes').values({ id: 1 }).execute()
        for (const blocked of [() => insert(db), () => db.transaction().execute(insert)])
          expect((await failure(blocked)).code).toBe('DAL_TIMEOUT')
      })
      expect((await sql`show lock_timeout`.execute(made.plain(url))).rows).toEqual([{ lock_timeout: '0' }])
      await sql`vacuum notes`.execute(db)
      await db.connection().execute(async (own) => {
        for (const text of [
          'begin',
          'insert into notes values (1)',
          'rollback',
          'insert into notes values (2)',
        ])
          await sql.raw(text).execute(own)
      })
      expect(await admin.selectFrom('notes').selectAll().execute()).toEqual([{ id: 2 }])
    })
  }

  it('without the pooler too, a migrator that waits does not block create index concurrently', async () => {
    const url = await made.url()
    const first = { up: (db) => createOrders(db).then(() => index(db)) }
    const start = (db) =>
      new Migrator({
        db,
        provider: { getMigrations: async () => ({ first }) },
        disableTransactions: true,
      }).migrateToLatest()
    let waiter: ReturnType<typeof start> | undefined
    const index = async (db) => {
      waiter ??= start(made.plain(url))
      const waiting = sql`select 1 from pg_stat_activity
        where datname = current_database() and pid <> pg_backend_pid() and query like '%advisory_lock(%'`
      while ((await waiting.execute(db)).rows.length === 0) await sleep(nodeTimers, 10)
      await sql`create index concurrently on orders (id)`.execute(db)
    }
    expect((await start(made.plain(url))).error).toBeUndefined()
    expect(await waiter).toEqual({ results: [] })
  })

  it('the migration lock and a session lock with its key exclude each other', async () => {
    const { url, admin } = await database()
    await admin.connection().execute(async (holder) => {
      await sql`select pg_advisory_lock(${MIGRATION_KEY})`.execute(holder)
      const { error } = await migrate(OPENERS.sharded(url, { lockTimeoutMs: 200 }), createOrders)
      expect(error).toMatchObject({ code: 'DAL_TIMEOUT' })
      await sql`select pg_advisory_unlock(${MIGRATION_KEY})`.execute(holder)
    })
    const { error } = await migrate(OPENERS.sharded(url), async (db) => {
      await createOrders(db)
      await sql`create index concurrently on kysely_migration (timestamp)`.execute(db)
      const { rows } = await sql`select pg_try_advisory_lock(${MIGRATION_KEY}) as taken`.execute(admin)
      expect(rows).toEqual([{ taken: false }])
    })
    expect(error).toBeUndefined()
  })

  it('transactions that hold every server connection go on when the layout is due for a check', async () => {
    const db = OPENERS.sharded((await database()).url)
    await createOrders(db)
    const insert = (on) => on.insertInto('orders').values({ id: 1 }).execute()
    await insert(db)
    const jobs = await Promise.all([1, 2, 3, 4].map(() => db.startTransaction().execute()))
    await sleep(nodeTimers, RECHECK_MS)
    for (const job of jobs) await insert(job)
    for (const job of jobs) await job.commit().execute()
    expect(await db.selectFrom('orders').selectAll().execute()).toHaveLength(5)
  })

  it('a rebalance waits for an open transaction, and leaves no setting on a server connection', async () => {
    const pooled = async () => {
      const urls = await Promise.all([0, 1, 2].map(async (n) => [`ds${n}`, (await database()).url]))
      return Object.fromEntries(urls)
    }
    const { db, after } = await twoFullSources({ ...made, sources: pooled }, 30)
    const job = await db.startTransaction().execute()
    await job.updateTable('orders').set({ note: 'late' }).execute()
    let committed: Promise<void> | undefined
    await rebalance(after, { onWait: () => (committed ??= job.commit().execute()) })
    await committed
    expect((await contentsOf(made.sharded(after))).map(({ note }) => note)).toEqual(Array(30).fill('late'))
    const { rows } = await sql`show row_security`.execute(made.plain(after.sources.ds0))
    expect(rows).toEqual([{ row_security: 'on' }])
  })

  it('a migration stops when the connection of its lock ends', async () => {
    const { url, admin } = await database()
    const { error } = await migrate(OPENERS.sharded(url), async (db) => {
      const [{ pid }] = await lockHolders(admin)
      await sql`select pg_terminate_backend(${pid})`.execute(admin)
      for (;;) await sql`select 1`.execute(db)
    })
    expect(error).toMatchObject({ code: 'DAL_CONNECTION_LOST' })
  })
})
