import { sql } from 'kysely'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { Session } from '../../src/dal/engines/session.ts'
import { dialect, route, sharded } from '../../src/dal/index.ts'
import { startReplicatedMySql } from '../interop/mysql-failover.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { databases, failure, streamed } from './databases.ts'
import { startRelay } from './relay.ts'

const KINDS = [
  ['dialect()', dialect],
  ['sharded()', (source, options) => sharded({ sources: { ds0: source }, tables: {}, ...options })],
]

/** The application's account has privileges on its database only. */
export function mysqlReplicas(engine) {
  describe(`read/write splitting on ${engine}`, () => {
    const made = databases(engine === 'MariaDB' ? 'mariadb' : 'mysql')
    const shared = {}
    const open = (source = {}, make = dialect, options = {}) => {
      const { primary, replica } = shared
      const own = make(
        { primary: primary.applicationUrl, replicas: [replica.applicationUrl], maxLagMs: 600_000, ...source },
        options,
      )
      const db = made.kysely(own)
      onTestFinished(() => db.destroy())
      return { own, db }
    }
    const whereabouts = (db) => db.selectFrom('whereabouts').selectAll()
    const read = (db) => whereabouts(db).executeTakeFirst()
    const untilOnReplica = (db) => expect.poll(async () => (await read(db)).server).toBe('replica')
    const add = (db) => db.updateTable('counter').set({ n: sql`n + 1` }).execute()

    /** The shared MariaDB has no binary log. The shared MySQL is recent enough to have GTIDs by default. */
    async function withoutGtids() {
      if (engine === 'MariaDB') return (await sharedMariaDb('debian')).url
      const server = await startRealMariaDb('conda', ['--gtid-mode=OFF'])
      made.onClose(() => server.stop())
      return server.url
    }

    async function setDelay(seconds) {
      await shared.replica.query('stop replica')
      await shared.replica.query(
        engine === 'MariaDB'
          ? `change master to master_delay = ${seconds}`
          : `change replication source to source_delay = ${seconds}`,
      )
      await shared.replica.query('start replica')
    }

    /** Runs `action` while the replica applies nothing. */
    async function whileBehind(state, action) {
      await shared.set.catchUp()
      await (state === 'delayed' ? setDelay(3_600) : shared.replica.query('stop replica'))
      await action().finally(() => setDelay(0))
    }

    beforeAll(async () => {
      const set = await startReplicatedMySql(engine, { replication: 'asynchronous' })
      made.onClose(() => set.close())
      const [primary, replica] = set.servers
      Object.assign(shared, { set, primary, replica, plainUrl: await withoutGtids() })
      for (const statement of [
        'create table shop.counter (id integer primary key, n integer)',
        'insert into shop.counter values (1, 0)',
        `create function shop.role_of_server() returns text no sql return if(@@server_id = 1, 'primary', 'replica')`,
        'create view shop.whereabouts as select shop.role_of_server() as server, n from shop.counter',
      ])
        await primary.query(statement)
    })

    it.each(KINDS)(
      '%s sends plain reads and streams to the replica, and the rest to the primary',
      async (_, make) => {
        const { own, db } = open({}, make)
        await untilOnReplica(db)
        expect(own.replicas).toMatchObject([{ isAvailable: true, isCurrent: true, problem: undefined }])
        expect(await streamed(whereabouts(db).where(sql`find_in_set('a', 'a,b')`))).toMatchObject([
          { server: 'replica' },
        ])

        const stale = db.withPlugin(route({ stale: true }))
        const answers = [
          await stale.transaction().execute(read),
          await read(db.withPlugin(route({ primary: true }))),
          await whereabouts(stale).forShare().executeTakeFirst(),
          await whereabouts(stale).modifyFront(sql`sql_calc_found_rows`).executeTakeFirst(),
          await whereabouts(stale).select(sql`last_insert_id()`.as('id')).executeTakeFirst(),
        ]
        expect(answers.map(({ server }) => server)).toEqual(Array(5).fill('primary'))
      },
    )

    it('reads with one statement, and with two after a position', async () => {
      const { own, db } = open()
      await untilOnReplica(db)
      const after = await own.position()
      const spy = vi.spyOn(Session.prototype, 'query')
      onTestFinished(() => spy.mockRestore())

      for (const [hint, statements] of [
        [{}, 1],
        [{ after }, 2],
      ]) {
        expect((await read(db.withPlugin(route(hint)))).server).toBe('replica')
        const { calls, contexts } = spy.mock
        const session = contexts[calls.findLastIndex(([statement]) => statement.sql.includes('whereabouts'))]
        expect(contexts.filter((each) => each === session)).toHaveLength(statements)
      }
    })

    it.each(['delayed', 'stopped'])(
      'reads its own writes and those of a position while the replica is %s',
      async (state) => {
        const [writer, reader, strict] = [open(), open(), open({ maxLagMs: 500 })]
        await Promise.all([writer, reader, strict].map(({ db }) => untilOnReplica(db)))
        const { n } = await read(reader.db)
        const current = [writer.db]

        await whileBehind(state, async () => {
          await writer.db.transaction().execute(add)
          current.push(reader.db.withPlugin(route({ after: await writer.own.position() })))
          await expect.poll(() => strict.own.replicas[0].lagMs).toBeGreaterThan(1_200)
          current.push(strict.db.withPlugin(route({ stale: true })))

          for (const db of current)
            expect(await streamed(whereabouts(db))).toEqual([{ server: 'primary', n: n + 1 }])
          for (const db of [reader.db, writer.db.withPlugin(route({ stale: true }))])
            expect(await read(db)).toEqual({ server: 'replica', n })

          await shared.primary.query(`create view shop.recent_${state} as select 1 as id`)
          expect(await streamed(reader.db.selectFrom(`recent_${state}`).selectAll())).toEqual([{ id: 1 }])
        })
        for (const db of current) await expect.poll(() => read(db)).toEqual({ server: 'replica', n: n + 1 })
      },
    )

    it('uses neither another database of the replica, nor a server that is no replica', async () => {
      const { own, db } = open({ replicas: [shared.replica.url, shared.plainUrl], maxLagMs: 400 })
      await read(db)
      const unused = { isAvailable: false, problem: expect.stringContaining('check that it replicates') }
      await expect.poll(() => own.replicas).toMatchObject([unused, unused])
    })

    it.each(KINDS)('%s refuses a primary without GTIDs, and names the setting', async (_, make) => {
      expect(await failure(() => read(open({ primary: shared.plainUrl }, make).db))).toMatchObject({
        code: 'DAL_UNSUPPORTED',
        message: expect.stringMatching(/start it with log_bin|gtid_mode = ON/),
      })
    })

    it('commits a write, and reads it on the replica, on servers with autocommit = 0', async () => {
      const setAutocommit = (value) =>
        Promise.all(shared.set.servers.map((server) => server.query(`set global autocommit = ${value}`)))
      await setAutocommit(0)
      onTestFinished(() => setAutocommit(1))

      const { db } = open()
      await untilOnReplica(db)
      const { n } = await read(db)
      await add(db)
      await expect.poll(() => read(db)).toEqual({ server: 'replica', n: n + 1 })
    })

    it('repeats on the primary the read and the stream that wait for a silent replica', async () => {
      const relay = await startRelay(made, shared.replica.applicationUrl)
      const { db } = open({ replicas: [relay.url] }, dialect, { connectTimeoutMs: 1_000 })
      await untilOnReplica(db)
      await Promise.all([read(db), read(db)])
      relay.silence()
      const [row, rows] = await Promise.all([read(db), streamed(whereabouts(db))])
      expect([row, ...rows]).toMatchObject([{ server: 'primary' }, { server: 'primary' }])
      relay.refuse()
    })

    it('leaves a demoted primary that keeps its connections, and does not use it with writes that were lost', async () => {
      const { set, primary } = shared
      const { own, db } = open({ primary: set.url, replicas: [primary.applicationUrl], maxLagMs: 400 })
      const { n } = await read(db)

      // This pool has no lag checks. It keeps one connection to the old primary, and its next leads to the new one.
      const unchecked = made.plain(set.url)
      await read(unchecked)
      await set.switchOver()
      await unchecked.transaction().execute(() => add(unchecked))
      for (const row of await Promise.all([read(unchecked), read(unchecked)]))
        expect(row).toEqual({ server: 'replica', n: n + 1 })

      await primary.query('update shop.counter set n = -1')
      await expect.poll(() => own.replicas[0].problem).toMatch(/transactions that the primary lacks/)
      expect(await read(db)).toEqual({ server: 'replica', n: n + 1 })
    })

    it('does not use a replica with lost writes after it has followed the new primary', async () => {
      const { set, primary: former, replica: promoted } = shared
      const { port } = new URL(promoted.url)
      const from = `host = '127.0.0.1', port = ${port}, user = 'root'`
      const statements =
        engine === 'MariaDB'
          ? [
              'set global gtid_strict_mode = 0',
              `set global gtid_slave_pos = '${await promoted.value('select @@gtid_binlog_pos')}'`,
              `change master to ${from.replace(/(\w+ =)/g, 'master_$1')}, master_use_gtid = slave_pos`,
            ]
          : [
              `change replication source to ${from.replace(/(\w+ =)/g, 'source_$1')}, source_auto_position = 1, get_source_public_key = 1`,
            ]
      for (const statement of [...statements, 'start replica']) await former.query(statement)
      for (const table of ['first', 'second'])
        await promoted.query(`create table shop.${table}_new (id integer)`)
      await expect.poll(() => former.query(`show tables from shop like 'second_new'`)).toHaveLength(1)

      const { own, db } = open({ primary: set.url, replicas: [former.applicationUrl], maxLagMs: 400 })
      await read(db)
      await expect.poll(() => own.replicas[0].problem).toMatch(/transactions that the primary lacks/)
      expect((await read(db)).n).not.toBe(-1)
    })
  })
}
