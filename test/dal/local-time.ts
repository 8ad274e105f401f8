// An existing database outside UTC, used by a process in a third time zone. The plain drivers check what is stored.
import { sql } from 'kysely'
import Database from 'libsql'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { dialect } from '../../src/dal/index.ts'
import { adopt, verify } from '../../src/dal/internal.ts'
import { databases, failure, streamed } from './databases.ts'

const TIME = '2026-03-01 02:30:40.123'
const COMMON = [
  ['integer', '-7'],
  ['bigint', '4611686018427387905'],
  ['decimal(12, 2)', '19.90'],
  ['double precision', '0.30000000000000004'],
  ['boolean', '1'],
  ['text', 'é中😀'],
  ['char(3)', 'a'],
  ['time', '23:59:58'],
  ['json', '{"a":[1]}'],
]
const SERVERS = [...COMMON, ['date', '2026-03-01'], ['timestamp(3)', TIME]]
const MYSQL = [
  ...SERVERS,
  ['datetime(3)', TIME],
  ['datetime', '9999-12-31 23:59:59'],
  ['tinyint(1)', '2'],
  ['tinyint(1)', '-1'],
  ['tinyint(1) unsigned', '200'],
  ['tinyint(1)', '0'],
  ['bigint unsigned', '18446744073709551615'],
  ['float', '1.1'],
  ['year', '2026'],
  ['bit(8)', 'a'],
  ['blob', 'bytes'],
  ["enum('a', 'b')", 'b'],
  ["set('a', 'b')", 'a,b'],
]
const COLUMNS = {
  sqlite: [...COMMON, ['timestamp', '2026-03-01T02:30:40.123Z']],
  mariadb: MYSQL,
  mysql: MYSQL,
  postgres: [
    ...SERVERS,
    ['timestamptz', TIME],
    ['timestamp[]', `{{"${TIME}",NULL},{infinity,"2026-03-08 02:30"}}`],
    ['date[]', '{2026-03-01,NULL}'],
    ['timestamptz[]', `{"${TIME}"}`],
    ['text[]', '{"a,b",NULL}'],
    ['bigint[]', '{4611686018427387905}'],
    ['numeric[]', '{{0.12345678901234567890,NULL},{19.90,NaN}}'],
    ['jsonb', '{"a":1}'],
    ['bytea', '\\x00ff'],
    ['interval', '1 day 02:00'],
    ['real', '1.1'],
    ['uuid', '0190a3c2-7b1e-7c3d-9f2a-5b6c7d8e9f00'],
  ],
}

