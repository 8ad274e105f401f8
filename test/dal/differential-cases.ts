// The fixed cases of the differential test: what shards cannot answer, how to write it instead, and the queries of the manual.
import { Migrator, sql } from 'kysely'
import { jsonArrayFrom } from 'kysely/helpers/postgres'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { Connection } from '../../src/dal/runtime/connection.ts'
import { firstSeed } from '../effort.ts'
import { failure, streamed } from './databases.ts'
import { randomOf } from './random-statements.ts'

const TABLES = {
  orders: { key: 'user_id', tablesPerSource: 2 },
  items: { key: 'user_id', boundTo: 'orders' },
  ...Object.fromEntries(
    ['date', 'timestamp', 'time', 'boolean', 'decimal'].map((type) => [
      `by_${type}`,
      { key: 'user_id', tablesPerSource: 2 },
    ]),
  ),
  rates: 'broadcast',
  tickets: { source: 'ds1' },
}
/** Users whose rows are in the first and in the second source. */
const [IN_DS0, IN_DS1] = [1, 7]
const TITLES = ['one keyboard', 'a mouse', 'a screen', 'keyboard keyboard keyboard', 'a desk', 'a lamp']

const rowsOf = async (query) => (await query.execute()).map((row) => ({ ...row }))

export function differentialCases(engine, made) {
  describe('fixed cases', () => {
    const isMysql = engine === 'mysql' || engine === 'mariadb'
    const shared = {}

    /** `work` gets a database, and returns a promise of its result. */
    async function expectSame(work) {
      const expected = await work(shared.one)
      expect(await work(shared.shards), String(work)).toEqual(expected)
      return expected
    }

    /** One database answers the work, and the shards refuse it with this advice. */
    async function expectRefused(work, code, advice) {
      await work(shared.one)
      expect(await failure(() => work(shared.shards)), String(work)).toMatchObject({
        code,
        message: expect.stringContaining(advice),
      })
    }

    /** Runs `work` in a transaction that is rolled back. */
    const tentatively = (work) => async (db) => {
      const tx = await db.startTransaction().execute()
      return work(tx).finally(() => tx.rollback().execute())
    }

    beforeAll(async () => {
      shared.one = made.plain(await made.url())
      shared.shards = made.sharded({
        sources: await made.sources(),
        tables: TABLES,
        crossSourceWrites: 'best-effort',
      })

      for (const db of [shared.one, shared.shards]) {
        const create = (table, ...integers) =>
          integers.reduce((builder, name) => builder.addColumn(name, 'integer'), db.schema.createTable(table))
        await create('orders', 'user_id', 'id', 'cents', '金额')
          .addColumn('title', 'varchar(100)')
          .addPrimaryKeyConstraint('orders_key', ['user_id', 'id'])
          .execute()
        await create('items', 'user_id', 'qty').execute()
        await create('rates', 'id', 'n').execute()
        for (const table of ['invoices', 'tickets'])
          await create(table, 'n')
            .addColumn('id', engine === 'postgres' ? 'serial' : 'integer', (column) =>
              engine === 'postgres' ? column.primaryKey() : column.primaryKey().autoIncrement(),
            )
            .execute()

        const users = [1, 2, 3, 7, 7, 12]
        const orders = users.map((user_id, id) => ({
          user_id,
          id,
          cents: 10 * id,
          金额: id,
          title: TITLES[id],
        }))
        await db.insertInto('orders').values(orders).execute()
        await db
          .insertInto('items')
          .values([1, 7, 7].map((user_id, qty) => ({ user_id, qty })))
          .execute()
        await db.insertInto('rates').values({ id: 1, n: 5 }).execute()
        if (isMysql)
          await sql`create fulltext index by_title on ${sql.table('orders')} (title)`.execute(
            db === shared.one ? db : db.withPlugin(route({ everyShard: true })),
          )
      }
    })

    it('answers the queries of the manual', async () => {
      const orders = (db) => db.selectFrom('orders')
      const listed = (db) => orders(db).select('orders.id').orderBy('orders.id')
      const total = (eb) => eb.fn.sum('cents').as('total')
      const perUser = (db) =>
        orders(db)
          .select((eb) => ['user_id', total(eb)])
          .groupBy('user_id')
      const itemsOfUser = (eb) => eb.selectFrom('items').whereRef('items.user_id', '=', 'orders.user_id')

      for (const query of [
        (db) => perUser(db).orderBy('total', 'desc').limit(2),
        (db) => listed(db).where('user_id', '=', 7),
        (db) => listed(db).where('user_id', 'in', [1, 7]).forUpdate(),
        (db) => listed(db).limit(2).offset(1),
        (db) => orders(db).select('user_id').distinct().orderBy('user_id'),
        (db) => orders(db).select(sql`round(avg(cents), 2)`.as('mean')),
        (db) =>
          orders(db).select((eb) => [eb.fn.count('user_id').distinct().as('users'), sql`max(id)`.as('top')]),
        (db) => perUser(db).having((eb) => eb.fn.countAll(), '>', 1),
        (db) =>
          listed(db).select((eb) =>
            eb.fn
              .sum('cents')
              .over((over) => over.partitionBy('user_id'))
              .as('all'),
          ),
        (db) =>
          listed(db)
            .innerJoin('items', 'items.user_id', 'orders.user_id')
            .leftJoin('rates', 'rates.id', 'items.qty')
            .select(['qty', 'n'])
            .orderBy('qty'),
        (db) => listed(db).select((eb) => itemsOfUser(eb).select(eb.fn.sum('qty').as('n')).as('n')),
        (db) => listed(db).select((eb) => itemsOfUser(eb).select(sql`max(qty * cents)`.as('n')).as('n')),
        (db) => listed(db).select((eb) => eb.selectFrom('rates').select(eb.fn.max('id').as('n')).as('n')),
        (db) => listed(db).where((eb) => eb.exists(itemsOfUser(eb).select('qty'))),
        (db) => listed(db).where('user_id', 'in', db.selectFrom('items').select('user_id')),
        (db) => db.selectFrom(perUser(db).as('sums')).selectAll().orderBy('user_id'),
        (db) => db.with('sums', perUser).selectFrom('sums').selectAll().orderBy('user_id'),
        (db) => listed(db).select(sql`${sql.ref('orders.cents')} + 1`.as('next')),
        (db) => listed(db).select(sql`(select count(*) from rates where n < cents)`.as('n')),
      ])
        await expectSame((db) => rowsOf(query(db)))

      await expectSame(
        tentatively(async (tx) => {
          for (const user of [IN_DS0, IN_DS1])
            await tx
              .updateTable('orders')
              .set((eb) => ({ cents: eb('cents', '+', 30) }))
              .where('user_id', '=', user)
              .execute()
          const hinted = tx.withPlugin(route({ key: 7 }))
          return (
            await sql`select cents from ${sql.table('orders')} where user_id = ${7} order by id`.execute(
              hinted,
            )
          ).rows
        }),
      )
    })

    it('refuses an aggregate in a subquery whose columns may be those of the outer query', async () => {
      const select = (subquery) => (db) =>
        rowsOf(db.selectFrom('orders as o').select((eb) => subquery(eb).as('v')))
      const inRaw = (call) => select(() => sql.raw(`(select ${call} from rates r)`))
      const concat = engine === 'postgres' ? 'array_agg' : 'group_concat'
      const quoted = isMysql ? '`cents`' : '"cents"'
      const renamed = (db) => db.selectFrom('orders').select('cents as price').as('t')

      for (const work of [
        ...['max(cents)', `max(${quoted})`, 'max(金额)', 'sum(abs(o.id) + 1)', `${concat}(cents)`].map(inRaw),
        select(() => sql`(select max(id) from (select 1 as n) as one)`),
        select(() => sql`(select sum(${sql.ref('o.cents')} * 2) from rates)`),
        select((eb) => eb.selectFrom('rates').select(eb.fn(concat, ['cents']).as('v'))),
        select((eb) => eb.selectFrom(sql`(select 1 as n)`.as('one')).select(eb.fn.max('cents').as('v'))),
        (db) => rowsOf(db.selectFrom(renamed).select(sql`(select max(price) from rates)`.as('v'))),
        ...(engine === 'postgres'
          ? [
              'count(*) filter (where cents > 0)',
              'count(o.*)',
              'corr(cents, o.id)',
              'sum(o.id * (select k.n from rates k))',
            ].map(inRaw)
          : []),
      ])
        await expectRefused(work, 'DAL_MERGE_UNSUPPORTED', "qualify them with the subquery's own table")

      const sorted = (work) => async (db) => (await work(db)).map(({ v }) => String(v)).sort()
      for (const call of ['count(*)', 'sum(n)', 'max(r.id)', 'sum(r.n * cents)', "max(length('cents'))"])
        await expectSame(sorted(inRaw(call)))
      await expectSame((db) => rowsOf(db.selectFrom('orders').select(sql`max(cents)`.as('v'))))
      await expectSame((db) =>
        rowsOf(
          db
            .selectFrom('orders')
            .select(sql`(select max(cents) from rates)`.as('v'))
            .where('user_id', '=', 7),
        ),
      )
    })

    if (engine === 'postgres')
      it("knows an aggregate of the builder by any name, and the alias of Kysely's JSON helper", async () => {
        for (const db of [shared.one, shared.shards.withPlugin(route({ everyShard: true }))])
          await sql`create aggregate top(int) (sfunc = int4larger, stype = int)`.execute(db)
        const top = (column) => (db) =>
          rowsOf(
            db.selectFrom('orders').select((eb) =>
              eb
                .selectFrom('rates')
                .select(eb.fn.agg('top', [column]).as('v'))
                .as('v'),
            ),
          )
        await expectRefused(top('orders.cents'), 'DAL_MERGE_UNSUPPORTED', 'qualify them')
        await expectSame(top('n'))

        await expectSame((db) =>
          rowsOf(
            db
              .selectFrom('orders')
              .innerJoin(sql`(values (1), (7))`.as(sql`v(id)`), 'v.id', 'orders.user_id')
              .select((eb) => jsonArrayFrom(eb.selectFrom('rates').select('n')).as('all')),
          ),
        )
      })

    it('inserts a batch once if times, booleans or decimals tell its rows apart', async () => {
      const at = (ms) => new Date(Date.UTC(2026, 0, 1) + ms)
      const spy = vi.spyOn(Connection.prototype, 'writeAtomically')
      onTestFinished(() => spy.mockRestore())

      // The engine rounds the last values. On MySQL, an insert cannot return a row whose key was rounded.
      const rounded = (value) => (isMysql ? [] : [value])
      for (const [type, values] of [
        ['date', [at(0), at(86_400_000), ...rounded(at(2.5 * 86_400_000))]],
        ['timestamp(0)', [at(0), at(1_000), ...rounded(at(5_700))]],
        ['time', ['08:00:00', '08:30', '09:00:00']],
        ['boolean', [false, true]],
        ['decimal(8, 2)', ['1.01', 1.02, ...rounded('1.126')]],
      ]) {
        const table = `by_${type.split('(')[0]}`
        const work = async (db) => {
          await db.schema
            .createTable(table)
            .addColumn('user_id', 'integer')
            .addColumn('v', type)
            .addColumn('n', 'integer')
            .addPrimaryKeyConstraint(`${table}_key`, ['user_id', 'v'])
            .execute()
          const rows = values
            .flatMap((v) => [IN_DS0, IN_DS1].map((user_id) => ({ user_id, v })))
            .map((row, n) => ({ ...row, n }))
          await db.insertInto(table).values([rows[0], rows[3]]).execute()

          spy.mockClear()
          const insert = db.insertInto(table).values(rows)
          const returned = await rowsOf(
            insert.onConflict((on) => on.columns(['user_id', 'v']).doNothing()).returning('n'),
          )
          if (db === shared.shards) expect(spy, type).toHaveBeenCalledTimes(1)
          return returned
        }
        await expectSame(work)
      }
    })

    it('returns the rows of a batch in its order, whichever a conflict skips', async () => {
      const random = randomOf(firstSeed)
      const conflicts = [
        (insert) => insert.onConflict((on) => on.doNothing()),
        (insert) =>
          insert.onConflict((on) =>
            on.columns(['user_id', 'id']).doUpdateSet({ title: 'new' }).where('orders.cents', '>', 20),
          ),
        ...(isMysql ? [(insert) => insert.ignore()] : []),
      ]
      const all = [1, 2, 3, 7, 12].flatMap((user_id) => [0, 1, 2, 3, 4, 5].map((id) => ({ user_id, id })))

      for (const conflict of conflicts) {
        const left = [...all]
        const batch = all.flatMap(() => left.splice(random.pick([...left.keys()]), 1))
        const insert = (db) =>
          conflict(db.insertInto('orders').values(batch.map((row, cents) => ({ ...row, cents }))))
        const work = async (db) => [
          await rowsOf(insert(db).returning('cents')),
          await rowsOf(db.selectFrom('orders').selectAll().orderBy('user_id').orderBy('id')),
        ]
        const [returned] = await expectSame(tentatively(work))
        expect(returned.length).toBeLessThan(batch.length)
      }

      // The key of the last row is that of an earlier one, so the result fits either, and the insert is repeated.
      const batch = [
        [7, 50],
        [1, 51],
        [7, 3],
        [1, 0],
        [7, 52],
        [1, 53],
        [7, 52],
      ].map(([user_id, id]) => ({ user_id, id }))
      const insert = (db, rows) => conflicts[0](db.insertInto('orders').values(rows)).returningAll()
      const work = (db) =>
        rowsOf(insert(db, batch)).finally(() => db.deleteFrom('orders').where('id', '>=', 50).execute())
      for (const each of [work, tentatively(work)])
        expect((await expectSame(each)).map(({ id }) => id)).toEqual([50, 51, 52, 53])

      const spy = vi.spyOn(Connection.prototype, 'writeAtomically')
      onTestFinished(() => spy.mockRestore())
      for (const [rows, attempts] of [
        [batch.slice(0, -1), 1],
        [batch, 2],
      ]) {
        spy.mockClear()
        await tentatively((tx) => rowsOf(insert(tx, rows)))(shared.shards)
        expect(spy).toHaveBeenCalledTimes(attempts)
      }
    })

    const read = async (db, call, user) => {
      const query =
        user === undefined
          ? db.selectNoFrom(sql.raw(call).as('v'))
          : db.selectFrom('orders').select(sql.raw(call).as('v')).where('user_id', '=', user)
      return String((await query.executeTakeFirst()).v)
    }
    const add = (db, table) => db.insertInto(table).values({ n: 1 }).execute()
    const touch = (db, ...users) =>
      db.updateTable('orders').set({ cents: sql`cents + 1` }).where('user_id', 'in', users).execute()
    const lastId = { postgres: 'lastval()', sqlite: 'last_insert_rowid()' }[engine] ?? 'last_insert_id()'

    it('reads the last id only in the session that has generated it', async () => {
      const readAfter = (tables, user) =>
        tentatively(async (tx) => {
          for (const table of tables) await add(tx, table)
          const { top } = await tx.selectFrom(tables.at(-1)).select(sql`max(id)`.as('top')).executeTakeFirst()
          return (await read(tx, lastId, user)) === String(top)
        })

      for (const work of [
        readAfter(['invoices']),
        readAfter(['tickets'], IN_DS1),
        readAfter(['tickets', 'invoices'], IN_DS0),
      ])
        expect(await expectSame(work)).toBe(true)
      for (const work of [
        readAfter(['tickets']),
        readAfter(['invoices'], IN_DS1),
        readAfter(['invoices', 'tickets']),
      ])
        await expectRefused(work, 'DAL_UNSUPPORTED', 'pass the insertId')

      // This insert generates no id, so one database still has that of the first.
      const withGivenId = tentatively(async (tx) => {
        await add(tx, 'tickets')
        await tx.insertInto('invoices').values({ id: 1_000 }).execute()
        return read(tx, lastId)
      })
      if (isMysql) await expectRefused(withGivenId, 'DAL_UNSUPPORTED', 'pass the insertId')

      const ofShardedRow = tentatively(async (tx) => {
        await tx.insertInto('items').values({ user_id: IN_DS0 }).execute()
        return read(tx, lastId)
      })
      if (engine === 'sqlite') await expectRefused(ofShardedRow, 'DAL_UNSUPPORTED', 'pass the insertId')
    })

    if (engine !== 'postgres')
      it('reads the count of a write only if one statement of the same session has made it', async () => {
        const count = isMysql ? 'row_count()' : 'changes()'
        const readAfter =
          (...writes) =>
          async (db) => {
            for (const users of writes) await touch(db, ...users)
            return read(db, count)
          }
        expect(await expectSame(tentatively(readAfter([IN_DS1], [IN_DS0])))).toBe('1')
        for (const work of [readAfter([IN_DS1]), readAfter([IN_DS0], [IN_DS1]), readAfter([IN_DS0, IN_DS1])])
          await expectRefused(tentatively(work), 'DAL_UNSUPPORTED', 'use the count in the result')

        // Outside a transaction, the session of a sharded table returns to its pool.
        await expectRefused(
          (db) => db.connection().execute(readAfter([IN_DS0])),
          'DAL_UNSUPPORTED',
          'use the count',
        )
      })

    if (engine !== 'sqlite')
      it('repeats a setting of a connection in each source, and refuses a statement that a computed one has missed', async () => {
        const [set, reset, value] = isMysql
          ? ['set @factor = 3', 'set @factor = null', '@factor']
          : [
              `set application_name = 'report'`,
              'reset application_name',
              `current_setting('application_name')`,
            ]
        const work =
          (user, setting = set) =>
          async (db) => {
            await sql.raw(setting).execute(db)
            return read(db, value, user).finally(() => sql.raw(reset).execute(db))
          }
        const onConnection = (work) => (db) => db.connection().execute(work)

        for (const within of [onConnection, tentatively])
          for (const user of [IN_DS0, IN_DS1]) await expectSame(within(work(user)))
        await expectSame(
          onConnection(async (db) => {
            await work(IN_DS1)(db)
            return (await read(db, value, IN_DS1)) === (await read(db, value, IN_DS0))
          }),
        )

        const computed = isMysql
          ? 'set @factor = abs(3)'
          : `select set_config('application_name', lower('A'), false)`
        await expectRefused(onConnection(work(IN_DS1, computed)), 'DAL_UNSUPPORTED', 'with constant values')
        await expectSame(onConnection(work(IN_DS0, computed)))
      })

    if (engine === 'postgres')
      it.each(['reset all', 'discard all'])('leaves no setting in any source after %s', async (reset) => {
        const tenant = `coalesce(current_setting('app.tenant', true), '')`
        await expectSame(async (db) => {
          await db.connection().execute(async (own) => {
            await sql`select set_config('app.tenant', 'acme', false)`.execute(own)
            await read(own, tenant, IN_DS1)
            await sql.raw(reset).execute(own)
          })
          return [await read(db, tenant, IN_DS0), await read(db, tenant, IN_DS1)]
        })
      })

    if (engine === 'postgres')
      it('gives a setting of the builder, and a setting before a schema change, to each source', async () => {
        const inBuilder = async (db) => {
          await db.selectNoFrom(db.fn('set_config', ['app.n', '7', false].map(sql.val)).as('x')).execute()
          return read(db, `current_setting('app.n', true)`, IN_DS1)
        }
        expect(await expectSame((db) => db.connection().execute(inBuilder))).toBe('7')

        const addAfter = (setting) => (db) =>
          db.connection().execute(async (db) => {
            await sql.raw(setting).execute(db)
            const items = db.schema.alterTable('items')
            await items
              .addColumn('at', 'timestamptz', (column) => column.defaultTo('2026-01-01 00:00'))
              .execute()
              .finally(() => sql`reset timezone`.execute(db))
            const rows = await rowsOf(db.selectFrom('items').select('at'))
            await items.dropColumn('at').execute()
            return rows
          })
        await expectSame(addAfter(`set timezone = 'Asia/Shanghai'`))
        await expectRefused(
          addAfter(`set timezone = 'Asia/Shanghai'; select 1`),
          'DAL_UNSUPPORTED',
          'send it alone',
        )
      })

    if (engine !== 'sqlite')
      it('lets a migration continue after limits of time and memory, and after a reset', async () => {
        const cases = isMysql
          ? [
              ['set @@session.lock_wait_timeout = 50, sort_buffer_size = pow(2, 18) div 1'],
              ['set foreign_key_checks = 1'],
            ]
          : [
              [`set local lock_timeout = '50s'`],
              [`set lock_timeout = '50s'; set statement_timeout = 0; select 1`],
              [`set maintenance_work_mem = '64MB'; select 1`],
              ['set enable_seqscan = on; select 1', 'reset enable_seqscan'],
            ]
        const up = (settings) => async (db) => {
          for (const setting of settings) await sql.raw(setting).execute(db)
          await db.schema.createIndex('by_qty').on('items').column('qty').execute()
          await db.updateTable('items').set({ qty: sql`qty` }).execute()
          const drop = db.schema.dropIndex('by_qty')
          await (isMysql ? drop.on('items') : drop).execute()
        }
        const migrations = Object.fromEntries(cases.map((settings, at) => [`m${at}`, { up: up(settings) }]))
        const provider = { getMigrations: async () => migrations }
        const migrator = new Migrator({ db: shared.shards, provider, migrationTableName: 'limits' })
        const { error, results } = await migrator.migrateToLatest()
        expect([error, results.length]).toEqual([undefined, cases.length])
      })

    if (engine !== 'sqlite')
      it('does not hold the setting of one migration against the next', async () => {
        const set = isMysql ? sql`set foreign_key_checks = 1` : sql`set enable_seqscan = on`
        const migrations = { a: { up: (db) => set.execute(db) }, b: { up: (db) => read(db, 'id', IN_DS1) } }
        const provider = { getMigrations: async () => migrations }
        const { error, results } = await new Migrator({ db: shared.shards, provider }).migrateToLatest()
        expect([error, results.length]).toEqual([undefined, 2])
      })

    if (!isMysql) return

    it('reads found_rows() and a user variable only in the session that has set them', async () => {
      const readAfter = (first, call, user) =>
        tentatively(async (tx) => {
          await read(tx, first, IN_DS1)
          return read(tx, call, user)
        })
      await expectRefused(readAfter('id', 'found_rows()'), 'DAL_UNSUPPORTED', 'count the rows')
      await expectRefused(readAfter('@last := user_id', '@LAST'), 'DAL_UNSUPPORTED', 'pass it as a parameter')
      for (const [assigned, name] of [
        ['@`last`', '@last'],
        ['@last', "@'last'"],
      ])
        await expectRefused(readAfter(`${assigned} := user_id`, name), 'DAL_UNSUPPORTED', 'as a parameter')
      expect(await expectSame(readAfter('@last := user_id', '@last', IN_DS1))).toBe('7')
      expect(await expectSame(readAfter('id', 'found_rows()', IN_DS1))).toBe('2')
      await expectSame(readAfter('@last := user_id', `length('@last found_rows()')`))
    })

    it('refuses a search whose result depends on relevance', async () => {
      const match = (mode = '') => sql`match (title) against (${'keyboard'} ${sql.raw(mode)})`
      const search = (db, mode) => db.selectFrom('orders').select('id').where(match(mode))
      const where = (db, ...condition) =>
        db
          .selectFrom('orders')
          .select('id')
          .where(...condition)
          .orderBy('id')

      for (const [query, advice] of [
        [(db) => search(db), 'add orderBy'],
        [(db) => search(db, 'in boolean mode').limit(1), 'add orderBy'],
        [(db) => search(db).limit(1), 'add orderBy'],
        [(db) => search(db).offset(1), 'add orderBy'],
        [(db) => search(db).distinct().limit(1), 'add orderBy'],
        [(db) => db.selectFrom(search(db).as('found')).selectAll().limit(1), 'add orderBy'],
        [(db) => search(db, 'with query expansion').orderBy('id'), 'leave out the expansion'],
        [(db) => where(db, match(), '>', 0.5), 'only as a condition'],
        [(db) => where(db, sql`1 <= round(${match('in boolean mode')})`), 'only as a condition'],
        [(db) => search(db).orderBy(match(), 'desc').limit(1), 'only as a condition'],
        [(db) => search(db).select(match().as('score')), 'only as a condition'],
        [(db) => db.deleteFrom('orders').where(match(), '<', 0.5), 'only as a condition'],
      ])
        await expectRefused(
          tentatively((tx) => query(tx).execute()),
          'DAL_MERGE_UNSUPPORTED',
          advice,
        )
      await expectRefused((db) => streamed(search(db).limit(1)), 'DAL_MERGE_UNSUPPORTED', 'add orderBy')

      for (const query of [
        (db) => search(db).orderBy('id').limit(1),
        (db) => search(db).where('user_id', '=', 7).limit(1),
        (db) =>
          search(db)
            .where('cents', '>=', 0)
            .where((eb) => eb.or([eb('id', '<', 9), eb.not(match())]))
            .orderBy('id'),
        (db) => where(db, match(), '>', 0),
        (db) => where(db, sql`cents >= 0 and (${match()} > 0 or id = 1)`),
        (db) => db.selectFrom('orders').select(sql`count(*)`.as('n')).where(match()).limit(1),
      ])
        expect(await expectSame((db) => rowsOf(query(db)))).not.toEqual([])

      const tested = (db) =>
        db
          .selectFrom('items')
          .select('user_id')
          .where('user_id', 'in', db.selectFrom('orders').select('user_id').where(match()))
      await expectSame(async (db) => (await rowsOf(tested(db))).map(({ user_id }) => user_id).sort())
      await expectSame(
        tentatively((tx) => tx.updateTable('orders').set({ cents: -1 }).where(match()).execute()),
      )
    })
  })
}
