// Shards whose second source has other settings than the first, against one database with the settings of the first.
import { inspect } from 'node:util'
import { sql } from 'kysely'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, vi } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { rebalance, verify } from '../../src/dal/internal.ts'
import { FirstSourceSettings } from '../../src/dal/sharding/query/first-source-settings.ts'
import { connect } from '../../src/transaction/index.ts'
import { firstSeed } from '../effort.ts'
import { databases, failure, streamed } from './databases.ts'
import { createTables, randomOf, randomRow, randomStatement, TABLES } from './random-statements.ts'
import { startRelay } from './relay.ts'

const tables = { events: { key: 'id' } }
/** The key 1 is in ds0, and 7 in ds1. */
const ROWS = [1, 7].flatMap((id) =>
  ['ä', 'z', 'B'].map((word) => ({ id, word, at: new Date('2026-03-01T20:00Z') })),
)
const events = (db) => db.selectFrom('events')
const nameOf = (url) => new URL(url).pathname.slice(1)

export async function fillEvents(db) {
  await db.schema
    .createTable('events')
    .addColumn('id', 'integer')
    .addColumn('word', 'varchar(5)')
    .addColumn('at', 'timestamptz')
    .execute()
  for (const row of ROWS) await db.insertInto('events').values(row).execute()
}

/** The number of events for each value of an expression. */
export const groupedBy = (expression) => (db) =>
  events(db)
    .select((eb) => [expression.as('x'), eb.fn.countAll().as('n')])
    .groupBy('x')

async function outcomeOf(query) {
  return query.execute().then(
    (rows) => rows.map((row) => inspect(row)).sort(),
    (error) => error.code,
  )
}

