import fc from 'fast-check'
import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { compileMysql } from '../../src/dal/compile/compilers.ts'
import { withUuidMarks } from '../../src/dal/compile/uuid-marks.ts'
import { raw } from '../../src/dal/core/ast.ts'
import { bucketOf, bucketOwners } from '../../src/dal/core/hash.ts'
import { bindsLooserThanAnd } from '../../src/dal/core/raw-sql.ts'
import { parseMs } from '../../src/dal/core/time.ts'
import { dialect, preview, route, sharded } from '../../src/dal/index.ts'
import { databases, failure } from './databases.ts'

describe('the placement of rows, which must never change', () => {
  it('is MurmurHash3 of the key, modulo 1024', () => {
    // Published test vectors of MurmurHash3_x86_32 with seed 0.
    const hashes = {
      '': 0,
      test: 0xba6bd213,
      'Hello, world!': 0xc0363e43,
      'The quick brown fox jumps over the lazy dog': 0x2e4ff723,
    }
    for (const [key, hash] of Object.entries(hashes)) expect(bucketOf(key)).toBe(hash % 1024)
    expect(['4', '-1', '9223372036854775807', '张三'].map(bucketOf)).toEqual([136, 138, 596, 432])
  })

  it('gives an added source an even share of the buckets, and moves no other bucket', () => {
    expect([0, 340, 341, 342, 511, 512, 853, 854, 1023].map((bucket) => bucketOwners(3)[bucket])).toEqual([
      0, 0, 2, 2, 2, 1, 1, 2, 2,
    ])
    for (let sources = 2; sources <= 20; sources++) {
      const [before, after] = [bucketOwners(sources - 1), bucketOwners(sources)]
      expect(after.every((owner, bucket) => owner === before[bucket] || owner === sources - 1)).toBe(true)
      const shares = Array.from(
        { length: sources },
        (_, source) => after.filter((owner) => owner === source).length,
      )
      expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1)
    }
  })
})

describe('the parser of times', () => {
  it('agrees with Date', () => {
    const dates = fc.date({ min: new Date('0001-01-01Z'), max: new Date('9999-12-31Z'), noInvalidDate: true })
    fc.assert(fc.property(dates, (date) => parseMs(date.toISOString()) === date.getTime()))
    expect(parseMs('2026-03-01 08:00:00.123999+08')).toBe(Date.parse('2026-03-01T00:00:00.123Z'))
    expect(parseMs('1900-01-01 00:19:32+00:19:32')).toBe(Date.parse('1900-01-01Z'))
    expect(['2026-02-29', '0000-00-00 00:00:00', 'infinity'].map(parseMs)).toEqual([
      undefined,
      undefined,
      undefined,
    ])
  })

  it('returns a number or undefined for any text', () => {
    const texts = fc.stringMatching(/^\d{4}-\d\d-\d\d[ T\d:.+Z-]{0,20}$/)
    fc.assert(fc.property(fc.oneof(texts, fc.string()), (text) => Number.isInteger(parseMs(text) ?? 0)))
  })
})

it('finds an OR outside parentheses among any literals and comments', () => {
  const noise = fc.array(
    fc.constantFrom(
      "'('",
      "')'",
      "''''",
      '"(a"',
      '"it\'s"',
      '/* ( */',
      "/* ' */",
      '(b or c)',
      "'\\''",
      "'\\'('",
      '$$($$',
      '$$)$$',
      'x',
    ),
  )
  fc.assert(
    fc.property(noise, noise, (before, after) =>
      bindsLooserThanAnd(raw([[...before, 'or', ...after].join(' ')]), false),
    ),
  )
  expect(bindsLooserThanAnd(raw`(b or c) and note = 'this or that'`, false)).toBe(false)
})

describe('the mark of a uuid column on MySQL', () => {
  const made = databases('sqlite')

  it.each([
    [`comment 'it''s \\' as (x)'`, `comment 'it''s \\' as (x); lower-case uuid'`],
    [`check (id <> 'comment "a"')`, `comment 'lower-case uuid' check (id <> 'comment "a"')`],
    [`/* comment 'a' */`, `comment 'lower-case uuid' /* comment 'a' */`],
    ['as (other)', 'as (other)'],
  ])('is placed correctly beside %s', (attributes, marked) => {
    const table = made.plain(made.file()).schema.createTable('t')
    const create = table.addColumn('id', 'uuid', (column) => column.modifyEnd(sql.raw(attributes)))
    const compiled = compileMysql(withUuidMarks('mysql', create.toOperationNode()))
    expect(compiled.sql.split('ascii_bin ')[1]).toBe(`${marked})`)
  })
})

