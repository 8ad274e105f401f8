import fc from 'fast-check'
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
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

describe('options', () => {
  const made = databases('sqlite')
  const sources = { ds0: 'sqlite:a.db', ds1: 'sqlite:b.db' }
  const withTable = (orders) => () => sharded({ sources, tables: { orders } })

  it.each([
    [() => dialect(undefined), /url is undefined/],
    [() => dialect('oracle://scott:tiger@host/db'), /^(?!.*tiger).*oracle:/],
    [() => dialect('sqlite:a.db', { columns: { n: 'int' } }), /columns\.n/],
    [() => dialect('sqlite:a.db', { poolsize: 1 }), /no option "poolsize"/],
    [() => dialect({ primary: 'mysql://a/b', replicas: ['mysql://c/b'] }), /only PostgreSQL/],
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
