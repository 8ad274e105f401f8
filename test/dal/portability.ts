// One repository, run unchanged on every engine.
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { databases, failure } from './databases.ts'

export function portability(engine, givenUrl?) {
  describe(`dialect(url) on ${engine}`, () => {
    const made = databases(engine)
    // SQL Server's driver returns JSON as text and does not report the scale of a decimal.
    const declared = engine === 'mssql' ? { profile: 'json', balance: 'decimal(12,2)' } : {}
    let url = givenUrl
    let db: Kysely<unknown>
    const add = (email, more = {}) =>
      db
        .insertInto('account')
        .values({ email, ...more })
        .returningAll()
        .executeTakeFirstOrThrow()
    const find = (email) => db.selectFrom('account').selectAll().where('email', '=', email).executeTakeFirst()

    beforeAll(async () => {
      url ??= await made.url()
      db = made.plain(url, { columns: { total: 'number', ...declared } })
      for (const table of ['post', 'account']) await db.schema.dropTable(table).ifExists().execute()
      await db.schema
        .createTable('account')
        .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
        .addColumn('email', 'varchar(100)', (column) => column.notNull().unique())
        .addColumn('visits', 'integer', (column) => column.notNull().defaultTo(0))
        .addColumn('previous', 'integer')
        .addColumn('active', 'boolean')
        .addColumn('born', 'date')
        .addColumn('seen', 'timestamptz')
        .addColumn('balance', 'decimal(12, 2)')
        .addColumn('big', 'bigint')
        .addColumn('profile', 'jsonb')
        .addColumn('photo', 'bytea')
        .execute()
      await db.schema
        .createTable('post')
        .addColumn('id', 'integer', (column) => column.primaryKey())
        .addColumn('slug', 'varchar(20)', (column) => column.notNull().unique())
        .addColumn('account_id', 'integer')
        .addForeignKeyConstraint('post_account', ['account_id'], 'account', ['id'])
        .execute()
    })

    it('returns the same JavaScript values from insert, select and stream', async () => {
      const values = {
        active: true,
        born: new Date('1999-12-31T00:00:00Z'),
        seen: new Date('2026-03-29T01:30:00.123Z'),
        balance: '-1234.50',
        big: '9223372036854775807',
        profile: { name: "张'三 😀", tags: [1, null] },
        photo: Buffer.from([0, 255, 39]),
      }
      const expected = { id: expect.any(Number), email: 'values', visits: 0, previous: null, ...values }
      expect(await add('values', { ...values, big: 2n ** 63n - 1n })).toEqual(expected)
      expect(await find('values')).toEqual(expected)
      const streamed = []
      for await (const row of db.selectFrom('account').selectAll().where('email', '=', 'values').stream())
        streamed.push(row)
      expect(streamed).toEqual([expected])
      expect(await add('small', { active: false, big: 1, balance: 3 })).toMatchObject({
        active: false,
        big: '1',
        balance: '3.00',
        seen: null,
      })
      const matching = db.selectFrom('account').where('seen', '=', values.seen).where('active', '=', true)
      expect(await matching.select((eb) => eb.fn.countAll().as('total')).execute()).toEqual([{ total: 1 }])
    })

    it('returns generated keys of a batch, and the rows that an update or delete changed', async () => {
      const emails = ['batch-1', 'batch-2', 'batch-3']
      const rows = await db
        .insertInto('account')
        .values(emails.map((email) => ({ email })))
        .returning(['id', 'email'])
        .execute()
      expect(rows.map(({ email }) => email)).toEqual(emails)
      for (const { id, email } of rows) expect((await find(email)).id).toBe(id)
      const update = db
        .updateTable('account')
        .set({ email: 'batch-9', visits: 9 })
        .where('email', '=', 'batch-2')
      expect(await update.returning(['id', 'visits as count']).execute()).toEqual([
        { id: rows[1].id, count: 9 },
      ])
      expect(await update.returning('id').execute()).toEqual([])
      expect(await db.deleteFrom('account').where('visits', '=', 9).returning('email').execute()).toEqual([
        { email: 'batch-9' },
      ])
      expect(await find('batch-9')).toBeUndefined()
    })

    it('upserts, and counts each inserted or updated row once', async () => {
      const upsert = (visits) =>
        db
          .insertInto('account')
          .values({ email: 'upsert', visits })
          .onConflict((conflict) =>
            conflict
              .column('email')
              .doUpdateSet((eb) => ({
                visits: eb.ref('excluded.visits'),
                previous: eb.ref('account.visits'),
              }))
              .whereRef('account.visits', '<', 'excluded.visits'),
          )
      const count = async (query) => (await query.executeTakeFirst()).numInsertedOrUpdatedRows
      expect([await count(upsert(1)), await count(upsert(5)), await count(upsert(2))]).toEqual([1n, 1n, 0n])
      expect(await find('upsert')).toMatchObject({ visits: 5, previous: 1 })
      expect(await upsert(7).returning(['visits', 'previous']).execute()).toEqual([
        { visits: 7, previous: 5 },
      ])
      expect(await upsert(3).returning('visits').execute()).toEqual([])
      const ignoring = (...emails) =>
        db
          .insertInto('account')
          .values(emails.map((email) => ({ email })))
          .onConflict((conflict) => conflict.column('email').doNothing())
      expect(await count(ignoring('upsert', 'upsert-2'))).toBe(1n)
      expect(await ignoring('upsert', 'upsert-3').returning('email').execute()).toEqual([
        { email: 'upsert-3' },
      ])
    })

    it('gives each assignment of an update the old row, or refuses it', async () => {
      await add('assigned', { visits: 5 })
      const update = (values) =>
        db.updateTable('account').set(values).where('email', '=', 'assigned').execute()
      await update((eb) => ({ visits: eb('visits', '+', 1), previous: eb.ref('visits') }))
      expect(await find('assigned')).toMatchObject({ visits: 6, previous: 5 })
      const swapped = await update((eb) => ({ visits: eb.ref('previous'), previous: eb.ref('visits') })).then(
        () => find('assigned'),
        (error) => error,
      )
      const isMysql = engine === 'mariadb' || engine === 'mysql'
      expect(swapped).toMatchObject(isMysql ? { code: 'DAL_UNSUPPORTED' } : { visits: 5, previous: 6 })
    })

    it('compares a time from current_timestamp with a Date', async () => {
      const { seen } = await add('stamped', { seen: sql`CURRENT_TIMESTAMP` })
      const later = db
        .selectFrom('account')
        .select('email')
        .where('seen', '>', new Date(seen.getTime() - 1))
      expect(await later.execute()).toContainEqual({ email: 'stamped' })
    })

    it('pages with limit, offset and an explicit sort position for NULL', async () => {
      await db
        .insertInto('account')
        .values([3, null, 1, 2].map((previous, n) => ({ email: `page-${n}`, previous })))
        .execute()
      const page = db.selectFrom('account').select('previous as rank').where('email', 'like', 'page-%')
      const ranks = async (query) => (await query.execute()).map(({ rank }) => rank)
      const ascending = page.orderBy('rank', (order) => order.asc().nullsLast())
      expect(await ranks(ascending.limit(2))).toEqual([1, 2])
      expect(await ranks(ascending.limit(2).offset(2))).toEqual([3, null])
      expect(await ranks(ascending.offset(1))).toEqual([2, 3, null])
      expect(await ranks(ascending.limit(0))).toEqual([])
      expect(await ranks(page.orderBy('previous', (order) => order.desc().nullsFirst()))).toEqual([
        null,
        3,
        2,
        1,
      ])
    })

    it('loses no update under forUpdate', async () => {
      const { id } = await add('lock')
      const increment = () =>
        db.transaction().execute(async (trx) => {
          const { visits } = await trx
            .selectFrom('account')
            .select('visits')
            .where('id', '=', id)
            .forUpdate()
            .executeTakeFirst()
          await trx
            .updateTable('account')
            .set({ visits: visits + 1 })
            .where('id', '=', id)
            .execute()
        })
      await Promise.all(Array.from({ length: 12 }, increment))
      expect(
        await db.selectFrom('account').select('visits').where('id', '=', id).forShare().execute(),
      ).toEqual([{ visits: 12 }])
    })

    it('rolls back to a savepoint, and stops reading a stream early without losing the connection', async () => {
      const trx = await db.startTransaction().execute()
      await trx.insertInto('account').values({ email: 'kept' }).execute()
      const inner = await trx.savepoint('point').execute()
      await inner.insertInto('account').values({ email: 'undone' }).execute()
      await inner.rollbackToSavepoint('point').execute()
      for await (const _ of trx.selectFrom('account').selectAll().stream(1)) break
      await trx.commit().execute()
      for (let n = 0; n < 12; n++) for await (const _ of db.selectFrom('account').selectAll().stream(1)) break
      expect([(await find('kept'))?.email, await find('undone')]).toEqual(['kept', undefined])
    })

    if (engine !== 'mssql')
      it('can still write after an EXPLAIN of a write', async () => {
        expect(await db.insertInto('account').values({ email: 'explained' }).explain()).not.toEqual([])
        expect((await add('explained')).email).toBe('explained')
      })

    it('gives unique and foreign key violations one code each', async () => {
      const { id } = await add('taken')
      const post = (values) => db.insertInto('post').values(values)
      await post({ id: 1, slug: 'a', account_id: id }).execute()
      const unique = { code: 'DAL_UNIQUE_VIOLATION', outcome: 'not-executed', cause: expect.anything() }
      expect(await failure(() => add('taken'))).toMatchObject(unique)
      expect(await failure(post({ id: 1, slug: 'b' }))).toMatchObject(unique)
      expect(
        await failure(post({ id: 2, slug: 'a' }).onConflict((conflict) => conflict.column('id').doNothing())),
      ).toMatchObject(unique)
      const foreign = { code: 'DAL_FOREIGN_KEY_VIOLATION', outcome: 'not-executed' }
      expect(await failure(post({ id: 3, slug: 'c', account_id: -1 }))).toMatchObject(foreign)
      expect(await failure(db.deleteFrom('account').where('id', '=', id))).toMatchObject(foreign)
      expect(String((await failure(db.selectFrom('missing').selectAll())).code)).not.toMatch(/^DAL_/)
    })

    it('reports a lock timeout', async () => {
      const { id } = await add('timeout')
      const touch = (on) => on.updateTable('account').set({ visits: 1 }).where('id', '=', id)
      await db.transaction().execute(async (trx) => {
        await touch(trx).execute()
        expect(await failure(touch(made.plain(url, { lockTimeoutMs: 50 })))).toMatchObject({
          code: 'DAL_TIMEOUT',
          outcome: 'not-executed',
        })
      })
    })

    it('reports an exhausted pool', async () => {
      const small = made.plain(url, { poolSize: 1, connectTimeoutMs: 1_500 })
      await expect
        .poll(() =>
          sql`select 1 as one`.execute(small).then(
            () => true,
            () => false,
          ),
        )
        .toBe(true)
      await small.transaction().execute(async () => {
        expect(await failure(small.selectFrom('account').selectAll())).toMatchObject({
          code: 'DAL_UNAVAILABLE',
          outcome: 'not-executed',
        })
      })
    })

    // An SQLite file has one writer and no connection to lose.
    if (engine === 'sqlite') return

    it('reports a deadlock', async () => {
      const ids = [(await add('deadlock-1')).id, (await add('deadlock-2')).id]
      const touch = (trx, id) => trx.updateTable('account').set({ visits: 1 }).where('id', '=', id).execute()
      const both = [await db.startTransaction().execute(), await db.startTransaction().execute()]
      for (const n of [0, 1]) await touch(both[n], ids[n])
      const results = await Promise.allSettled(
        both.map((trx, n) => touch(trx, ids[1 - n]).finally(() => trx.rollback().execute())),
      )
      expect(results.flatMap(({ reason }) => reason ?? [])).toMatchObject([
        { code: 'DAL_DEADLOCK', outcome: 'not-executed' },
      ])
    })

    it('reports a lost connection with an unknown outcome, and connects again', async () => {
      const lost = await failure(() =>
        db.transaction().execute(async (trx) => {
          const own = { postgres: sql`pg_backend_pid()`, mssql: sql`@@spid` }[engine] ?? sql`connection_id()`
          const { id } = await trx.selectNoFrom(own.as('id')).executeTakeFirst()
          await sql
            .raw(engine === 'postgres' ? `select pg_terminate_backend(${id}, 60000)` : `kill ${id}`)
            .execute(db)
          await trx.selectFrom('account').selectAll().execute()
        }),
      )
      expect(lost).toMatchObject({ code: 'DAL_CONNECTION_LOST', outcome: 'unknown' })
      expect((await add('after')).email).toBe('after')
    })
  })
}
