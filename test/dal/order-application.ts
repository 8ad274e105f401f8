// The statements of a small order application, sent to shards and to one database.
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { databases, failure, streamed } from './databases.ts'
import { randomOf } from './random-statements.ts'

const BOUND = { key: 'buyer', boundTo: 'buyers' }
const TABLES = {
  buyers: { key: 'id', tablesPerSource: 2 },
  purchases: BOUND,
  entries: BOUND,
  history: BOUND,
  articles: 'broadcast',
  visits: { key: 'at', interval: { unit: 'month', from: '2026-01-01', to: '2026-05-01' } },
}
const STAGES = ['open', 'paid', 'Sent', 'cancelled']
const NAMES = ['ida', 'Ida', 'Ödön', 'otto', 'Zoe', 'émil', '王芳', '', null]
const dayOf = (n) => new Date(Date.UTC(2026, 0, 1 + n))

async function fill(db, engine) {
  if (engine === 'postgres') await db.schema.createType('stage').asEnum(STAGES).execute()
  const stage =
    { postgres: sql`stage`, sqlite: 'text' }[engine] ?? sql`enum(${sql.join(STAGES.map(sql.lit))})`
  const [int, text, money, time] = ['integer', 'varchar(30)', 'decimal(10, 2)', 'timestamptz']
  const random = randomOf(5)
  // SQLite adds decimals as doubles, which is exact for quarters.
  const amount = () => (random.below(800) / 4).toFixed(2)
  const create = async (table, types, primaryKey, count, rowOf) => {
    const builder = Object.entries(types).reduce(
      (each, [name, type]) => each.addColumn(name, type),
      db.schema.createTable(table),
    )
    await builder.addPrimaryKeyConstraint(`${table}_key`, primaryKey).execute()
    const rows = Array.from({ length: count }, (_, id) => ({ id, ...rowOf(id) }))
    if (count > 0) await db.insertInto(table).values(rows).execute()
  }
  await create('buyers', { id: int, name: text, email: text }, ['id'], 14, (id) => ({
    name: NAMES[id % NAMES.length],
    email: `B${id}@example.com`,
  }))
  await create('articles', { id: int, title: text, stock: int, changed: time }, ['id'], 7, (id) => ({
    title: `article ${id}`,
    stock: 50,
  }))
  const purchase = {
    id: int,
    buyer: int,
    status: text,
    stage,
    total: money,
    voucher: int,
    at: time,
    extra: 'jsonb',
  }
  await create('purchases', purchase, ['buyer', 'id'], 72, (id) => ({
    buyer: id % 12,
    status: random.pick(STAGES),
    stage: random.pick(STAGES),
    total: amount(),
    voucher: random.pick([null, null, 0, 1]),
    at: dayOf(id),
    extra: { channel: random.pick(['web', 'app']) },
  }))
  const entry = { id: int, buyer: int, purchase: int, article: int, count: int, price: money }
  await create('entries', entry, ['buyer', 'id'], 120, (id) => ({
    buyer: id % 12,
    purchase: id % 72,
    article: random.below(6),
    count: 1 + random.below(4),
    price: amount(),
  }))
  await create('history', { id: int, buyer: int }, ['buyer', 'id'], 0)
  await create('vouchers', { id: int }, ['id'], 2, () => ({}))
  await create('visits', { id: int, at: time }, ['at', 'id'], 30, (id) => ({ at: dayOf(3 * id) }))
}

