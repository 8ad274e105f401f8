// Expressions and values that the engines read differently. Each has PostgreSQL's result, and the tests run there too.
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { databases, failure } from './databases.ts'

export function sameValues(engine) {
  describe(`values on ${engine}`, () => {
    const made = databases(engine, { timeZone: 'Asia/Shanghai' })
    const isMysql = engine === 'mariadb' || engine === 'mysql'
    let db: Kysely<unknown>
    const selected = (expression) => db.selectFrom('item').select((eb) => expression(eb).as('x'))
    const resultOf = async (expression) => (await selected(expression).executeTakeFirstOrThrow()).x

    beforeAll(async () => {
      db = made.plain(await made.url())
      await db.schema
        .createTable('item')
        .addColumn('id', 'integer', (column) => column.primaryKey())
        .addColumn('code', 'varchar(20)')
        .addColumn('name', 'varchar(20)')
        .addColumn('sold', 'boolean')
        .addColumn('big', 'bigint')
        .addColumn('missing', 'varchar(20)')
        .execute()
      await db.insertInto('item').values({ id: 6, code: '12', name: 'Éa_[*', sold: false, big: 0 }).execute()
    })

    it('returns a false condition as a falsy value, wherever it is selected', async () => {
      const conditions = [
        (eb) => eb('id', '>', 6),
        (eb) => eb('code', 'is', null),
        (eb) => eb('id', 'in', [1, 2]),
        (eb) => eb.between('id', 1, 2),
        (eb) => eb.not(eb('id', '=', 6)),
        (eb) => eb.or([eb('id', '=', 1), eb('sold', '=', true)]),
        (eb) => eb.exists(db.selectNoFrom(sql`1`.as('one')).where(eb.lit(false))),
        (eb) => eb.case().when('id', '=', 1).then(true).else(eb.ref('sold')).end(),
        (eb) => eb.fn.coalesce('sold', eb.lit(true)),
        (eb) => db.selectNoFrom(eb('id', '<', 0).as('inner')),
        () => sql`id < 0`,
      ]
      const no = engine === 'postgres' ? false : 0
      for (const condition of conditions) {
        const query = selected(condition)
        const returning = (write) => write.returning((eb) => condition(eb).as('x'))
        const results = [
          ...(await query.unionAll(query).execute()),
          ...(await db.selectFrom(query.as('derived')).selectAll().execute()),
          ...(await returning(db.updateTable('item').set({ code: '12' })).execute()),
        ]
        for await (const row of query.stream()) results.push(row)
        expect(results, query.compile().sql).toEqual(Array(5).fill({ x: no }))
      }
    })

    it('returns a sum of integers as a number, and keeps a bigint as text', async () => {
      expect(await resultOf((eb) => eb('id', '-', 6))).toBe(0)
      expect(await resultOf((eb) => eb.ref('big'))).toBe('0')
      if (engine !== 'sqlite') expect(await resultOf((eb) => eb.fn.max('big'))).toBe('0')
    })

    it('concatenates with ||, and computes XOR with #', async () => {
      expect(await resultOf((eb) => eb(eb('code', '||', '34'), '||', eb.ref('code')))).toBe('123412')
      expect(await resultOf((eb) => eb('code', '||', eb.ref('missing')))).toBeNull()
      expect(await resultOf((eb) => eb(eb('id', '+', 1), '||', '0'))).toBe('70')
      expect(Number(await resultOf((eb) => eb('id', '#', -3)))).toBe(-5)
    })

    it.each([
      ['name', 'ilike', 'éA%', true],
      ['name', 'ilike', 'ea%', false],
      ['name', 'not ilike', '_A\\_[*', false],
      ['name', 'ilike', 'é\\_%', false],
      ['name', 'ilike', '*', false],
      ['name', 'like', '%a\\_%', true],
      ['name', 'not like', '%\\%', true],
      ['missing', 'is distinct from', 'a', true],
      ['missing', 'is not distinct from', null, true],
      ['code', 'is distinct from', '12', false],
    ])('finds that %s %s %s is %s', async (column, operator, value, expected) => {
      expect(Boolean(await resultOf((eb) => eb(column, operator, value)))).toBe(expected)
    })

    if (engine !== 'postgres')
      it('refuses operators that it cannot translate', async () => {
        const expressions = [
          (eb) => eb('id', '^', 2),
          (eb) => eb('name', '~', 'a'),
          (eb) => eb('name', '?', 'a'),
          (eb) => eb('name', '||', { a: 1 }),
          (eb) => eb(eb('id', '#', 1), '*', 2),
          ...(isMysql ? [] : [(eb) => eb.cast('code', 'date'), (eb) => eb('name', 'ilike', eb.ref('code'))]),
        ]
        for (const expression of expressions)
          expect(await failure(selected(expression))).toMatchObject({ code: 'DAL_UNSUPPORTED' })
      })

    it('fills a column that defaults to the current time in UTC', async () => {
      const defaults = [
        ['timestamp', sql`current_timestamp`],
        ['timestamp(3)', sql`now()`],
        ['timestamptz', sql`CURRENT_TIMESTAMP`],
        ['datetime(6)', sql`current_timestamp`],
      ]
      if (engine === 'postgres')
        defaults.push(
          [sql`timestamp without time zone`, sql`localtimestamp(0) + interval '1 second'`],
          ['timestamp', db.fn('now')],
          ['timestamp', sql`(now() at time zone 'utc')`],
        )
      let create = db.schema.createTable('login').addColumn('id', 'integer')
      for (const [at, [type, fallback]] of defaults.entries())
        create = create.addColumn(`at${at}`, type, (column) => column.defaultTo(fallback))
      await create.execute()
      await db.insertInto('login').values({ id: 1 }).execute()
      const { id: _, ...times } = await db.selectFrom('login').selectAll().executeTakeFirstOrThrow()
      const hoursOff = Object.values(times).map((time) => Math.round(Math.abs(time - Date.now()) / 3_600_000))
      expect(hoursOff).toEqual(defaults.map(() => 0))
    })
  })
}
