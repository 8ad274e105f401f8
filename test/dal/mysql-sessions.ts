// Streams and session state on MySQL and MariaDB.
import { sql } from 'kysely'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { rebalance, verify } from '../../src/dal/internal.ts'
import { databases, failure, streamed } from './databases.ts'
import { startRelay } from './relay.ts'

/** Rows of 4 KB in each source, which are more than the buffers of a socket hold. */
const ROWS = 4_096

export function mysqlSessions(engine) {
  describe(`sessions on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const tables = { orders: { key: 'user_id' }, tickets: { source: 'ds1' } }

    describe('on a server with autocommit = 0', () => {
      const add = (db, user_id) => db.insertInto('orders').values({ user_id }).execute()
      const create = (db) => db.schema.createTable('orders').addColumn('user_id', 'integer').execute()
      const stored = async (db) =>
        (await db.selectFrom('orders').selectAll().execute()).map((row) => row.user_id)

      beforeAll(async () => {
        const admin = made.plain(await made.url())
        await sql`set global autocommit = 0`.execute(admin)
        return () => sql`set global autocommit = 1`.execute(admin)
      })

      it('dialect() commits a write outside of a transaction, also after raw SQL has turned autocommit off', async () => {
        const url = await made.url()
        const db = made.plain(url, { poolSize: 1 })
        await create(db)
        await add(db, 1)

        const withoutAutocommit = (work) =>
          db.connection().execute((own) => sql`set autocommit = 0`.execute(own).then(() => work(own)))
        const lost = (own) => own.insertInto('orders').values({ user_id: 2 }).execute()
        expect(await failure(() => withoutAutocommit(lost))).toMatchObject({ code: 'DAL_UNCOMMITTED' })
        await withoutAutocommit((own) => add(own, 3).then(() => sql`commit`.execute(own)))
        await add(db, 4)
        expect(
          await failure(() => db.transaction().execute((tx) => sql`set autocommit = 0`.execute(tx))),
        ).toMatchObject({ code: 'DAL_UNSUPPORTED' })
        expect(await stored(made.plain(url))).toEqual([1, 3, 4])
      })

      it('commits the write after a transaction under completion_type = CHAIN', async () => {
        const url = await made.url()
        const db = made.plain(url, { poolSize: 1 })
        await create(db)
        await sql`set completion_type = 'CHAIN'`.execute(db)
        await db.transaction().execute((tx) => add(tx, 1))
        await add(db, 2)
        await failure(() => db.transaction().execute(() => Promise.reject(new Error('rolled back'))))
        await add(db, 3)
        expect(await stored(made.plain(url))).toEqual([1, 2, 3])
      })

      it('sharded() commits a write outside of a transaction', async () => {
        const options = { sources: await made.sources(), tables: { orders: tables.orders } }
        const db = made.sharded(options)
        await create(db)
        await add(db, 1)
        expect(await stored(made.sharded(options))).toEqual([1])
      })
    })

    describe('streams', () => {
      const shared = {}
      const open = (options = {}) => made.sharded({ sources: shared.sources, tables, ...options })
      const orders = (db) => db.selectFrom('orders').selectAll()
      const readers = async () => {
        const list = sql`select id, time from information_schema.processlist where info like '%orders_0%' and id <> connection_id()`
        return (await list.execute(shared.admin)).rows
      }

      beforeAll(async () => {
        shared.sources = await made.sources()
        shared.admin = made.plain(shared.sources.ds0)
        const db = open()
        await db.schema
          .createTable('orders')
          .addColumn('user_id', 'integer')
          .addColumn('body', 'text')
          .execute()
        for (const user_id of [1, 7]) {
          await db
            .insertInto('orders')
            .values({ user_id, body: 'x'.repeat(4_000) })
            .execute()
          const double = sql`insert into ${sql.table('orders')} select * from ${sql.table('orders')}`
          for (let rows = 1; rows < ROWS; rows *= 2)
            await double.execute(db.withPlugin(route({ key: user_id })))
        }
      })

      it.each([
        ['of one shard', (read) => read(orders(open()).where('user_id', '=', 1))],
        ['of two sources', (read) => read(orders(open()))],
        [
          'in a transaction',
          (read) =>
            open()
              .transaction()
              .execute((tx) => read(orders(tx))),
        ],
        [
          'in a distributed transaction',
          (read) =>
            open({ transactions: { log: made.file() } })
              .transaction()
              .execute((tx) => read(orders(tx))),
        ],
      ])('a stream %s fails when its connection is killed', async (_, run) => {
        const read = async (query) => {
          const stream = query.stream()
          await stream.next()
          for (const { id } of await readers()) await sql.raw(`kill ${id}`).execute(shared.admin)
          while (!(await stream.next()).done);
        }
        expect(await failure(() => run(read))).toMatchObject({ code: 'DAL_CONNECTION_LOST' })
      })

      it('exports the source that waits for longer than net_write_timeout, and restores that setting', async () => {
        await sql`set global net_write_timeout = 1`.execute(shared.admin)
        onTestFinished(() => sql`set global net_write_timeout = default`.execute(shared.admin))
        const db = open({ poolSize: 1 })

        let count = 0
        for await (const _ of orders(db).stream())
          if (count++ === 0)
            await expect
              .poll(async () => (await readers()).every(({ time }) => time > 3), { interval: 200 })
              .toBe(true)
        expect(count).toBe(2 * ROWS)

        const { rows } = await sql`select @@net_write_timeout = 1 and @@wait_timeout = 28800 as same`.execute(
          db,
        )
        expect(rows).toEqual([{ same: 1 }])
      })

      it('ends the statements of a stream that its consumer leaves', async () => {
        const db = open()
        for await (const _ of orders(db).stream()) break
        await expect.poll(readers).toEqual([])
        expect(await streamed(orders(db).limit(6))).toHaveLength(6)
      })

      it('runs further statements on a connection whose stream was left', () =>
        shared.admin.connection().execute(async (db) => {
          for await (const _ of db.selectFrom('orders_0').selectAll().stream()) break
          expect((await sql`select 1 as one`.execute(db)).rows).toEqual([{ one: 1 }])
        }))

      it.each([
        ['verify', /as fenbu_key from/, (options) => verify(options)],
        [
          'rebalance',
          /count\(\*\) from .* group by/,
          async ({ sources }) => rebalance({ tables, sources: { ...sources, ds2: await made.url() } }),
        ],
      ])('%s fails when it loses the connection of its stream', async (_, statement, run) => {
        const relay = await startRelay(made, shared.sources.ds1)
        relay.before(statement, relay.refuse)
        const error = await failure(() => run({ tables, sources: { ...shared.sources, ds1: relay.url } }))
        expect(error).toMatchObject({ code: 'DAL_CONNECTION_LOST' })
      })
    })

    describe('state', () => {
      const shared = {}
      const lastId = sql`last_insert_id()`
      const selectId = async (db) => BigInt((await sql`select ${lastId} as id`.execute(db)).rows[0].id)
      const add = (db, table) => db.insertInto(table).values({ title: 'a' })
      const REFUSED = { code: 'DAL_UNSUPPORTED', message: expect.stringContaining('pass the insertId') }

      beforeAll(async () => {
        shared.db = made.sharded({ sources: await made.sources(), tables, crossSourceWrites: 'best-effort' })
        const create = (table) => shared.db.schema.createTable(table).addColumn('title', 'text')
        for (const table of ['invoices', 'tickets'])
          await create(table)
            .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
            .execute()
        await create('orders').addColumn('user_id', 'integer').addColumn('ref', 'integer').execute()
      })

      it.each(['transaction', 'connection'])(
        'a %s reads last_insert_id() only in the source of that id',
        (kind) =>
          shared.db[kind]().execute(async (db) => {
            const order = (user_id, ref) => db.insertInto('orders').values({ user_id, ref })
            const referring = db.selectFrom('orders').select('ref').where('ref', '=', lastId)
            const lookup = referring.where('user_id', '=', 7)
            await lookup.execute()

            const { insertId } = await add(db, 'invoices').executeTakeFirst()
            await order(1, lastId).execute()
            expect(await referring.where('user_id', '=', 1).execute()).toEqual([{ ref: Number(insertId) }])

            // An insert into a sharded table generates no id, and a string is no call.
            await order(7, sql`length('last_insert_id()')`).execute()
            expect(await selectId(db)).toBe(insertId)
            for (const query of [
              order(7, lastId),
              order(7, sql`@@identity`),
              lookup,
              referring,
              () => streamed(lookup),
            ])
              expect(await failure(query)).toMatchObject(REFUSED)

            const ticket = await add(db, 'tickets').returning('id').executeTakeFirst()
            expect(await failure(() => selectId(db))).toMatchObject(REFUSED)
            expect(await selectId(db.withPlugin(route({ source: 'ds1' })))).toBe(BigInt(ticket.id))
          }),
      )

      it('refuses last_insert_id() if an insert of another source may have generated the id', () =>
        shared.db.transaction().execute(async (tx) => {
          const { insertId } = await add(tx, 'invoices').executeTakeFirst()
          await tx.insertInto('tickets').values({ id: sql`nullif(1, 1)` }).execute()
          expect(await failure(() => selectId(tx))).toMatchObject(REFUSED)
          await add(tx, 'invoices').returning('title').execute()
          expect(await selectId(tx)).toBe(insertId + 1n)
          await add(tx, 'tickets').returning('title').execute()
          expect(await failure(() => selectId(tx))).toMatchObject(REFUSED)
        }))
    })
  })
}