export function orderApplication(engine) {
  describe(`an order application on ${engine}`, () => {
    const made = databases(engine, { locale: 'en-US' })
    let one: Kysely<unknown>
    let shards: Kysely<unknown>
    beforeAll(async () => {
      one = made.plain(await made.url())
      shards = made.sharded({
        sources: await made.sources(),
        tables: TABLES,
        crossSourceWrites: 'best-effort',
      })
      await Promise.all([one, shards].map((db) => fill(db, engine)))
    })

    const purchases = (db) => db.selectFrom('purchases')
    const ids = (db) => purchases(db).select('purchases.id')
    const countAs = (name) => (eb) => eb.fn.countAll().as(name)
    const month =
      { postgres: sql`date_trunc('month', at)`, sqlite: sql`strftime('%Y-%m', at)` }[engine] ??
      sql`date_format(at, '%Y-%m')`
    const channel =
      engine === 'postgres'
        ? sql`extra->>'channel'`
        : engine === 'sqlite'
          ? sql`extra->>'$.channel'`
          : sql`json_unquote(json_extract(extra, '$.channel'))`
    const integer = engine === 'postgres' || engine === 'sqlite' ? 'integer' : sql`signed`

    it.each(
      Object.entries({
        'one purchase of a buyer': (db) =>
          purchases(db).selectAll().where('buyer', '=', 4).where('id', '=', 16),
        'a purchase by its id alone': (db) => purchases(db).selectAll().where('id', '=', 16),
        "a page of a buyer's purchases": (db) =>
          ids(db).where('buyer', '=', 4).orderBy('at', 'desc').limit(3).offset(1),
        "a buyer's purchases with the number of their entries": (db) =>
          ids(db)
            .select((eb) =>
              eb
                .selectFrom('entries')
                .select(countAs('n'))
                .whereRef('entries.buyer', '=', 'purchases.buyer')
                .whereRef('purchase', '=', 'purchases.id')
                .as('n'),
            )
            .where('buyer', '=', 4)
            .orderBy('id'),
        'the latest purchases with their buyer from a subquery': (db) =>
          ids(db)
            .select((eb) =>
              eb
                .selectFrom('buyers')
                .select('email')
                .whereRef('buyers.id', '=', 'purchases.buyer')
                .as('email'),
            )
            .orderBy('at', 'desc')
            .limit(8),
        'a page of purchases joined with their buyers': (db) =>
          purchases(db)
            .innerJoin('buyers', 'buyers.id', 'buyer')
            .selectAll('purchases')
            .select('email')
            .orderBy('at')
            .limit(8)
            .offset(8),
        'the page after a cursor': (db) =>
          ids(db)
            .where((eb) => eb(eb.refTuple('at', 'id'), '<', eb.tuple(dayOf(40), 40)))
            .orderBy('at', 'desc')
            .limit(6),
        'the number of paid purchases': (db) =>
          purchases(db).select(countAs('n')).where('status', '=', 'paid'),
        'a count cast to an integer': (db) =>
          purchases(db).select((eb) => eb.cast(eb.fn.countAll(), integer).as('n')),
        'the number of rows of a subquery': (db) =>
          db.selectFrom(ids(db).where('total', '>', 90).orderBy('at').as('found')).select(countAs('n')),
        'buyers by name': (db) =>
          db.selectFrom('buyers').select('name').orderBy('name').orderBy('id').limit(11),
        'a buyer by email': (db) =>
          db
            .selectFrom('buyers')
            .selectAll()
            .where((eb) => eb.fn('lower', ['email']), '=', 'b4@example.com'),
        'purchases for each status': (db) =>
          purchases(db)
            .select(['status', countAs('n')])
            .groupBy('status')
            .orderBy('status'),
        'purchases in the order of an enum': (db) => ids(db).orderBy('stage').orderBy('id').limit(40),
        'revenue for each month': (db) =>
          purchases(db)
            .select((eb) => [month.as('m'), eb.fn.sum('total').as('revenue')])
            .groupBy('m')
            .orderBy('m'),
        'a rounded average': (db) =>
          purchases(db).select((eb) => eb.fn('round', [eb.fn.avg('total'), sql.lit(2)]).as('mean')),
        'a sum in raw SQL': (db) => db.selectFrom('entries').select(sql`sum(count * price)`.as('revenue')),
        'a conditional sum': (db) =>
          purchases(db).select((eb) =>
            eb.fn.sum(eb.case().when('status', '=', 'paid').then(eb.ref('total')).else(0).end()).as('paid'),
          ),
        'the best buyers': (db) =>
          purchases(db)
            .select((eb) => ['buyer', eb.fn.sum('total').as('spent')])
            .groupBy('buyer')
            .having((eb) => eb.fn.count('voucher'), '>', 1)
            .orderBy('spent', 'desc')
            .orderBy('buyer')
            .limit(4),
        'the best articles with their titles': (db) =>
          db
            .selectFrom('entries')
            .innerJoin('articles', 'articles.id', 'article')
            .select((eb) => ['title', eb.fn.sum('count').as('sold')])
            .groupBy('articles.id')
            .orderBy('sold', 'desc')
            .orderBy('title')
            .limit(4),
        'articles above a revenue that is given as text': (db) =>
          db
            .selectFrom('entries')
            .select('article')
            .groupBy('article')
            .having((eb) => eb.fn.sum('price'), engine === 'sqlite' ? '<' : '>', '2000.00')
            .orderBy('article'),
        'the number of different buyers': (db) =>
          purchases(db).select((eb) => eb.fn.count('buyer').distinct().as('n')),
        'buyers without a purchase': (db) =>
          db
            .selectFrom('buyers')
            .select('id')
            .where((eb) => eb.not(eb.exists(ids(eb).whereRef('purchases.buyer', '=', 'buyers.id'))))
            .orderBy('id'),
        'the latest purchase of each buyer': (db) =>
          db
            .with('ranked', (inner) =>
              ids(inner).select((eb) =>
                eb.fn
                  .agg('row_number')
                  .over((over) => over.partitionBy('buyer').orderBy('at', 'desc'))
                  .as('place'),
              ),
            )
            .selectFrom('ranked')
            .select('id')
            .where('place', '=', 1)
            .orderBy('id'),
        'the running total of a buyer': (db) =>
          purchases(db)
            .select((eb) =>
              eb.fn
                .sum('total')
                .over((over) => over.orderBy('id'))
                .as('total'),
            )
            .where('buyer', '=', 4)
            .orderBy('id'),
        'a filter on JSON': (db) => ids(db).where(channel, '=', 'app').orderBy('id').limit(6),
      }),
    )('reads %s as one database does, also as a stream', async (_, query) => {
      const expected = await query(one).execute()
      expect(expected).not.toEqual([])
      expect(await query(shards).execute()).toEqual(expected)
      expect(await streamed(query(shards))).toEqual(expected)
    })

    const rowsOf = (buyers, total) => buyers.map((buyer) => ({ id: 500, buyer, total }))
    it.each([
      [
        'inserts a batch',
        'purchases',
        (db) =>
          db
            .insertInto('purchases')
            .values(rowsOf([1, 2, 3], '1.00'))
            .returning('buyer'),
      ],
      [
        'upserts a batch',
        'purchases',
        (db) =>
          db
            .insertInto('purchases')
            .values(rowsOf([3, 7], '2.00'))
            .onConflict((conflict) =>
              conflict.columns(['buyer', 'id']).doUpdateSet((eb) => ({ total: eb.ref('excluded.total') })),
            ),
      ],
      [
        'updates by id and earlier value',
        'purchases',
        (db) => db.updateTable('purchases').set('voucher', 9).where('id', '=', 8).where('at', '=', dayOf(8)),
      ],
      [
        'saves a row with its key',
        'purchases',
        (db) =>
          db
            .updateTable('purchases')
            .set({ buyer: 4, status: 'void' })
            .where('buyer', '=', 4)
            .where('id', '=', 16),
      ],
      [
        'expires old purchases',
        'purchases',
        (db) => db.updateTable('purchases').set('status', 'expired').where('at', '<', dayOf(20)),
      ],
      [
        "copies a buyer's purchases",
        'history',
        (db) =>
          db
            .insertInto('history')
            .columns(['id', 'buyer'])
            .expression(ids(db).select('buyer').where('buyer', '=', 4)),
      ],
      ['deletes old visits', 'visits', (db) => db.deleteFrom('visits').where('at', '<', dayOf(40))],
    ])('%s as one database does', async (_, table, query) => {
      const contents = (db) =>
        db.selectFrom(table).selectAll().orderBy('id').orderBy(TABLES[table].key).execute()
      const before = await contents(one)
      const run = async (db) => [
        (await query(db).execute()).map(({ insertId: _, ...result }) => result),
        await contents(db),
      ]
      const expected = await run(one)
      expect(expected[1]).not.toEqual(before)
      expect(await run(shards)).toEqual(expected)
    })

    it.each([
      [
        'a join that leaves out the key',
        'DAL_CROSS_SHARD_QUERY',
        (db) => ids(db).innerJoin('entries', 'purchase', 'purchases.id').where('purchases.buyer', '=', 4),
      ],
      [
        'a left join from a broadcast table',
        'DAL_CROSS_SHARD_QUERY',
        (db) => db.selectFrom('articles').leftJoin('entries', 'article', 'articles.id').select('title'),
      ],
      [
        'a join with an unsharded table',
        'DAL_CROSS_SHARD_QUERY',
        (db) => ids(db).innerJoin('vouchers', 'vouchers.id', 'voucher'),
      ],
      [
        'a window over all rows',
        'DAL_MERGE_UNSUPPORTED',
        (db) =>
          ids(db)
            .select((eb) => eb.fn.countAll().over().as('n'))
            .limit(5),
      ],
      [
        'claiming rows with a lock',
        'DAL_MERGE_UNSUPPORTED',
        (db) => ids(db).limit(5).forUpdate().skipLocked(),
      ],
      ['a schema name', 'DAL_UNSUPPORTED', (db) => ids(db.withSchema('public')).where('buyer', '=', 4)],
      [
        'the time of the server in a broadcast table',
        'DAL_BROADCAST_WRITE',
        (db) => db.updateTable('articles').set('changed', sql`now()`),
      ],
    ])('refuses %s with %s', async (_, code, query) => {
      expect(await failure(query(shards))).toMatchObject({ code })
    })
  })
}
