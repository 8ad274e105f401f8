// The edges of merges that ask a source, and of derived tables and writes that stay within their shards.
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { preview, route } from '../../src/dal/index.ts'
import { databases, failure, streamed } from './databases.ts'

const TABLES = {
  notes: { key: 'owner', tablesPerSource: 2 },
  copies: { key: 'owner', boundTo: 'notes' },
  narrow: { key: 'owner', boundTo: 'notes' },
  kinds: 'broadcast',
}
const ROWS = 2_400
const LETTERS = ['a', 'B', 'é', 'Z', '_', '张', '"', '\\', '{,}', 'NULL']
const LEVELS = ['low', 'high', 'critical']

export function merges(engine) {
  describe(`merges on ${engine}`, () => {
    const made = databases(engine, { locale: 'en-US' })
    const isMysql = engine === 'mariadb' || engine === 'mysql'
    let sources: Record<string, string>
    let one: Kysely<unknown>
    let shards: Kysely<unknown>
    const open = (options = {}) =>
      made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort', ...options })
    const notes = (db) => db.selectFrom('notes')
    const expectSame = async (query, db = shards) => {
      const expected = await query(one).execute()
      expect(await query(db).execute()).toEqual(expected)
      return expected
    }
    const expectRefused = async (code, queries) => {
      for (const query of queries) expect(await failure(query), query.compile().sql).toMatchObject({ code })
    }
    const enumOf = (levels) => sql`enum(${sql.join(levels.map(sql.lit))})`

    beforeAll(async () => {
      sources = await made.sources()
      one = made.plain(await made.url())
      shards = open()
      const rows = Array.from({ length: ROWS }, (_, id) => ({
        id,
        owner: id % 37,
        bucket: id % 1_200,
        // The rows of each bucket add up to its number modulo 3.
        amount: id < 1_200 ? (id % 3) - 5 : 5,
        word: id % 50 === 0 ? null : `${LETTERS[id % LETTERS.length]}${(id * 7) % 911}`,
        level: LEVELS[id % 4] ?? null,
      }))
      for (const db of [one, shards]) {
        if (engine === 'postgres') await db.schema.createType('level').asEnum(LEVELS).execute()
        await db.schema.createTable('kinds').addColumn('id', 'integer').execute()
        for (const table of ['notes', 'copies', 'narrow'])
          await db.schema
            .createTable(table)
            .addColumn('id', 'integer')
            .addColumn('owner', table === 'narrow' ? 'smallint' : 'integer')
            .addColumn('bucket', 'integer')
            .addColumn('amount', 'integer')
            .addColumn('word', 'varchar(20)')
            .addColumn('level', isMysql ? enumOf(LEVELS) : engine === 'postgres' ? sql`level` : 'text')
            .addPrimaryKeyConstraint(`${table}_key`, ['owner', 'id'])
            .execute()
        await db.insertInto('notes').values(rows).execute()
      }
    })

    it('streams texts in the order of the database over many fetches, with one connection for each source', async () => {
      const sorted = (db) =>
        notes(db).select('id').orderBy('word', 'desc').orderBy('level').orderBy('id').offset(7)
      const expected = await expectSame(sorted)
      expect(await streamed(sorted(open({ poolSize: 1, maxMergeRows: 10 })))).toEqual(expected)
      expect(await shards.transaction().execute((trx) => streamed(sorted(trx)))).toEqual(expected)
    })

    it('streams in the order of a window function', async () => {
      const sorted = (db) =>
        notes(db)
          .select([
            'id',
            (eb) =>
              eb.fn
                .countAll()
                .over((window) => window.partitionBy('owner'))
                .as('peers'),
          ])
          .orderBy('peers', (order) => order.asc().nullsLast())
          .orderBy('id')
      expect(await streamed(sorted(shards))).toEqual(await expectSame(sorted))
    })

    it('evaluates expressions for more groups than one statement takes, also in a read-only transaction', async () => {
      const query = (db) =>
        notes(db)
          .select(['bucket', sql`sum(amount) * 1000 + max(id)`.as('score')])
          .groupBy('bucket')
          .having(sql`sum(amount) + count(*)`, '>', sql.lit(2))
          .orderBy('score', 'desc')
          .orderBy('bucket')
      const expected = await expectSame(query, open({ poolSize: 1 }))
      expect(expected).toHaveLength(800)
      const transaction = shards.transaction().setAccessMode('read only')
      expect(await transaction.execute((trx) => query(trx).execute())).toEqual(expected)
      expect((await preview(query(shards))).merge).toContain(
        'evaluate the expressions around aggregates in one source',
      )
      await expectRefused('DAL_ROW_BUDGET', [query(open({ maxMergeRows: 1_000 }))])
    })

    it('divides only by whole sums of the groups that HAVING keeps', async () => {
      const share = sql`60 / sum(amount)`.as('share')
      const kept = (db) =>
        notes(db).select(share).groupBy('bucket').having(sql`sum(amount) <> 0`).orderBy('bucket')
      expect(await expectSame((db) => kept(db).where('bucket', '<', 6))).toHaveLength(4)
      expect(await expectSame((db) => kept(db).where('bucket', '=', 0))).toEqual([])
      await expectSame((db) => notes(db).select(sql`10 / count(*)`.as('n')).where('id', '=', 5))
      await expectSame((db) => notes(db).select(share).where('bucket', '=', 0).limit(0))
    })

    it('evaluates over no rows, and fails as one database does', async () => {
      const none = (db) => notes(db).where('id', '<', 0)
      await expectSame((db) =>
        none(db).select([
          sql`coalesce(round(avg(amount), 1), 0.5)`.as('a'),
          sql`count(distinct word) + 1`.as('b'),
        ]),
      )
      const invalid = [(db) => none(db).select(sql`abs(count(*), 1, 2)`.as('n')).groupBy('bucket')]
      if (engine === 'postgres') invalid.push((db) => none(db).select(sql`1 / count(*)`.as('n')))
      for (const query of invalid) {
        const { code, message } = await failure(query(one))
        expect(await failure(query(shards))).toMatchObject({ code, message })
      }
    })

    it('keeps integers, reals and the digits of an average apart', async () => {
      await expectSame((db) =>
        notes(db)
          .select(
            [
              'sum(amount) / 7',
              'sum(amount * 1.0) / 7',
              'max(id * 1.0) / 7',
              'round(avg(id % 7), 4) * 10',
            ].map((text, at) => sql.raw(text).as(`c${at}`)),
          )
          .where('id', '<', 1_999),
      )
      // 6 / 11 is 0.545, but 0.546 if it is rounded twice.
      const share = sql`round(avg(case when id < 6 then 1 else 0 end), 3)`.as('n')
      await expectSame((db) => notes(db).select(share).where('id', '<', 11))
      const scaled = (db) => notes(db).select(sql`avg(id % 7) * 1000000`.as('n'))
      if (isMysql) await expectRefused('DAL_MERGE_UNSUPPORTED', [scaled(shards)])
      else await expectSame(scaled)
      await expectSame((db) =>
        notes(db)
          .select((eb) => eb.case('bucket').when(sql.lit('1')).then(eb.fn.countAll()).end().as('n'))
          .where('bucket', '<', 3)
          .groupBy('bucket')
          .orderBy('bucket'),
      )
    })

    it('finds aggregates in raw SQL, but not in its literals', async () => {
      await expectSame((db) =>
        notes(db).select([
          sql`SUM(case when word = ')sum(,' or id < ${9} then ${sql.lit(2)} end) - Count(distinct(bucket))`.as(
            'n',
          ),
          sql`max(length('max(id)'))`.as('m'),
        ]),
      )
      const grouped = notes(shards).groupBy('bucket')
      await expectRefused(
        'DAL_MERGE_UNSUPPORTED',
        [
          'sum(amount) + id',
          'sum(amount), max(id)',
          'max(id, amount)',
          'count(distinct 1)',
          '(sum(id) over ())',
          'sum(id) + (select 1)',
          'sum(id) filter (where id > 1)',
        ].map((text) => grouped.select(sql.raw(text).as('n'))),
      )
    })

    it('refuses an aggregate in a subquery that belongs to the outer query', async () => {
      const counting = (argument) => (db) =>
        notes(db)
          .select((eb) => eb.selectFrom('kinds').select(argument(eb).as('n')).as('n'))
          .where('notes.id', '<', 9)
      const outer = [
        (eb) => eb.fn.count('amount'),
        () => sql`count(amount * bucket)`,
        () => sql`count(${sql.ref('notes.id')})`,
        (eb) => eb.selectFrom('kinds as k').select(eb.fn.count('notes.id').as('n')),
      ].map((argument) => counting(argument)(shards))
      const inRaw = [sql`(select count(amount))`, sql`(select count(${sql.ref('notes.id')}) from kinds)`]
      await expectRefused('DAL_MERGE_UNSUPPORTED', [
        ...outer,
        ...inRaw.map((each) => notes(shards).select(each.as('n'))),
      ])
      await expectSame((db) =>
        notes(db).select(sql`(select count(k.id) from kinds k)`.as('n')).where('id', '<', 9),
      )
      await expectRefused('DAL_CROSS_SHARD_QUERY', [shards.selectFrom(outer[0].as('part')).selectAll()])
      await expectSame(counting((eb) => eb.fn.count('id')))
      await expectSame(counting(() => sql`count(id + ${sql.ref('notes.id')})`))
    })

    it('refuses a column that the grouped columns do not determine', async () => {
      const joined = notes(shards).leftJoin('copies', 'copies.owner', 'notes.owner').select('copies.word')
      await expectRefused('DAL_MERGE_UNSUPPORTED', [
        joined.groupBy('copies.id'),
        joined.groupBy(['copies.owner', 'notes.id']),
        notes(shards).select(sql.lit(1).as('n')).having(sql`1 = 1`),
        notes(shards).select(sql.lit(1).as('n')).groupBy(sql`()`),
      ])
    })

    it('refuses a derived table whose rows depend on other shards', async () => {
      const from = (inner) => shards.selectFrom(inner.as('inner_rows')).selectAll()
      const all = notes(shards).select('bucket')
      const numbered = (column) => (eb) =>
        eb.fn
          .agg('row_number')
          .over((over) => over.partitionBy(column))
          .as('n')
      const withAll = shards
        .with('part', () => all)
        .selectFrom('part')
        .selectAll()
      await expectRefused('DAL_CROSS_SHARD_QUERY', [
        ...[
          all.limit(1),
          all.offset(1),
          all.orderBy('id'),
          all.distinct(),
          all.groupBy('bucket'),
          all.unionAll(all),
        ].map(from),
        from(notes(shards).select(sql`max(id)`.as('n'))),
        from(all.select(numbered('bucket'))),
        from(notes(shards).select(['bucket as owner', numbered('owner')])),
        shards
          .selectFrom(sql`(select 1)`.as('single'))
          .leftJoin(all.as('part'), (join) => join.onTrue())
          .selectAll(),
        withAll.innerJoin('part as again', 'again.bucket', 'part.bucket'),
        withAll.where(sql`bucket = (select max(bucket) from PART)`),
        withAll.forUpdate(),
      ])
    })

    it('copies rows within their shards, and refuses a copy that could misplace one', async () => {
      const into = (db, table, select) => db.insertInto(table).columns(['id', 'owner']).expression(select)
      const copy = (db) => into(db, 'copies', notes(db).select(['id', 'owner']).where('id', '<', 37))
      expect(await copy(shards).executeTakeFirst()).toEqual({ numInsertedOrUpdatedRows: 37n })
      for (let owner = 0; owner < 37; owner++)
        expect(await shards.selectFrom('copies').select('id').where('owner', '=', owner).execute()).toEqual([
          { id: owner },
        ])
      const rows = notes(shards).select(['notes.id', 'notes.owner'])
      const id = { column: 'bucket', from: () => 1 }
      await expectRefused('DAL_UNSUPPORTED', [
        into(shards, 'copies', notes(shards).select(['owner', 'id'])),
        into(shards, 'narrow', rows),
        into(shards, 'copies', rows.unionAll(rows)),
        into(
          shards,
          'copies',
          notes(shards)
            .select([sql`max(id)`.as('id'), 'owner'])
            .where('owner', '=', 1),
        ),
        into(
          shards,
          'copies',
          notes(shards).leftJoin('copies as c', 'c.owner', 'notes.owner').select(['notes.id', 'c.owner']),
        ),
        copy(open({ tables: { ...TABLES, copies: { ...TABLES.copies, id } } })),
      ])
      await expectRefused('DAL_CROSS_SHARD_QUERY', [
        into(shards, 'copies', rows.limit(1)),
        into(shards, 'copies', rows.orderBy('notes.id')).returning('id'),
      ])
      await expectRefused('DAL_CROSS_SOURCE_WRITE', [copy(open({ crossSourceWrites: undefined }))])
    })

    it('sets the key only where every row has that key already', async () => {
      const update = shards.updateTable('copies').set('owner', 1)
      await expectRefused('DAL_KEY_UPDATE', [
        update.where('owner', 'in', [1, 2]),
        update.where((eb) => eb('owner', '=', 1).or('id', '=', 2)),
        update.where('owner', '=', 1).where(sql`id = 1 or id = 2`),
        update.where('id', '=', 1).withPlugin(route({ key: 1 })),
      ])
    })

    if (isMysql) {
      it('takes an enum for the same column whether or not a source has joined its shards with UNION', async () => {
        const ownerOf = new Map()
        for (let owner = 0; owner < 37; owner++) {
          const [{ source, tables }] = (await preview(notes(shards).selectAll().where('owner', '=', owner)))
            .statements
          ownerOf.set(`${source}.${tables}`, owner)
        }
        expect(ownerOf.size).toBe(4)
        for (const left of ownerOf.values()) {
          const some = (db) =>
            notes(db).where(
              'owner',
              'in',
              [...ownerOf.values()].filter((each) => each !== left),
            )
          await expectSame((db) => some(db).select(['id', 'level']).orderBy('id'))
          const least = some(shards)
            .select((eb) => eb.fn.min('level').as('least'))
            .groupBy('level')
          await expectRefused('DAL_MERGE_UNSUPPORTED', [least])
        }
      })

      it('refuses to sort groups by the extreme of an enum, also through a derived table', async () => {
        const byOwner = (from, key) => from.select('owner').groupBy('owner').orderBy(key).orderBy('owner')
        const from = (inner) => shards.selectFrom(inner.as('part'))
        await expectRefused('DAL_MERGE_UNSUPPORTED', [
          byOwner(notes(shards), (eb) => eb.fn.max('level')),
          byOwner(notes(shards), sql`min(level)`),
          byOwner(from(notes(shards).selectAll()), sql`max(part.level)`),
          byOwner(from(notes(shards).select(['owner', 'level as grade'])), sql`max(grade)`),
        ])
        await expectSame((db) => byOwner(notes(db).where('id', '<', 50), sql`max(cast(level as char))`))
      })

      it('refuses to sort by an enum while its values have another order in one actual table', async () => {
        const alter = (levels) =>
          sql`alter table notes_1 modify level ${enumOf(levels)}`.execute(made.plain(sources.ds1))
        await alter(LEVELS.toReversed())
        await expectRefused('DAL_SCHEMA_CHANGING', [notes(shards).select('id').orderBy('level')])
        await alter(LEVELS)
      })
    }

    if (isMysql) {
      it('refuses an expression around an aggregate of the quotients of a derived table', async () => {
        const over = (text) => (db) =>
          db.selectFrom(notes(db).select(sql`id / 7`.as('part')).as('parts')).select(sql.raw(text).as('n'))
        await expectSame(over('max(part)'))
        await expectSame(over('count(part) + 1'))
        await expectRefused('DAL_MERGE_UNSUPPORTED', [over('max(part) * 1000000')(shards)])
      })

      it('refuses DISTINCTROW, a running variable, and an expression over a number with leading zeros', async () => {
        await shards.schema.alterTable('copies').addColumn('code', sql`int(5) zerofill`).execute()
        await expectRefused('DAL_MERGE_UNSUPPORTED', [
          notes(shards).select(sql`distinctrow bucket`.as('n')),
          notes(shards).select(sql`@n := coalesce(@n, 0) + 1`.as('n')),
          shards
            .selectFrom('copies')
            .select(sql`concat(${sql.ref('code')}, count(*))`.as('n'))
            .groupBy('code'),
        ])
        await expectSame((db) => notes(db).select(sql`@last := id`.as('n')).where('id', '=', 5))
      })

      it('compares the values of a BIT expression as numbers', async () => {
        const tables = { flags: { key: 'id' } }
        const dbs = [one, made.sharded({ sources: await made.sources(), tables })]
        for (const db of dbs) {
          await db.schema
            .createTable('flags')
            .addColumn('id', 'integer')
            .addColumn('mask', sql`bit(8)`)
            .execute()
          for (const [id, mask] of [9, 100, 10, 2, 33, 7, 8, 95].entries())
            await db.insertInto('flags').values({ id, mask }).execute()
        }
        for (const query of [
          (flags) => flags.select((eb) => [eb.fn.min('mask').as('least'), eb.fn.max('mask').as('most')]),
          (flags) => flags.select('id').orderBy((eb) => eb.fn.coalesce('mask', 'mask')),
          (flags) => flags.select('id').orderBy('mask'),
        ])
          await expectSame((db) => query(db.selectFrom('flags')), dbs[1])
      })

      it('adds quotients only if no shard has rounded their sum', async () => {
        const total = (text) => (db) => notes(db).select(sql.raw(text).as('n'))
        await expectSame(total('sum(id / 100)'))
        await expectSame(total('sum(cast(id / 7 as decimal(12, 4)))'))
        for (const query of ['sum(id / 7)', 'avg(id / 7)'].map(total))
          if (engine === 'mysql') await expectSame(query)
          else await expectRefused('DAL_MERGE_UNSUPPORTED', [query(shards)])
      })
    }

    if (engine !== 'postgres') return

    it('groups and sorts under a collation that ignores case', async () => {
      const create = sql`create collation "no case" (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`
      for (const db of [one, ...Object.values(sources).map((url) => made.plain(url))])
        await create.execute(db)
      const word = sql`(case when ${sql.ref('owner')} % 2 = 0 then upper(word) else word end) collate "no case"`
      await expectSame((db) => notes(db).select((eb) => eb.fn.count(word).distinct().as('n')))
      await expectSame((db) => notes(db).select('id').orderBy(word).orderBy('id').limit(60))
    })

    it('sorts by a new value of an enum, and refuses one that the first source lacks', async () => {
      const add = sql`alter type level add value 'mild' before 'high'`
      await add.execute(made.plain(sources.ds1))
      await shards
        .insertInto('narrow')
        .values([
          { id: 1, owner: 7, level: 'mild' },
          { id: 2, owner: 3, level: 'high' },
        ])
        .execute()
      const query = shards.selectFrom('narrow').select('level').orderBy('level')
      await expectRefused('DAL_SCHEMA_CHANGING', [query])
      await add.execute(made.plain(sources.ds0))
      expect(await query.execute()).toEqual([{ level: 'mild' }, { level: 'high' }])
    })

    const swedish = databases(engine, { locale: 'sv' })
    it('refuses to sort under the default collation if the sources have different ones', async () => {
      const db = made.sharded({
        sources: { ds0: await made.url(), ds1: await swedish.url() },
        tables: { notes: TABLES.notes },
      })
      await db.schema.createTable('notes').addColumn('owner', 'integer').addColumn('word', 'text').execute()
      for (const owner of [3, 7]) await db.insertInto('notes').values({ owner, word: 'ö' }).execute()
      await expectRefused('DAL_COLLATION', [notes(db).select('word').orderBy('word')])
      expect(await notes(db).select('word').distinct().execute()).toEqual([{ word: 'ö' }])
    })
  })
}
