// Corrections of a recorded placement by a rebalance, and changes of the type of an integer key.

import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { abortRebalance, rebalance, verify } from '../../src/dal/internal.ts'
import { CLI } from '../built-package.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { ITEM, keysBySource, range, TABLES, threeSources } from '../sql/clients/shards.ts'
import { node } from './commands.ts'
import { databases, failure } from './databases.ts'
import { runSql } from './rebalance.ts'
import { interrupt, tablesIn } from './rebalance-safety.ts'
import { count, KEYS } from './sharding.ts'

const ORDERS = { orders: { key: 'user_id' } }
const PRODUCTS = 'create table products (id integer primary key, name varchar(20))'
const ROWS = KEYS.map((user_id) => ({ user_id, id: user_id }))

const create = (db, name) =>
  db.schema.createTable(name).addColumn('user_id', 'integer').addColumn('id', 'integer')

export function corrections(engine) {
  // The gate runs the cases with these variants on PostgreSQL only.
  const variants = engine === 'mariadb' ? repeatsInDeepRun(engine) : [engine]

  describe(`corrections on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isMysql = engine === 'mysql' || engine === 'mariadb'

    /** Two sources that have recorded `tables`. */
    async function recorded(tables) {
      const sources = await made.sources()
      const optionsOf = (changed) => ({ sources, tables: changed, crossSourceWrites: 'best-effort' })
      const db = made.sharded(optionsOf(tables))
      await sql`select 1`.execute(db)

      const direct = Object.values(sources).map((url) => made.plain(url))
      const records = () =>
        Promise.all(direct.map((each) => each.selectFrom('fenbu_layout').selectAll().execute()))
      const refusal = async (changed) => {
        const before = await records()
        const error = await failure(() => rebalance(optionsOf({ ...tables, ...changed }), { dryRun: true }))
        expect([error.code, await records()]).toEqual(['DAL_REBALANCE_FAILED', before])
        return error.message
      }
      const correct = async (changed) => {
        expect(await rebalance(optionsOf(changed), { writersStopped: true })).toMatchObject({
          hasChanged: true,
        })
        expect(await rebalance(optionsOf(changed))).toMatchObject({ hasChanged: false })
        return made.sharded(optionsOf(changed))
      }
      const raw = (source, ...statements) => runSql(made, sources[source], ...statements)
      return { db, direct, optionsOf, records, refusal, correct, raw }
    }

    it.each(variants)(
      'changes or removes the entry of a missing table, and the key of a table whose rows stay',
      async () => {
        const typo = { key: 'userId' }
        const { db, optionsOf, correct } = await recorded({
          missing: typo,
          empty: typo,
          gone: typo,
          ...ORDERS,
        })
        for (const name of ['empty', 'orders']) await create(db, name).execute()
        await db.insertInto('orders').values(ROWS).execute()

        const tables = { missing: { key: 'user_id' }, empty: { key: 'user_id' }, orders: { key: 'id' } }
        const corrected = await correct(tables)
        for (const name of ['missing', 'gone']) await create(corrected, name).execute()
        for (const name of ['missing', 'empty', 'gone'])
          await corrected.insertInto(name).values(ROWS).execute()
        expect(await verify(optionsOf(tables))).toMatchObject(Array(3).fill({ rows: 4, misplacedRows: 0 }))
        expect(await failure(db.selectFrom('orders').selectAll())).toMatchObject({
          code: 'DAL_LAYOUT_MISMATCH',
        })
      },
    )

    it.each(variants)('gives an empty table any other placement, with its indexes', async () => {
      const key = { key: 'user_id', tablesPerSource: 2 }
      const { db, direct, correct } = await recorded({ a: key, b: 'broadcast', c: key, d: { source: 'ds0' } })
      const tables = { a: 'broadcast', b: key, c: { source: 'ds1' }, d: { source: 'ds1' }, e: key }
      for (const name of Object.keys(tables)) {
        await create(db, name).addPrimaryKeyConstraint(`key_${name}`, ['user_id', 'id']).execute()
        await db.schema.createIndex(`once_${name}`).unique().on(name).column('user_id').execute()
      }

      const corrected = await correct(tables)
      expect(await Promise.all(direct.map(tablesIn))).toEqual([
        ['a', 'b_0', 'b_1', 'e_0', 'e_1'],
        ['a', 'b_0', 'b_1', 'c', 'd', 'e_0', 'e_1'],
      ])
      for (const name of Object.keys(tables)) {
        await corrected.insertInto(name).values(ROWS).execute()
        const again = corrected.insertInto(name).values({ user_id: 7, id: 0 })
        expect(await failure(again)).toMatchObject({ code: 'DAL_UNIQUE_VIOLATION' })
      }
      for (const name of ['a', 'b']) {
        const drop = corrected.schema.dropIndex(`once_${name}`)
        await (isMysql ? drop.on(name) : drop).execute()
        await corrected.insertInto(name).values({ user_id: 7, id: 0 }).execute()
      }
    })

    it.each(variants)(
      'turns the only shard of a table into a broadcast table, while it adds a source',
      async () => {
        const sources = await made.sources()
        const db = made.sharded({ sources: { ds0: sources.ds0 }, tables: ORDERS })
        await create(db, 'orders').execute()
        await db.insertInto('orders').values(ROWS).execute()

        await rebalance({ sources, tables: { orders: 'broadcast' } })
        for (const direct of Object.values(sources).map((url) => made.plain(url)))
          expect([await tablesIn(direct), await count(direct, 'orders')]).toEqual([['orders'], 4])
      },
    )

    it.each(variants)(
      'refuses a correction that would move or hide rows, or weaken a constraint',
      async () => {
        const { db, optionsOf, refusal, raw } = await recorded({ ...ORDERS, users: { key: 'user_id' } })
        await create(db, 'orders').execute()
        await db.insertInto('orders').values({ user_id: 7, id: 3 }).execute()
        await create(db, 'users').addUniqueConstraint('once', ['user_id']).execute()
        await raw(
          'ds0',
          PRODUCTS,
          'insert into products (id) values (1)',
          'create table prices (id integer, foreign key (id) references products (id))',
          'create table city (id integer, city integer)',
        )
        await raw('ds1', PRODUCTS, 'insert into products (id) values (2)')

        for (const [changed, message] of [
          [{ orders: { key: 'id' } }, 'would move to ds0.orders_0'],
          [{ orders: { key: 'userId' } }, 'orders has no column userId'],
          [{ orders: 'broadcast' }, 'ds1.orders_0 has rows'],
          [{ orders: { source: 'ds0' } }, 'ds1.orders_0 has rows'],
          [{ users: { key: 'id' } }, 'the uniqueness of (user_id)'],
          [{ products: { key: 'id' } }, 'ds0.products has rows'],
          [{ products: { source: 'ds1' } }, 'ds0.products has rows'],
          [{ products: 'broadcast' }, 'ds1.products is a new shard, but exists and has rows'],
          [{ prices: 'broadcast' }, 'make products a broadcast table'],
          [{ city: { key: 'id' } }, 'a column with the name of its table'],
        ])
          expect(await refusal(changed)).toContain(message)
        await expect(rebalance(optionsOf(ORDERS))).rejects.toThrow('the configuration lacks users')
      },
    )

    it('drops no table that gets a row after the first check', async () => {
      const { db, optionsOf } = await recorded(ORDERS)
      await create(db, 'orders').execute()
      const job = await db.startTransaction().execute()
      await job.insertInto('orders').values({ user_id: 7 }).execute()

      let committed: Promise<void> | undefined
      const onWait = () => (committed ??= job.commit().execute())
      const options = { ...optionsOf({ orders: 'broadcast' }), lockTimeoutMs: 50 }
      await expect(rebalance(options, { onWait })).rejects.toThrow('ds1.orders_0 has rows')
      await committed
      expect(await count(db, 'orders')).toBe(1)
    })

    it.each(variants)('a new broadcast table survives kill -9 in its copy and in the cleanup', async () => {
      const { db, direct, optionsOf, records, correct, raw } = await recorded(ORDERS)
      await create(db, 'orders').execute()
      await db.insertInto('orders').values(ROWS).execute()
      await raw(
        'ds0',
        PRODUCTS,
        `insert into products values ${range(3_000).map((id) => `(${id}, 'p${id}')`)}`,
      )
      const tables = { ...ORDERS, products: 'broadcast' }
      const before = await records()
      await expect(count(made.sharded(optionsOf(tables)), 'products')).rejects.toThrow(
        'with fenbu dal rebalance',
      )

      const config = join(made.directory, `${randomUUID()}.json`)
      writeFileSync(config, JSON.stringify(optionsOf(tables)))
      const killAt = async (pattern) => {
        const killed = await node([CLI, 'dal', 'rebalance', '--writers-stopped', '--config', config], pattern)
        expect(killed).toMatchObject({ signal: 'SIGKILL' })
        await expect(direct[0].deleteFrom('products').execute()).rejects.toThrow('is being rebalanced')
      }

      // An abort leaves neither a copy nor an entry.
      await killAt(/copy +\[#/)
      await abortRebalance(optionsOf(ORDERS))
      expect([await records(), await tablesIn(direct[1])]).toEqual([before, ['orders_0']])
      expect(await count(db, 'products')).toBe(3_000)

      await killAt(/copy +\[#/)
      await expect(rebalance(optionsOf(ORDERS))).rejects.toThrow('an interrupted rebalance leads to')
      await killAt(/clean +\[/)
      const corrected = await correct(tables)

      // This process was idle throughout, and would write to only one copy.
      expect(await failure(db.deleteFrom('products'))).toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
      await corrected.insertInto('products').values({ id: -1 }).execute()
      for (const each of direct) expect(await count(each, 'products')).toBe(3_001)
      const joined = corrected.selectFrom('orders').innerJoin('products', 'products.id', 'orders.id')
      expect(await joined.select('name').where('user_id', '=', 7).execute()).toEqual([{ name: 'p7' }])
    })

    it.each(variants)(
      'makes related tables of another source broadcast tables, and unsharded again unless their copies differ',
      async () => {
        const placed = (placement) => ({ products: placement, prices: placement })
        const { direct, optionsOf, refusal, correct, raw } = await recorded(placed({ source: 'ds1' }))
        await raw(
          'ds1',
          PRODUCTS,
          'create table prices (id integer, foreign key (id) references products (id))',
          'insert into products (id) values (1)',
          'insert into prices values (1)',
        )
        await correct(placed('broadcast'))
        await expect(raw('ds0', 'insert into prices values (2)')).rejects.toThrow(/foreign key/i)

        await raw('ds0', `update products set name = 'only here'`)
        expect(await refusal({})).toContain('ds0.products has other rows than ds1.products')
        await raw('ds0', 'update products set name = null')
        await interrupt(optionsOf(placed({ source: 'ds1' })), 'clean')
        expect(await count(await correct(placed({ source: 'ds1' })), 'prices')).toBe(1)
        expect(await tablesIn(direct[0])).toEqual([])
      },
    )

    it.each(variants)(
      'corrects the layout of shards(), and fills the empty copies of its broadcast tables',
      async () => {
        const simple = ['started', 'wrong', 'audit', 'gone'].map((name) => `create table ${name} (id int)`)
        const tree =
          'create table tree (id int primary key, parent int, foreign key (parent) references tree (id))'
        const id = { key: 'id' }
        const old = { ...TABLES, tree: 'local', started: 'broadcast', wrong: id, audit: id, gone: id }
        const { open, two, query, column, command } = await threeSources(
          made,
          'drizzle',
          [ITEM, tree, ...simple],
          old,
        )
        const db = await open()
        const keys = await keysBySource(db, range(10))
        await db.close()
        for (const source of [0, 1]) {
          for (const name of ['item', 'wrong', 'audit'])
            await query(source, `insert into ${name} values (${keys[source][0]})`)
          await query(source, 'alter table item rename column item_id to id')
          await query(source, 'drop table gone')
        }
        await query(0, 'insert into started values (5)')
        await query(0, 'insert into tree values (1, null), (2, 1)')

        const tables = {
          item: id,
          tree: 'broadcast',
          started: 'broadcast',
          wrong: 'broadcast',
          audit: 'local',
        }
        const run = (killAt?, flag = '--writers-stopped') =>
          command(['rebalance', flag], { sources: two, tables, killAt })
        expect((await run()).stderr).toContain('ds1.wrong has other rows than ds0.wrong')
        await query(0, 'delete from wrong')

        const contents = async (source) => {
          const found = []
          for (const name of Object.keys(tables))
            found.push(await column(source, `select id from ${name} order by 1`))
          return found
        }
        const before = [await contents(0), await contents(1)]
        expect(await run(/verify +\[/)).toMatchObject({ signal: 'SIGKILL' })
        expect(await run(undefined, '--abort')).toMatchObject({ code: 0 })
        expect([await contents(0), await contents(1)]).toEqual(before)

        expect(await run(/verify +\[/)).toMatchObject({ signal: 'SIGKILL' })
        expect(await run()).toMatchObject({ code: 0 })
        for (const [source, [key]] of keys.entries())
          expect(await contents(source)).toEqual([[key], [1, 2], [5], [keys[1][0]], [key]])
        expect(await keysBySource(await open(two, { tables }), range(10))).toEqual(keys)
      },
    )

    // SQLite cannot change the type of a column.
    if (engine === 'sqlite') return

    it('gives an integer key another integer type that holds its values, and no other type', async () => {
      const tables = {
        ...ORDERS,
        days: { key: 'user_id', interval: { unit: 'year', from: '2026-01-01', to: '2027-01-01' } },
      }
      const { db, optionsOf } = await recorded(tables)
      const retype = (type, table = 'orders') =>
        isMysql
          ? db.schema.alterTable(table).modifyColumn('user_id', type)
          : db.schema.alterTable(table).alterColumn('user_id', (column) => column.setDataType(type))
      await create(db, 'orders').execute()
      await db.schema.createTable('days').addColumn('user_id', 'date').execute()

      // Another process has cached the old type, and has prepared the lookup.
      const other = made.sharded(optionsOf(tables))
      const find = (key) => other.selectFrom('orders').selectAll().where('user_id', '=', key).execute()
      await other.insertInto('orders').values(ROWS).execute()
      for (const key of [...KEYS, ...KEYS]) await find(key)

      await retype('bigint').execute()
      const large = range(8).map((n) => 2 ** 40 + n)
      await other
        .insertInto('orders')
        .values(large.map((user_id) => ({ user_id })))
        .execute()
      for (const key of [...KEYS, ...large]) expect(await find(key)).toHaveLength(1)

      const computed = sql.raw(isMysql ? 'bigint as (id) stored' : 'bigint using user_id + 1')
      for (const refused of [
        retype('integer'),
        retype('varchar(20)'),
        retype(computed),
        retype('bigint', 'days'),
      ])
        expect(await failure(refused)).toMatchObject({ code: 'DAL_KEY_UPDATE' })

      await db.deleteFrom('orders').where('user_id', 'in', large).execute()
      if (isMysql) expect(await failure(retype('integer'))).toMatchObject({ code: 'DAL_KEY_UPDATE' })
      else await retype('integer').execute()
      expect(await find(7)).toEqual([{ user_id: isMysql ? '7' : 7, id: 7 }])
    })
  })
}