describe('the advice of a refusal', () => {
  const made = databases('sqlite')
  const tables = {
    orders: { key: 'o_shop' },
    line: { key: 'l_shop', boundTo: 'orders' },
    parcel: { key: 'o_shop', boundTo: 'orders' },
    review: { key: 'r_shop', boundTo: 'orders' },
    stock: { key: 's_shop', tablesPerSource: 2 },
    country: 'broadcast',
  }
  let db: ReturnType<typeof made.sharded>
  beforeAll(async () => {
    db = made.sharded({ sources: await made.sources(), tables })
    for (const [name, { key = 'code' }] of Object.entries(tables)) {
      const keyType = name === 'review' ? 'text' : 'integer'
      await db.schema.createTable(name).addColumn(key, keyType).addColumn('qty', 'integer').execute()
    }
  })

  const lines = (left, right) => db.selectFrom('line').select('l_shop').whereRef(left, '=', right)
  const orders = (table = 'orders') => db.selectFrom(table).select(sql.lit(1).as('one'))
  const whereExists = (query, subquery) => query.where((eb) => eb.exists(subquery))

  it.each([
    ['a subquery', 'orders.o_shop', (key) => whereExists(orders(), lines('l_shop', key))],
    [
      'a subquery, on the left',
      'o.o_shop',
      (key) => whereExists(orders('orders as o'), lines(key, 'l_shop')),
    ],
    [
      'a subquery of a statement on one key',
      'orders.o_shop',
      (key) => whereExists(orders().where('o_shop', '=', 1), lines('l_shop', key)),
    ],
    ['a selected subquery', 'orders.o_shop', (key) => orders().select(lines('l_shop', key).as('shop'))],
    [
      'a subquery of a delete',
      'orders.o_shop',
      (key) => whereExists(db.deleteFrom('orders'), lines('l_shop', key)),
    ],
    [
      'an IN within a subquery',
      'orders.o_shop',
      (key) =>
        whereExists(orders(), orders('country').where(key, 'in', db.selectFrom('line').select('l_shop'))),
    ],
    [
      'a join of equal key names',
      'orders.o_shop',
      (key) => orders().innerJoin('parcel', 'parcel.o_shop', key),
    ],
  ])('names the table that a key needs in %s, and that advice works', async (_, qualified, queryWith) => {
    expect(await failure(queryWith('o_shop'))).toMatchObject({
      code: 'DAL_CROSS_SHARD_QUERY',
      message: expect.stringContaining(`needs the name of its table; write ${qualified}`),
    })
    await expect(preview(queryWith(qualified))).resolves.toHaveProperty('statements')
  })

  it.each([
    ['orders and stock are not bound', () => orders().innerJoin('stock', 'orders.o_shop', 'stock.s_shop')],
    [
      'stock and orders are not bound',
      () => whereExists(orders(), orders('stock').whereRef('s_shop', '=', 'o_shop')),
    ],
    ['have different types', () => orders().innerJoin('review', 'review.r_shop', 'orders.o_shop')],
    [
      'raw SQL is not used for routing; compare line.l_shop',
      () => orders().innerJoin('line', (join) => join.on(sql`l_shop = o_shop`)),
    ],
    [
      'the derived table d is not used for routing',
      () => orders().leftJoin(db.selectFrom('line').selectAll().as('d'), 'd.l_shop', 'orders.o_shop'),
    ],
    [
      'write the WITH as one derived table',
      () =>
        db
          .with('w', () => orders())
          .selectFrom(['w', 'w as again'])
          .selectAll(),
    ],
    ['one value of o_shop, or run separate', () => whereExists(orders('country'), orders())],
    ['join it on that key', () => whereExists(orders(), lines('l_shop', 'qty'))],
  ])('says: %s', async (advice, query) => {
    expect(await failure(query())).toMatchObject({
      code: 'DAL_CROSS_SHARD_QUERY',
      message: expect.stringContaining(advice),
    })
  })

  const doubled = (alias) => db.selectFrom('orders').select((eb) => eb('qty', '*', 2).as(alias))
  const plusOne = (name) => (eb) => eb(name, '+', 1)
  const numbered = (query, key) =>
    query.select((eb) =>
      eb.fn
        .countAll()
        .over((over) => over.partitionBy(key))
        .as('n'),
    )
  const derived = (query) => db.selectFrom(query.as('d'))

  it.each([
    [
      '; write orders.qty if you mean the column',
      () => doubled('qty').orderBy(plusOne('qty')),
      () => doubled('qty').orderBy(plusOne('orders.qty')),
    ],
    [
      '; repeat the expression of the alias',
      () => doubled('twice').orderBy(plusOne('twice')),
      () => doubled('twice').orderBy((eb) => eb(eb('qty', '*', 2), '+', 1)),
    ],
    [
      'partition it by the shard key, orders.o_shop',
      () => numbered(doubled('o_shop'), 'o_shop'),
      () => numbered(doubled('o_shop'), 'orders.o_shop'),
    ],
    [
      'move it into the SELECT that reads the sharded table',
      () => numbered(derived(db.selectFrom('orders').selectAll()), 'd.o_shop'),
      () => derived(numbered(db.selectFrom('orders'), 'o_shop')).select('n'),
    ],
    [
      'use DISTINCT only in a count',
      () => db.selectFrom('orders').select((eb) => eb.fn.sum('qty').distinct().as('n')),
      () => db.selectFrom('orders').select((eb) => eb.fn.count('qty').distinct().as('n')),
    ],
  ])('says "%s" for a merge, and that advice works', async (advice, refused, advised) => {
    expect(await failure(refused())).toMatchObject({
      code: 'DAL_MERGE_UNSUPPORTED',
      message: expect.stringContaining(advice),
    })
    await expect(advised().execute()).resolves.toBeInstanceOf(Array)
  })
})

