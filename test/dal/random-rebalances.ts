// Random tables with extreme values. The rows are written and compared by the engine itself, without the DAL's conversions.
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { rebalance } from '../../src/dal/internal.ts'
import { effort, firstSeed } from '../effort.ts'
import { databases } from './databases.ts'

const TEXTS = [`''`, `'o''x ? $1 😀 '`, `'NULL'`]

/** By engine: types, each with values in SQL. */
const TYPES = {
  postgres: {
    bigint: ['9223372036854775807', '-9007199254740993'],
    numeric: ['1.10', `'NaN'`, '1e-40'],
    real: [`'-0'`, '1.0000001', `'Infinity'`],
    float8: ['5e-324', '0.30000000000000004'],
    text: [...TEXTS, `'a\\b'`],
    bytea: [`'\\x00ff5c'`, `''`],
    timestamptz: [`'2026-03-29 01:30:00.000001+05:45'`, `'infinity'`, `'0044-03-15 BC'`],
    timetz: [`'24:00:00+14'`],
    interval: [`'-1 year +2 days -00:00:00.000001'`],
    json: [`'{"b": 1.0,  "b": 12345678901234567890}'`, `'null'`],
    jsonb: [`'[1.10, "x"]'`],
    'text[]': [`'[0:1]={NULL,"NULL"}'`, `'{{a},{"}"}}'`],
    mood: [`'sad'`, `'added'`],
  },
  mysql: {
    'bigint unsigned': ['18446744073709551615'],
    'decimal(65,30)': ['0.000000000000000000000000000001', '-12345678901234567890.5'],
    float: ['1.0000001', '3.402823e38', '1e-45'],
    double: ['5e-324', '0.30000000000000004'],
    'varchar(40)': [...TEXTS, `'a\\\\b\\0'`],
    'varchar(9) character set cp932': [`x'ed40'`, `x'8790'`],
    longblob: [`x'00ff5c27'`, `''`, `repeat(x'fe', 300000)`],
    'bit(9)': [`b'100000001'`, '0'],
    'datetime(6)': [`'9999-12-31 23:59:59.999999'`, `'0000-00-00'`],
    'timestamp(6) null': [`'2026-03-29 01:30:00.000001'`],
    'time(6)': [`'-838:59:58.000001'`],
    year: ['0', '2155'],
    "enum('2','1')": [`'1'`, `'none'`],
    json: [`'{"b": 1.0,  "a": 12345678901234567890, "c": "\\\\"😀"}'`, `'null'`],
    point: ['point(0.1, 1e300)'],
  },
  sqlite: {
    blob: ['1', '1.0', '-0.0', `'1'`, `x''`, `x'00ff'`, '9e999', '1e18'],
    integer: ['9223372036854775807', '-9223372036854775808', `'text'`, '1.5'],
    real: ['5e-324', '0.30000000000000004'],
    text: [...TEXTS, `cast(x'61ff0062' as text)`],
  },
}

/** An expression that differs whenever the stored values do. */
const EXACT = {
  postgres: (column) => `${column}::text`,
  mysql: (column, type) => `sha2(${type === 'float' ? `${column} * 1e0` : column}, 256)`,
  sqlite: (column) =>
    `typeof(${column}) || iif(typeof(${column}) = 'real', quote(${column}) || atan2(${column}, -1), hex(${column}))`,
}

export function randomRebalances(engine) {
  const flavor = engine === 'mariadb' ? 'mysql' : engine
  describe(`a rebalance of random tables on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const seeds = Array.from({ length: Math.ceil(8 * effort) }, (_, n) => firstSeed + n)

    it.each(seeds)('keeps every value, with seed %i', async (seed) => {
      let state = seed
      const below = (limit) => {
        state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
        return Math.floor((state / 2 ** 32) * limit)
      }
      const shuffled = (list) =>
        list
          .map((each) => [below(1e6), each])
          .sort(([a], [b]) => a - b)
          .map(([, each]) => each)
      const sources = await made.sources(3)
      const { ds2: _, ...two } = sources
      const tables = { facts: { key: 'id' }, shared: 'broadcast' }
      const db = made.sharded({ sources: two, tables, crossSourceWrites: 'best-effort', poolSize: 1 })
      const on = (source, text) => sql.raw(text).execute(db.withPlugin(route({ source })))
      const columns = shuffled(Object.entries(TYPES[flavor]))
        .slice(below(3))
        .map(([type, values], n) => ({ name: `c${n}`, type, values }))
      const key = ['id integer', 'id integer primary key', 'id varchar(9)'][below(flavor === 'mysql' ? 2 : 3)]
      for (const source of Object.keys(two)) {
        if (flavor === 'mysql') await on(source, `set sql_mode = ''`)
        if (flavor === 'postgres') {
          await on(source, `create type mood as enum ('sad')`)
          await on(source, `alter type mood add value 'added' before 'sad'`)
        }
        // Each source has its own order of columns, and a dropped one.
        for (const table of ['facts_0', 'shared']) {
          const twice = 'twice integer generated always as (base * 2) stored'
          const list = shuffled([key, 'gone integer', ...columns.map(({ name, type }) => `${name} ${type}`)])
          await on(source, `create table ${table} (${list.join(', ')}, base integer, ${twice})`)
          await on(source, `alter table ${table} drop column gone`)
        }
      }
      const first = made.plain(two.ds0, { poolSize: 1 })
      if (flavor === 'mysql') await sql`set sql_mode = ''`.execute(first)
      for (let id = 0; id < 40; id++) {
        const row = { id, base: below(100) }
        for (const { name, values } of columns)
          row[name] = sql.raw(values[below(values.length + 1)] ?? 'null')
        await db.insertInto('facts').values(row).execute()
        await first.insertInto('shared').values(row).execute()
      }
      const list = columns.map(({ name, type }) => `${EXACT[flavor](name, type)} as ${name}`).join(', ')
      const read = async (urls, table) => {
        const results = await Promise.all(
          urls.map((url) => sql.raw(`select id, twice, ${list} from ${table}`).execute(made.plain(url))),
        )
        return results.flatMap(({ rows }) => rows).sort((a, b) => a.id - b.id)
      }
      const [facts, shared] = [await read(Object.values(two), 'facts_0'), await read([two.ds0], 'shared')]
      expect([facts.length, shared.length]).toEqual([40, 40])

      await rebalance({ sources, tables })
      expect(await read(Object.values(sources), 'facts_0')).toEqual(facts)
      expect(await read([sources.ds2], 'shared')).toEqual(shared)
      expect(await read([sources.ds2], 'facts_0')).not.toEqual([])
    })
  })
}