export function sourceSettings(engine) {
  const isPostgres = engine === 'postgres'

  describe(`sources with different settings on ${engine}`, () => {
    const made = databases(engine, { timeZone: 'Asia/Shanghai' })
    const other = databases(engine, { ownMySql: true, timeZone: 'America/New_York' })
    const runIn = (url, text) =>
      sql.raw(text).execute(made.plain(url, isPostgres ? {} : { utcOffset: '+00:00' }))

    async function open() {
      const [ds0, ds1] = [await made.url(), await other.url()]
      await runIn(
        ds1,
        isPostgres
          ? `alter database ${nameOf(ds1)} set datestyle = 'German'; alter database ${nameOf(ds1)} set intervalstyle = 'iso_8601';
            alter database ${nameOf(ds1)} set default_text_search_config = 'simple'`
          : `set global sql_mode = 'PIPES_AS_CONCAT', global div_precision_increment = 9, global default_week_format = 3,
            global lc_time_names = 'de_DE', global group_concat_max_len = 4, global time_zone = '+08:00'`,
      )
      const one = made.plain(await made.url())
      const options = { sources: { ds0, ds1 }, tables }
      const shards = made.sharded(options)
      await Promise.all([one, shards].map(fillEvents))
      return { one, shards, options }
    }

    const READS = [
      (db) => events(db).selectAll(),
      ...(isPostgres
        ? [sql`date_trunc('day', at)`, sql`cast(at as text)`, sql`cast(at - at + interval '1 day' as text)`]
        : [sql`week(at)`, sql`monthname(at)`, sql`id / 3`, sql`id || 0`, sql`hour(at)`]
      ).map((expression) => (db) => events(db).select(expression.as('x'))),
      (db) =>
        events(db)
          .select((isPostgres ? sql`to_tsvector('cats')` : sql`group_concat(word order by word)`).as('x'))
          .where('id', '=', 7),
      groupedBy(isPostgres ? sql`cast(at as date)` : sql`week(at)`),
    ]

    async function expectSame(db, one) {
      for (const read of READS) {
        const expected = await outcomeOf(read(one))
        expect(expected, read(one).compile().sql).toBeInstanceOf(Array)
        expect(await outcomeOf(read(db)), read(one).compile().sql).toEqual(expected)
      }
    }

    it('gives the answers of one database, also in streams and in local and distributed transactions', async () => {
      const { one, shards, options } = await open()
      await expectSame(shards, one)
      expect(await streamed(READS[1](shards))).toEqual(await streamed(READS[1](one)))
      await shards.transaction().execute((tx) => expectSame(tx, one))
      await made
        .sharded({ ...options, transactions: { log: made.file() } })
        .transaction()
        .execute((tx) => expectSame(tx, one))

      const tooLong = (db) => db.insertInto('events').values({ id: 7, word: 'too long' })
      expect((await failure(tooLong(shards))).code).toBe((await failure(tooLong(one))).code)
    })

    it("has the first source's value again after a reset, and refuses a distributed write until then", async () => {
      const { one, options } = await open()
      const [set, reset] = isPostgres
        ? [`set timezone = 'UTC'`, 'reset timezone']
        : ['set div_precision_increment = 1', 'set div_precision_increment = default']

      await made
        .sharded({ ...options, transactions: { log: made.file() } })
        .connection()
        .execute(async (db) => {
          const write = db.updateTable('events').set({ word: sql`word` })
          await sql.raw(set).execute(db)
          expect(await failure(write)).toMatchObject({ code: 'DAL_UNSUPPORTED' })

          await sql.raw(reset).execute(db)
          await write.execute()
          await expectSame(db, one)
        })
    })

    it("leaves the settings of the application's own pools as they are", async () => {
      const { one, options } = await open()
      const poolOf = (url) => {
        const pool = isPostgres ? new pg.Pool({ connectionString: url }) : createPool(url)
        if (!isPostgres) pool.on('connection', (connection) => connection.query(`set time_zone = '+00:00'`))
        made.onClose(() => pool.end())
        return pool
      }
      const pools = { ds0: poolOf(options.sources.ds0), ds1: poolOf(options.sources.ds1) }
      const transactions = await connect({ log: made.file(), databases: pools })
      made.onClose(() => transactions.close())
      const inTransaction = (work) =>
        made
          .sharded({ ...options, transactions })
          .transaction()
          .execute(work)

      if (isPostgres) {
        await inTransaction((tx) => expectSame(tx, one))
        expect((await pools.ds1.query('show timezone')).rows).toEqual([{ TimeZone: 'America/New_York' }])
        return
      }
      const read = (id) => inTransaction((tx) => events(tx).selectAll().where('id', '=', id).execute())
      expect(await read(1)).toHaveLength(3)
      expect(await failure(() => read(7))).toMatchObject({
        code: 'DAL_SETTINGS_DIFFER',
        message: expect.stringContaining('div_precision_increment = 4'),
      })
    })

    it('serves the other sources while the first is down at the start, and takes its settings when it is back', async () => {
      const { one, options } = await open()
      const relay = await startRelay(made, options.sources.ds0)
      relay.refuse()
      const sources = { ...options.sources, ds0: relay.url }
      const db = made.sharded({ sources, tables, ...(!isPostgres && { utcOffset: '+00:00' }) })
      expect(await events(db).select('word').where('id', '=', 7).execute()).toHaveLength(3)

      relay.restore()
      await events(db).select('word').where('id', '=', 1).execute()
      await expectSame(db, one)
    })

    if (!isPostgres) {
      it("gives a new table the first source's collation, and refuses raw SQL that names none", async () => {
        const sources = await made.sources()
        await runIn(sources.ds1, `alter database ${nameOf(sources.ds1)} collate utf8mb4_bin`)
        const [one, shards] = [made.plain(await made.url()), made.sharded({ sources, tables })]
        await Promise.all([one, shards].map(fillEvents))

        const read = (db) => events(db).select('id').where('word', '=', 'Z')
        expect(await outcomeOf(read(shards))).toEqual(await outcomeOf(read(one)))
        expect(await read(shards).execute()).toHaveLength(2)

        const everyShard = shards.withPlugin(route({ everyShard: true }))
        expect(await failure(() => sql`create table notes (word text)`.execute(everyShard))).toMatchObject({
          code: 'DAL_COLLATION',
        })
        await sql`create table notes (word text) collate utf8mb4_bin`.execute(everyShard)
      })

      it('refuses a foreign key to a column whose shards differ in collation, before any shard changes', async () => {
        const sources = await made.sources()
        await runIn(sources.ds1, `alter database ${nameOf(sources.ds1)} collate utf8mb4_bin`)
        const db = made.sharded({ sources, tables: { ...tables, codes: 'broadcast' } })
        await db.schema
          .createTable('codes')
          .addColumn('code', 'varchar(3)', (column) => column.primaryKey())
          .execute()
        await runIn(sources.ds1, 'alter table codes convert to character set utf8mb4 collate utf8mb4_bin')
        const create = db.schema
          .createTable('events')
          .addColumn('id', 'integer')
          .addColumn('code', 'varchar(3)')
          .addForeignKeyConstraint('events_code', ['code'], 'codes', ['code'])
        expect(await failure(create)).toMatchObject({ code: 'DAL_COLLATION' })
        expect((await runIn(sources.ds0, "show tables like 'events%'")).rows).toEqual([])

        const { rows } = await runIn(sources.ds0, 'select @@collation_database as name')
        await runIn(sources.ds1, `alter table codes convert to character set utf8mb4 collate ${rows[0].name}`)
        await create.execute()
      })

      it('refuses a collation that a source does not know, before any shard changes', async () => {
        const sources = await made.sources()
        await runIn(sources.ds1, `alter database ${nameOf(sources.ds1)} collate utf8mb4_bin`)
        const db = made.sharded({ sources, tables })
        const create = db.schema.createTable('events').addColumn('id', 'integer')

        // Both sources are on one server, which knows every collation of its databases.
        const collation = vi
          .spyOn(FirstSourceSettings.prototype, 'collation', 'get')
          .mockReturnValue('utf8mb4_other_ci')
        const error = await failure(create).finally(() => collation.mockRestore())
        expect(error).toMatchObject({
          code: 'DAL_COLLATION',
          message: expect.stringContaining('does not know'),
        })
        await create.execute()
      })
      return
    }

    it('refuses only the statements that need a value which a source does not accept, and a rebalance onto it', async () => {
      const [ds0, ds1] = [await made.url(), await made.url()]
      await runIn(
        ds0,
        `create text search configuration own (copy = german);
        alter database ${nameOf(ds0)} set default_text_search_config = 'public.own'`,
      )
      await fillEvents(made.sharded({ sources: { ds0 }, tables }))
      const options = { sources: { ds0, ds1 }, tables }
      expect((await failure(() => rebalance(options))).message).toMatch(/default_text_search_config/)

      await runIn(ds1, 'create text search configuration own (copy = german)')
      await rebalance(options)
      await runIn(ds1, 'drop text search configuration own')
      const db = made.sharded(options)
      const search = (id) => events(db).select(sql`to_tsvector(word)`.as('x')).where('id', '=', id)
      expect(await search(1).execute()).toHaveLength(3)
      expect(await failure(search(7))).toMatchObject({ code: 'DAL_SETTINGS_DIFFER' })
      expect(await events(db).selectAll().execute()).toHaveLength(6)
    })

    const inSwedish = databases(engine, { locale: 'sv-SE' })

    it('refuses what depends on the locale in a source with another one, and answers the rest', async () => {
      const one = inSwedish.plain(await inSwedish.url())
      const shards = inSwedish.sharded({
        sources: { ds0: await inSwedish.url(), ds1: await made.url() },
        tables,
      })
      await Promise.all([one, shards].map(fillEvents))
      const words = (db, id) => events(db).select('word').where('id', '=', id)

      const dependent = [
        (query) => query.orderBy('word'),
        (query) => query.orderBy(sql`1`),
        (query) => query.orderBy(sql`1 desc nulls last`),
        (query) => query.select('id').orderBy(sql`id, 1`),
        (query) => query.orderBy(sql`left(word collate "C", 0), word`),
        (query) => query.where(sql`(word collate "C", word) > ('a', 'a')`),
        (query) => query.orderBy(sql`case when id = 1 then 'B' else 'a' end`),
        (query) => query.orderBy((eb) => eb.case().when('id', '=', 1).then('B').else('a').end()),
        (query) => query.select('word as other').orderBy('other'),
        (query) => query.where('word', '<', 'c'),
        (query) => query.where(sql`word > 'c'`),
        (query) => query.where((eb) => eb.between('word', 'a', 'c')),
        (query) => query.where(sql`word <> 'z' and word > 'c'`),
        (query) =>
          query.orderBy(sql`case when word = 'z' then 'B' else 'a' end`).limit(1).clearSelect().select('id'),
        (query) => query.where(sql`(word > 'c')::int`, '=', 1),
        (query) => query.where('word', 'ilike', 'Ä'),
        (query) => query.clearSelect().select(sql`string_agg(distinct word, ',')`.as('x')),
        (query) => query.clearSelect().select((eb) => eb.fn.agg('array_agg', ['word']).distinct().as('x')),
        (query) => query.select(sql`substring(word from '\\w+')`.as('x')),
        (query) => query.orderBy(sql`jsonb_build_object('t', 'a') -> 't'`),
        (query) => query.select(sql`lower(word) collate "C"`.as('x')),
        (query) => query.where(sql`word collate "C" > 'A' and word ilike 'ä'`),
        (query) => query.where('word', '=', sql`lower(${'Ä'})`),
        (query) => query.select((eb) => eb.fn('upper', ['word']).as('x')),
        (query) => query.clearSelect().select((eb) => eb.fn.max('word').as('x')),
      ]
      for (const change of dependent) {
        const expected = await change(words(one, 1)).execute()
        expect(await change(words(shards, 1)).execute()).toEqual(expected)
        expect(await outcomeOf(change(words(shards, 7))), change(words(one, 7)).compile().sql).toBe(
          'DAL_COLLATION',
        )
      }

      for (const change of [
        (query) => query.where('word', '=', 'ä').where('word', '<>', 'b'),
        (query) => query.where('word', 'like', 'B%').where('at', '<', new Date('2030-01-01')).orderBy('at'),
        (query) => query.where(sql`('{"qty": 4}'::jsonb->>'qty')::int`, '>', 3),
        (query) => query.where(sql`word = 'z' and id > 0`),
        (query) => query.where(sql`word = ${'z'} and id > ${0}`),
        (query) => query.orderBy(sql`case when word = 'z' then 0 else 1 end`).limit(1),
        (query) => query.where('word', '=', 'z').orderBy(sql`coalesce(id, 0)`),
        (query) => query.orderBy(sql`(${sql.ref('word')} || 'a') collate "C"`),
        (query) => query.orderBy('word', (order) => order.collate('C')),
        (query) => query.select(sql`substring(word from 1 for 2)`.as('x')),
        (query) => query.clearSelect().select((eb) => eb.fn.count('word').distinct().as('x')),
        (query) =>
          query.where(sql`lower(word collate "C") > 'a' and coalesce(word collate "C", '') < 'z' and id > 0`),
        (query) => query.where(sql`word collate "C" > 'c'`).orderBy(sql`word collate "C"`),
      ])
        expect(
          await change(words(shards, 7))
            .execute()
            .catch(({ code }) => code),
          change(words(one, 7)).compile().sql,
        ).toEqual(await change(words(one, 7)).execute())
    })

    it('reports another locale as a difference in verify, and a setting that sessions align as a warning', async () => {
      const options = { sources: { ds0: await inSwedish.url(), ds1: await other.url() }, tables }
      await fillEvents(inSwedish.sharded(options))
      const found = { differences: [], warnings: [] }
      await verify(
        options,
        undefined,
        (each) => found.differences.push(each),
        (each) => found.warnings.push(each),
      )
      expect(found).toEqual({
        differences: [expect.stringContaining('the setting locale')],
        warnings: [expect.stringContaining('the setting TimeZone')],
      })
    })

    it('sorts a broadcast table in the first source, also in a transaction on a source with another locale', async () => {
      const db = inSwedish.sharded({
        sources: { ds0: await inSwedish.url(), ds1: await made.url() },
        tables: { ...tables, words: 'broadcast' },
        crossSourceWrites: 'best-effort',
      })
      await fillEvents(db)
      await db.schema.createTable('words').addColumn('word', 'text').execute()
      await db
        .insertInto('words')
        .values([{ word: 'B' }, { word: 'a' }])
        .execute()

      await db.transaction().execute(async (tx) => {
        await events(tx).selectAll().where('id', '=', 7).execute()
        expect(await tx.selectFrom('words').selectAll().orderBy('word').execute()).toEqual([
          { word: 'a' },
          { word: 'B' },
        ])
      })
    })

    it('gives equal results or a typed refusal for random reads of sources with different locales', async () => {
      const one = inSwedish.plain(await inSwedish.url())
      const sources = { ds0: await inSwedish.url(), ds1: await other.url() }
      const shards = inSwedish.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort' })
      for (const db of [one, shards]) {
        await createTables(db, engine)
        const random = randomOf(firstSeed)
        for (const table of Object.keys(TABLES)) {
          const length = table === 'regions' ? 5 : 30
          const rows = Array.from({ length }, (_, at) => randomRow(random, table, at * 7))
          await db.insertInto(table).values(rows).execute()
        }
      }

      const tally = { answered: 0, refused: 0 }
      for (let seed = firstSeed * 1_000; seed < firstSeed * 1_000 + 400; seed++) {
        const { query, written } = randomStatement(seed, shards, engine)
        if (written) continue
        const actual = await outcomeOf(query)
        if (actual === 'DAL_COLLATION') tally.refused++
        if (/^DAL_(?:COLLATION|MERGE_UNSUPPORTED|CROSS_SHARD_QUERY)$/.test(actual)) continue
        expect(actual, query.compile().sql).toEqual(await outcomeOf(randomStatement(seed, one, engine).query))
        tally.answered++
      }
      expect(tally.refused).toBeGreaterThan(0)
      expect(tally.answered).toBeGreaterThan(tally.refused)
    })
  })
}