describe('options', () => {
  const made = databases('sqlite')
  const sources = { ds0: 'sqlite:a.db', ds1: 'sqlite:b.db' }
  const withTable = (orders) => () => sharded({ sources, tables: { orders } })

  it.each([
    [() => dialect(undefined), /url is undefined/],
    [() => dialect('oracle://scott:tiger@host/db'), /^(?!.*tiger).*oracle:/],
    [() => dialect('sqlite:a.db', { columns: { n: 'int' } }), /columns\.n/],
    [() => dialect('sqlite:a.db', { poolsize: 1 }), /no option "poolsize"/],
    [() => dialect({ primary: 'sqlite:a.db', replicas: ['sqlite:b.db'] }), /only replicas of/],
    [() => sharded({ sources: {}, tables: {} }), /1 to 256 sources/],
    [() => sharded({ sources: { ...sources, ds2: 'postgres://a/b' }, tables: {} }), /a sqlite URL/],
    [() => sharded({ sources: { ds0: 'mssql://a/b' }, tables: {} }), /the engine is "mssql"/],
    [() => sharded({ sources, tables: {}, crossSourceWrites: true }), /crossSourceWrites/],
    [
      () => sharded({ sources, tables: { orders: { key: 'a' }, orders_0: 'broadcast' } }),
      /actual table of orders/,
    ],
    [withTable({}), /orders\.key/],
    [withTable({ key: 'a', boundTo: 'orders' }), /boundTo/],
    [withTable({ key: 'a', boundTo: 'none' }), /boundTo/],
    [withTable({ key: 'a', tablesPerSource: 2, ranges: [] }), /only one of/],
    [
      withTable({
        key: 'a',
        ranges: [
          { below: 2, source: 'ds0' },
          { below: 1, source: 'ds1' },
        ],
      }),
      /ranges\[1\]\.below/,
    ],
    [withTable({ key: 'a', interval: { unit: 'month', from: '2026-02-01', to: '2026-01-01' } }), /interval/],
    [withTable({ key: 'a', id: { column: 'id', from: Promise.resolve() } }), /await it first/],
    [withTable({ source: 'ds9' }), /ds0, ds1/],
    [() => route({ key: undefined }), /key is undefined/],
  ])('%# is refused: %s', (make, message) => {
    expect(make).toThrow(message)
    expect(make).toThrow(expect.objectContaining({ code: expect.stringMatching(/^OPTION_/) }))
  })

  it('refuses a preview without shards, and an array where only PostgreSQL has one', async () => {
    const db = made.plain(made.file())
    expect(await failure(() => preview(db.selectFrom('a').selectAll()))).toMatchObject({
      code: 'OPTION_INVALID',
    })
    expect(await failure(() => sql`select ${[1]}`.execute(db))).toMatchObject({ code: 'DAL_UNSUPPORTED' })
  })

  it('keeps a column named __proto__ a column', async () => {
    const db = made.plain(made.file(), { columns: { ['__proto__']: 'json' } })
    const { rows } = await sql`select '{"admin":true}' as "__proto__"`.execute(db)
    expect(rows[0].admin).toBeUndefined()
  })
})
