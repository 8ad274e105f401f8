// Expressions and values that the engines read differently. Each has PostgreSQL's result, and the tests run there too.
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { databases, failure } from './databases.ts'

const LOWER = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
const UPPER = LOWER.toUpperCase()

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

    it('refuses a parameter that has no JSON text', async () => {
      const circular = {}
      circular.self = circular
      for (const name of [{ total: { cents: 1n } }, circular])
        expect(await failure(db.updateTable('item').set({ name }))).toMatchObject({
          code: 'DAL_UNSUPPORTED',
          outcome: 'not-executed',
          message: expect.stringContaining('bigint'),
        })
      expect(await resultOf((eb) => eb.ref('name'))).toBe('Éa_[*')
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
          (eb) => eb('name', '~', 'a'),
          (eb) => eb('name', '?', 'a'),
          (eb) => eb('name', '||', { a: 1 }),
          (eb) => eb(eb('id', '#', 1), '*', 2),
          ...(isMysql
            ? []
            : [
                (eb) => eb('id', '^', 2),
                (eb) => eb.cast('code', 'date'),
                (eb) => eb('name', 'ilike', eb.ref('code')),
              ]),
        ]
        for (const expression of expressions)
          expect(await failure(selected(expression))).toMatchObject({ code: 'DAL_UNSUPPORTED' })
      })

    if (isMysql)
      it('leaves ^ as XOR, and || as OR where it cannot be a concatenation', async () => {
        expect(Number(await resultOf((eb) => eb('id', '^', 2)))).toBe(4)
        expect(await resultOf((eb) => eb(eb('id', '=', 6), '||', eb.ref('missing')))).toBe(1)
        const either = (eb) => eb(eb('missing', '||', eb.ref('sold')), '||', eb.ref('id'))
        const ids = db.selectFrom('item').select('id')
        for (const query of [
          ids.where(either),
          ids.where((eb) => eb(eb('code', '||', eb.ref('code')), '=', '1212')),
        ])
          expect(await query.execute()).toEqual([{ id: 6 }])
      })

    if (engine === 'sqlite')
      it('leaves the casts and patterns that the engine answers correctly', async () => {
        for (const nothing of [sql.val(null), sql.lit(null), sql`NULL`])
          expect(await resultOf((eb) => eb.cast(nothing, 'timestamptz'))).toBeNull()
        expect(await resultOf((eb) => eb.cast(eb.val('5'), 'json'))).toBe(5)
        expect(await resultOf((eb) => eb(eb.val('C:\\Users\\a'), 'like', 'C:\\Users\\%'))).toBe(1)
        expect(await resultOf((eb) => eb(eb('code', 'like', eb.ref('code')), '||', '%'))).toBe(1)
      })

    it('stores a UUID in lower case, finds it in any case, and leaves text as it is', async () => {
      await db.schema
        .createTable('device')
        .addColumn('id', 'uuid', (column) => column.primaryKey())
        .addColumn('twin', 'uuid', (column) => column.references('device.id'))
        .addColumn('label', 'varchar(36)')
        .execute()
      const insert = db.insertInto('device').values({ id: UPPER, label: UPPER })
      expect(await insert.returningAll().execute()).toEqual([{ id: LOWER, twin: null, label: UPPER }])
      expect(await failure(insert)).toMatchObject({ code: 'DAL_UNIQUE_VIOLATION' })
      await db.updateTable('device').set({ twin: UPPER }).where('id', '=', UPPER).execute()
      const twins = db.selectFrom('device as d').select('twin')
      for (const query of [
        twins.where('d.id', '=', UPPER),
        twins.where('id', 'in', [UPPER]),
        twins.where('id', '=', sql.lit(UPPER)),
        twins.where('id', '<=', UPPER),
        twins.where((eb) => eb.between('id', UPPER, UPPER)),
        twins.where((eb) => eb(eb.val(UPPER), '=', eb.ref('twin'))),
        twins.where('id', 'in', db.selectFrom('device').select('id').where('twin', '=', UPPER)),
        db
          .with('own', () => db.selectFrom('device').selectAll())
          .selectFrom('own')
          .select('twin')
          .where('own.id', '=', UPPER),
      ]) {
        const rows = await query.execute()
        for await (const row of query.stream()) rows.push(row)
        expect(rows, query.compile().sql).toEqual([{ twin: LOWER }, { twin: LOWER }])
      }
      expect(await twins.where('id', '!=', UPPER).execute()).toEqual([])
    })

    if (isMysql)
      it('stores a UUID in lower case beside a comment and a generated column', async () => {
        await db.schema
          .createTable('noted')
          .addColumn('id', 'uuid', (column) => column.modifyEnd(sql`comment ${sql.lit("it's as (given)")}`))
          .addColumn('copy', 'uuid', (column) => column.modifyEnd(sql`as (id)`))
          .execute()
        await db.schema.alterTable('noted').addColumn('next', 'uuid').execute()
        await db.insertInto('noted').values({ id: UPPER, next: UPPER }).execute()
        expect(await db.selectFrom('noted').selectAll().execute()).toEqual([
          { id: LOWER, copy: LOWER, next: LOWER },
        ])
      })

    if (engine !== 'postgres')
      it('keeps the spelling of a UUID in a database with a column of a release, so that new columns match it', async () => {
        const db = made.plain(await made.url())
        const type = isMysql ? sql`char(36) character set ascii collate ascii_bin` : sql`uuid`
        await db.schema
          .createTable('old')
          .addColumn('id', type, (column) => column.primaryKey())
          .execute()
        await db.schema
          .createTable('child')
          .addColumn('id', 'uuid')
          .addForeignKeyConstraint('parent', ['id'], 'old', ['id'])
          .execute()
        for (const table of ['old', 'child']) await db.insertInto(table).values({ id: UPPER }).execute()
        await db.insertInto('old').values({ id: LOWER }).execute()
        const old = db.selectFrom('old').select('old.id')
        expect(await old.innerJoin('child', 'child.id', 'old.id').execute()).toEqual([{ id: UPPER }])
        expect(await old.where('id', '=', UPPER).orderBy('id').execute()).toEqual([
          { id: UPPER },
          { id: LOWER },
        ])
      })

    if (engine === 'postgres')
      it('sets a new default in UTC only for a column without a zone', async () => {
        await sql`create table visit (id integer, local timestamp default now(), instant timestamptz)`.execute(
          db,
        )
        for (const name of ['local', 'instant'])
          await db.schema
            .alterTable('visit')
            .alterColumn(name, (column) => column.setDefault(sql`now()`))
            .execute()
        const row = await db.insertInto('visit').values({ id: 1 }).returningAll().executeTakeFirstOrThrow()
        expect(row.local).toEqual(row.instant)
        expect(Math.abs(row.local - Date.now())).toBeLessThan(3_600_000)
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