export function localTime(engine) {
  const isMysql = COLUMNS[engine] === MYSQL

  describe(`a database outside UTC on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true, timeZone: 'Asia/Shanghai' })
    beforeEach(() => void vi.stubEnv('TZ', 'Asia/Tokyo'))
    afterEach(() => void vi.unstubAllEnvs())

    /** `plain` runs SQL with the driver alone, and returns the rows as lists of texts. */
    async function existing() {
      const url = await made.url()
      if (engine === 'sqlite') {
        const file = new Database(url.slice('sqlite:'.length)).defaultSafeIntegers(true)
        made.onClose(() => file.close())
        return {
          url,
          plain: async (text) =>
            text.startsWith('select') ? file.prepare(text).raw().all() : file.exec(text),
        }
      }
      if (engine === 'postgres') {
        const client = new pg.Client({ connectionString: url, types: { getTypeParser: () => String } })
        await client.connect()
        made.onClose(() => client.end())
        return { url, plain: async (text) => (await client.query({ text, rowMode: 'array' })).rows }
      }
      const client = await createConnection({
        uri: url,
        rowsAsArray: true,
        typeCast: (field) => field.string('utf8'),
      })
      made.onClose(() => client.end())
      await client.query(`set global time_zone = '+08:00', session time_zone = '+08:00'`)
      return { url, plain: async (text) => (await client.query(text))[0] }
    }

    it('keeps the values of a row that is read and saved', async () => {
      expect(new Date(0).getHours()).toBe(9)
      const { url, plain } = await existing()
      await plain(`create table t (${COLUMNS[engine].map(([type], at) => `c${at} ${type}`)})`)
      await plain(`insert into t values (${COLUMNS[engine].map(([, text]) => `'${text}'`)})`)
      const before = await plain('select * from t')

      for (const utcOffset of isMysql ? ['+00:00', '+08:00', '-03:30'] : [undefined]) {
        const db = made.plain(url, { utcOffset })
        const row = await db.selectFrom('t').selectAll().executeTakeFirst()
        expect(row.c4).toBe(true)
        await db.updateTable('t').set(row).execute()
        expect(await plain('select * from t')).toEqual(before)
      }
    })

    it('refuses an offset that it cannot apply', async () => {
      const url = await made.url()
      for (const utcOffset of isMysql ? ['Asia/Shanghai', '+8', '+15:00', "+08:00'", 8] : ['+08:00'])
        expect(() => dialect(url, { utcOffset })).toThrow(/utcOffset/)
    })

    if (!isMysql) return

    it('needs utcOffset at the start, but not at a reconnect', async () => {
      const { url, plain } = await existing()
      const ask = (db) => sql`select 1`.execute(db)
      const refused = {
        code: 'OPTION_INVALID',
        message: expect.stringMatching(/utcOffset: '\+08:00'.*utcOffset: '\+00:00'/),
      }
      const dbs = [made.plain(url), made.sharded({ sources: { ds0: url }, tables: {} })]
      for (const db of dbs) expect(await failure(() => ask(db))).toMatchObject(refused)
      expect(await failure(() => dbs[1].connection().execute(async () => {}))).toMatchObject(refused)

      await plain(`set global time_zone = '+00:00'`)
      for (const db of dbs) await ask(db)
      await plain(`set global time_zone = '+08:00'`)
      for (const db of dbs)
        await db.connection().execute(async (own) => {
          await ask(own)
          // The pool has to open a second connection.
          expect((await sql`select @@time_zone as zone`.execute(db)).rows).toEqual([{ zone: '+00:00' }])
        })
    })

    it('refuses the parameters of a URL that would change times or text', async () => {
      const url = await made.url()
      for (const parameter of ['resetOnRelease=true', 'charset=latin1', 'noBackslashEscapes=true']) {
        const open = () => made.plain(`${url}?${parameter}`, { utcOffset: '+00:00' })
        const error = await failure(() => sql`select 1`.execute(open()))
        expect(error.message).toContain(`${parameter.split('=')[0]} `)
      }
      await sql`select 1`.execute(
        made.plain(`${url}?resetOnRelease=false&charset=utf8mb4`, { utcOffset: '+00:00' }),
      )
    })

    it('needs utcOffset in adopt, and with it writes local times', async () => {
      const { url, plain } = await existing()
      await plain('create table orders (id int primary key, at datetime default current_timestamp)')

      const inUtc = {
        sources: { ds0: url },
        tables: { orders: { key: 'id' } },
        transactions: { log: made.file() },
      }
      const local = { ...inUtc, utcOffset: '+08:00', columns: { text: 'timestamp' } }
      expect((await failure(() => adopt(inUtc))).message).toContain("utcOffset: '+08:00'")
      await adopt(local)

      const db = made.sharded(local)
      const at = new Date('2026-02-28T18:00Z')
      await db.transaction().execute((tx) =>
        tx
          .insertInto('orders')
          .values([{ id: 1 }, { id: 2, at }, { id: 3, at: sql.lit(at) }])
          .execute(),
      )
      expect(await plain('select timestampdiff(hour, at, now()) from orders_0 where id = 1')).toEqual([['0']])
      expect(await plain('select distinct at from orders_0 where id > 1')).toEqual([['2026-03-01 02:00:00']])
      expect(
        await streamed(
          db
            .selectFrom('orders')
            .select(['at', sql`concat(at)`.as('text')])
            .where('id', '=', 2),
        ),
      ).toEqual([{ at, text: at }])
    })

    it('finds each row in the same period under every offset', async () => {
      const interval = { unit: 'month', from: '2026-02-01', to: '2026-04-01' }
      const types = ['datetime', 'timestamp', 'date']
      const options = {
        sources: await made.sources(),
        tables: Object.fromEntries(types.map((type) => [`by_${type}`, { key: 'at', interval }])),
        crossSourceWrites: 'best-effort',
      }
      const offsets = ['+00:00', '+08:00', '-03:30']
      const dbs = offsets.map((utcOffset) => made.sharded({ ...options, utcOffset }))
      const times = [
        new Date('2026-02-28T18:00Z'),
        new Date('2026-03-01T02:00Z'),
        '2026-02-28 23:00:00',
        '2026-03-01 02:00:00',
      ]

      for (const type of types) {
        const table = `by_${type}`
        await dbs[0].schema.createTable(table).addColumn('at', type).execute()
        for (const db of dbs)
          await db
            .insertInto(table)
            .values(times.map((at) => ({ at })))
            .execute()
        for (const db of dbs) {
          const all = db.selectFrom(table).select('at').orderBy('at')
          const rows = await all.execute()
          for (const { at } of rows) {
            expect(await all.where('at', '=', at).execute()).toEqual(rows.filter((row) => +row.at === +at))
            expect(await all.where('at', '<', at).execute()).toEqual(rows.filter((row) => row.at < at))
          }
        }
      }
      for (const utcOffset of offsets)
        expect(await verify({ ...options, utcOffset })).toMatchObject(
          types.map(() => ({ rows: 12, misplacedRows: 0 })),
        )
      expect(
        await failure(dbs[1].insertInto('by_datetime').values({ at: '2026-02-28T18:00:00Z' })),
      ).toMatchObject({ code: 'DAL_KEY_INVALID' })
    })
  })
}
