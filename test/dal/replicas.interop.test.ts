import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { type DalDialect, dialect, route, sharded } from '../../src/dal/index.ts'
import { type RealPostgres, startRealPostgres, startRealPostgresReplica } from '../interop/real-postgres.ts'
import { databases } from './databases.ts'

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
