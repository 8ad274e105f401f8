import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { databases, failure } from './databases.ts'

export function ordinarySql(engine) {
  describe(`ordinary SQL across shards on ${engine}`, () => {
    const made = databases(engine)
    let db: ReturnType<typeof made.plain>
    let one: typeof db
    beforeAll(async () => {
      const options = {
        sources: await made.sources(),
        tables: { orders: { key: 'id' }, rates: 'broadcast' },
        crossSourceWrites: 'best-effort',
      }
      db = made.sharded(options)
      one = made.plain(await made.url())
      for (const each of [db, one]) {
        await each.schema
          .createTable('orders')
          .addColumn('id', 'integer', (column) => column.primaryKey())
          .addColumn('cents', 'integer')
          .addColumn('at', 'timestamptz')
          .execute()
        await each
          .insertInto('orders')
          .values([1, 2, 7].map((id) => ({ id, cents: id, at: new Date(`2026-0${id}-15Z`) })))
          .execute()
      }
      for (const table of ['rates', 'Settings'])
        await db.schema.createTable(table).addColumn('n', 'integer').execute()
    })

    it('lets a statement set the shard key to itself, and to no other column', async () => {
      const update = (id) => db.updateTable('orders as o').set({ id })
      for (const id of [sql.ref('id'), sql.ref('o.id'), sql`id`]) await update(id).execute()
      expect(await update(sql.ref('id')).returning('id').execute()).toHaveLength(3)
      for (const id of [sql.ref('cents'), sql.ref('other.id'), sql`id + 1`, sql`'id'`, sql`values(id)`, 'id'])
        expect(await failure(update(id))).toMatchObject({ code: 'DAL_KEY_UPDATE' })

      const insert = db.insertInto('orders').values([{ id: 1 }, { id: 7 }])
      await insert
        .onConflict((conflict) => conflict.column('id').doUpdateSet({ id: sql.ref('orders.id') }))
        .execute()
      for (const id of engine === 'postgres' ? [] : [sql`id`, sql`VALUES(${sql.ref('id')})`])
        await insert.onDuplicateKeyUpdate({ id }).execute()
      expect(await db.selectFrom('orders').select('id').orderBy('id').execute()).toEqual([
        { id: 1 },
        { id: 2 },
        { id: 7 },
      ])
    })

    it('refuses raw DDL beforehand if a source lacks its table', async () => {
      const everyShard = db.withPlugin(route({ everyShard: true }))
      const name = sql.id('Settings')
      for (const change of [
        sql`/* a note */ ALTER TABLE ${name} add note text`,
        sql`create unique index by_n on ${name}(n)`,
        sql`drop table ${name}`,
      ])
        await expect(change.execute(everyShard)).rejects.toMatchObject({
          code: 'DAL_TABLE_MISSING',
          message: expect.stringContaining('ds1'),
        })

      await sql`alter table ${sql.table('Settings')} add note text`.execute(everyShard)
      await sql`alter table rates add note text`.execute(everyShard)
      await sql`drop table if exists ${name}`.execute(everyShard)
    })

    if (engine === 'postgres') return

    it("accepts MySQL's functions in reads, but not in writes to a broadcast table", async () => {
      const calls = [
        "convert_tz(at, '+00:00', '+08:00')",
        'from_unixtime(id)',
        'unix_timestamp(at)',
        'yearweek(at)',
        'last_day(at)',
        'field(id, 7, 1)',
        "substring_index(at, '-', 2)",
        'truncate(cents / 3, 1)',
        'json_length(json_array(id))',
        'at + interval (id) day',
      ]
      const rows = (each) =>
        each.selectFrom('orders').select(['id', ...calls.map((call, at) => sql.raw(call).as(`v${at}`))])
      const queries = [
        (each) => rows(each).orderBy('id'),
        (each) => each.with('report', rows).selectFrom('report').selectAll().orderBy('id'),
        (each) =>
          each
            .selectFrom('orders')
            .select([
              sql`quarter(at)`.as('q'),
              sql`timestampdiff(day, min(at), max(at))`.as('days'),
              sql`adddate(max(at), interval 1 day)`.as('next'),
            ])
            .groupBy('q')
            .orderBy('q'),
      ]
      for (const query of queries) expect(await query(db).execute()).toEqual(await query(one).execute())

      expect(await failure(db.insertInto('rates').values({ n: sql`unix_timestamp()` }))).toMatchObject({
        code: 'DAL_BROADCAST_WRITE',
      })
      expect(await failure(db.selectFrom('orders').select(sql`bit_or(id)`.as('v')))).toMatchObject({
        code: 'DAL_MERGE_UNSUPPORTED',
      })
    })
  })
}
