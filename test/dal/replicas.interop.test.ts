import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { type DalDialect, dialect, route, sharded } from '../../src/dal/index.ts'
import { type RealPostgres, startRealPostgres, startRealPostgresReplica } from '../interop/real-postgres.ts'
import { databases, failure, streamed } from './databases.ts'
import { startRelay } from './relay.ts'

describe('read/write splitting with a PostgreSQL streaming replica', () => {
  const made = databases('postgres')
  const shared: { primary: RealPostgres; replica: RealPostgres } = {}
  /** Reads a view that identifies the server. */
  const read = async (db) => {
    const rows = await db.selectFrom('whereabouts').selectAll().execute()
    return rows[0]
  }
  const open = (options = {}, make: (source) => DalDialect = dialect) => {
    const own = make({
      primary: shared.primary.url,
      replicas: [shared.replica.url],
      maxLagMs: 4_000,
      ...options,
    })
    return { own, db: made.kysely(own) }
  }
  const untilOnReplica = (db) => expect.poll(async () => (await read(db)).standby).toBe('on')
  const add = (db) => db.insertInto('notes').defaultValues().execute()

  /** Runs `action` while the replica applies nothing. */
  async function whilePaused(action) {
    const replica = made.plain(shared.replica.url)
    await sql`select pg_wal_replay_pause()`.execute(replica)
    await expect
      .poll(
        async () =>
          (await sql`select pg_get_wal_replay_pause_state() as state`.execute(replica)).rows[0].state,
      )
      .toBe('paused')
    await action().finally(() => sql`select pg_wal_replay_resume()`.execute(replica))
  }

  beforeAll(async () => {
    shared.primary = await startRealPostgres(['fsync=off'])
    made.onClose(() => shared.primary.stop())
    await sql`create table notes (id serial);
      create view whereabouts as select current_setting('in_hot_standby') as standby, (select count(*)::int from notes) as notes`.execute(
      made.plain(shared.primary.url),
    )
    shared.replica = await startRealPostgresReplica(shared.primary)
    made.onClose(() => shared.replica.stop())
  })

  it.each([
    ['dialect()', dialect],
    ['sharded()', (source) => sharded({ sources: { ds0: source }, tables: {} })],
  ])(
    '%s sends plain reads to the replica, and transactions, locks and hinted reads to the primary',
    async (_, make) => {
      const { own, db } = open({}, make)
      await untilOnReplica(db)
      expect(own.replicas).toMatchObject([
        { url: expect.not.stringContaining('@'), isAvailable: true, problem: undefined },
      ])
      expect((await db.transaction().execute(read)).standby).toBe('off')
      expect((await read(db.withPlugin(route({ primary: true })))).standby).toBe('off')
      // A standby would refuse both.
      await db.selectFrom('notes').selectAll().forUpdate().execute()
      await db.selectNoFrom(sql`nextval('notes_id_seq')`.as('n')).execute()
    },
  )

  it('reads its own writes while the replica is behind, and returns to it when it has caught up', async () => {
    const { db } = open({ maxLagMs: 600_000 })
    await untilOnReplica(db)
    const { notes } = await read(db)
    await whilePaused(async () => {
      await add(db)
      expect(await read(db)).toEqual({ standby: 'off', notes: notes + 1 })
      expect(await read(db.withPlugin(route({ stale: true })))).toEqual({ standby: 'on', notes })
    })
    await expect.poll(() => read(db)).toEqual({ standby: 'on', notes: notes + 1 })
  })

  it("reads another process's writes after its position", async () => {
    const [writer, reader] = [open(), open({ maxLagMs: 600_000 })]
    await untilOnReplica(reader.db)
    const { notes } = await read(reader.db)
    const following = []
    await whilePaused(async () => {
      await writer.db.transaction().execute(add)
      following.push(reader.db.withPlugin(route({ after: await writer.own.position() })))
      expect(await read(reader.db)).toEqual({ standby: 'on', notes })
      expect(await read(following[0])).toEqual({ standby: 'off', notes: notes + 1 })
    })
    await expect.poll(() => read(following[0])).toEqual({ standby: 'on', notes: notes + 1 })
  })

  it('stops using a replica that lags by more than maxLagMs', async () => {
    const { own, db } = open({ maxLagMs: 500 })
    await untilOnReplica(db)
    await whilePaused(async () => {
      await add(made.plain(shared.primary.url))
      await expect.poll(() => own.replicas[0].lagMs).toBeGreaterThan(1_000)
      expect((await read(db.withPlugin(route({ stale: true })))).standby).toBe('off')
    })
  })

  it('never uses a server that is no replica of the primary', async () => {
    const { own, db } = open({ replicas: [await made.url()] })
    await read(db)
    await expect.poll(() => own.replicas[0].problem).toMatch(/check that it replicates/)
    expect((await read(db)).standby).toBe('off')
  })

  const KINDS = [
    ['dialect()', dialect],
    ['sharded()', (source, options) => sharded({ sources: { ds0: source }, tables: {}, ...options })],
  ]

  it.each(KINDS)('%s repeats on the primary a read or stream that the replica fails', async (_, make) => {
    const { db } = open({ maxLagMs: 600_000 }, make)
    await untilOnReplica(db)
    await whilePaused(async () => {
      await sql`create table recent as select 1 as id`.execute(made.plain(shared.primary.url))
      const recent = db.selectFrom('recent').selectAll()
      expect([await recent.execute(), await streamed(recent)]).toEqual([[{ id: 1 }], [{ id: 1 }]])
      expect((await read(db)).standby).toBe('on')
      await sql`drop table recent`.execute(made.plain(shared.primary.url))
    })
  })

  it('needs no privileges to use a replica', async () => {
    await sql`create role reader login; grant select on whereabouts to reader`.execute(
      made.plain(shared.primary.url),
    )
    const asReader = ({ url }) => Object.assign(new URL(url), { username: 'reader' })
    const { own, db } = open({ primary: asReader(shared.primary), replicas: [asReader(shared.replica)] })
    await untilOnReplica(db)
    expect(own.replicas).toMatchObject([{ isCurrent: true, problem: undefined }])
  })

  it('accepts a position without a timeline, and none of a later timeline', async () => {
    const { own, db } = open()
    await untilOnReplica(db)
    const readAfter = async (position) => (await read(db.withPlugin(route({ after: position })))).standby
    // A stored position may have only these two parts.
    const [identity, lsn] = (await own.position()).split('@', 2)
    expect(lsn).toMatch(/^[\dA-F]+\/[\dA-F]+$/)
    await expect.poll(() => readAfter(`${identity}@${lsn}`)).toBe('on')
    expect(await readAfter(`${identity}@${lsn}@1`)).toBe('on')
    expect([await readAfter(`${identity}@${lsn}@2`), await readAfter(`${identity}@nonsense`)]).toEqual([
      'off',
      'off',
    ])
  })

  it.concurrent.for(KINDS)(
    '%s repeats the reads that wait for a silent replica, and closes',
    async ([, make], { expect }) => {
      const relay = await startRelay(made, shared.replica.url)
      const source = { primary: shared.primary.url, replicas: [relay.url], maxLagMs: 600_000 }
      const db = made.kysely(make(source, { connectTimeoutMs: 1_000 }))
      await expect.poll(async () => (await read(db)).standby).toBe('on')
      relay.silence()
      const [row, rows] = await Promise.all([read(db), streamed(db.selectFrom('whereabouts').selectAll())])
      expect([row, ...rows]).toMatchObject([{ standby: 'off' }, { standby: 'off' }])
      await db.destroy()
    },
  )

  it.concurrent('leaves a read on a healthy replica that outlasts the deadline of a check', async ({
    expect,
  }) => {
    await sql`create view slow as select standby from whereabouts, pg_sleep(6.5)`.execute(
      made.plain(shared.primary.url),
    )
    const source = { primary: shared.primary.url, replicas: [shared.replica.url], maxLagMs: 600_000 }
    const db = made.kysely(dialect(source, { connectTimeoutMs: 1_000 }))
    await expect.poll(async () => (await read(db)).standby).toBe('on')
    expect(await db.selectFrom('slow').selectAll().execute()).toEqual([{ standby: 'on' }])
  })

  it.concurrent.for(KINDS.flatMap((kind) => ['refuse', 'silence'].map((fault) => [fault, ...kind])))(
    'without its primary (%s), %s reads from a replica within maxLagMs, also in a new process',
    async ([fault, , make], { expect }) => {
      const relay = await startRelay(made, shared.primary.url)
      const start = (maxLagMs) =>
        made.kysely(
          make({ primary: relay.url, replicas: [shared.replica.url], maxLagMs }, { connectTimeoutMs: 3_000 }),
        )
      const running = start(600_000)
      await add(running)
      await expect.poll(async () => (await read(running)).standby).toBe('on')

      relay[fault]()
      expect((await read(start(600_000))).standby).toBe('on')
      expect(await failure(() => read(running.withPlugin(route({ primary: true }))))).toMatchObject({
        code: expect.stringMatching(/^DAL_(?:UNAVAILABLE|CONNECTION_LOST)$/),
      })
      expect((await read(running.withPlugin(route({ stale: true })))).standby).toBe('on')
      relay.restore()
    },
  )

  it('without its primary, refuses a replica that lags too far or has the record of a rebalance', async () => {
    const primary = made.plain(shared.primary.url)
    const relay = await startRelay(made, shared.primary.url)
    const [, make] = KINDS[1]
    const { db } = open({ primary: relay.url, maxLagMs: 600_000 }, make)
    await untilOnReplica(db)
    relay.refuse()

    const setState = (from, to) =>
      sql`update fenbu_layout set layout = replace(layout, ${from}, ${to})`.execute(primary)
    await setState('"ready"', '"cleaning"')
    await expect.poll(() => read(db).catch(({ code }) => code)).toBe('DAL_REBALANCING')
    await setState('"cleaning"', '"ready"')

    const age = sql`select now() - pg_last_xact_replay_timestamp() > '0.2 s' as is_old`
    const replica = made.plain(shared.replica.url)
    await untilOnReplica(open({}, make).db)
    await expect.poll(async () => (await age.execute(replica)).rows[0].is_old).toBe(true)
    const late = open({ primary: relay.url, maxLagMs: 40 }).db
    expect(await failure(() => read(late))).toMatchObject({ code: 'DAL_UNAVAILABLE' })
  })

  it('after a failover, uses the replica that follows the new timeline, and not the one that has passed its start', async () => {
    const start = async (of) => {
      const server = await startRealPostgresReplica(of, ['fsync=off'])
      made.onClose(() => server.stop())
      return server
    }
    const standby = await start(shared.primary)
    const follower = await start(standby)
    const relay = await startRelay(made, shared.primary.url)
    const { own, db } = open({
      primary: relay.url,
      replicas: [shared.replica.url, follower.url],
      maxLagMs: 600_000,
    })
    await sql`select pg_promote()`.execute(made.plain(standby.url))

    // The old timeline gets far ahead of the new one.
    await sql`insert into notes default values; select pg_switch_wal()`.execute(db)
    await add(db)
    await expect.poll(() => own.replicas[0].isCurrent).toBe(true)
    relay.moveTo(standby.url)

    await expect.poll(() => own.replicas[0].problem).toMatch(/on timeline 1 .* the primary on timeline 2/)
    await add(db)
    await expect.poll(() => own.replicas[1].isCurrent).toBe(true)
    expect(own.replicas[0].isAvailable).toBe(false)
    const { notes } = await read(db.withPlugin(route({ primary: true })))
    expect([await read(db), await read(db)]).toEqual(Array(2).fill({ standby: 'on', notes }))
    await db.destroy()
  })

  it('answers from the primary when the replica dies, and uses it again after its restart', async () => {
    const { db } = open()
    await untilOnReplica(db)
    const restart = { isDone: false }
    const restarted = shared.replica.restart().finally(() => Object.assign(restart, { isDone: true }))
    const seen = new Set()
    while (!restart.isDone) seen.add((await read(db)).standby)
    await restarted
    expect(seen).toContain('off')
    await untilOnReplica(db)
  })
})
