import { setImmediate } from 'node:timers/promises'
import { type Kysely, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { connect, openSqlite, type Transactions } from '../../src/transaction/index.ts'
import { databases, failure } from './databases.ts'
import { count, createTables, KEYS, TABLES } from './sharding.ts'

export function transactionsAcrossShards(engine) {
  describe(`transactions across shards on ${engine}`, () => {
    const made = databases(engine)
    const published = []
    const topic = { name: 'order.created', publish: async (event) => void published.push(event) }
    let sources: Record<string, string>
    let db: Kysely<unknown>
    let stock: Kysely<unknown>
    let transactions: Transactions
    let log: string
    const insert = (on, id, keys = KEYS) =>
      on.insertInto('orders').values(keys.map((user_id) => ({ user_id, id })))
    const rowsWith = async (id, on = db) =>
      (await on.selectFrom('orders').select('id').where('id', '=', id).execute()).length

    beforeAll(async () => {
      sources = await made.sources()
      db = made.sharded({ sources, tables: TABLES })
      stock = made.plain(await made.url())
      await createTables(db)
      await stock.schema
        .createTable('taken')
        .addColumn('id', 'integer', (column) => column.primaryKey())
        .addColumn('ok', 'boolean')
        .execute()
      log = made.file()
      transactions = await connect({
        log,
        databases: { shop: db, stock },
        keys: { database: db },
        service: 'shop',
        topics: [topic],
        lockTimeoutMs: 1_000,
      })
      made.onClose(() => transactions.close())
    })

    it('commits shards, another database and an event together, once for an idempotency key', async () => {
      const buy = () =>
        transactions.run({ key: 'request-1' }, async (tx) => {
          await insert(await tx.use(db), 1).execute()
          const row = await (await tx.use(stock))
            .insertInto('taken')
            .values({ id: 1, ok: true })
            .returningAll()
            .executeTakeFirst()
          await tx.publish(topic, { id: 1 })
          const streamed = []
          for await (const { id } of (await tx.use(db))
            .selectFrom('orders')
            .select('id')
            .orderBy('user_id')
            .stream())
            streamed.push(id)
          return { row, streamed }
        })
      const result = { row: { id: 1, ok: true }, streamed: ['1', '1', '1', '1'] }
      expect([await buy(), await buy()]).toEqual([result, result])
      expect([await rowsWith(1), await count(stock, 'taken')]).toEqual([4, 1])
      await expect.poll(() => published).toEqual([{ id: 1 }])
      expect(Object.keys(transactions.databases)).toEqual(['shop-ds0', 'shop-ds1', 'stock'])
    })

    it('rolls all back if the function fails, and revokes the Kysely that it was given', async () => {
      const lent = []
      const error = await failure(() =>
        transactions.run(async (tx) => {
          lent.push(await tx.use(db))
          await insert(lent[0], 2).execute()
          await (await tx.use(stock)).insertInto('taken').values({ id: 1 }).execute()
        }),
      )
      expect(error.code).toBe('DAL_UNIQUE_VIOLATION')
      expect(await failure(insert(lent[0], 2))).toMatchObject({ code: 'TX_OVER' })
      expect(await rowsWith(2)).toBe(0)
    })

    it('makes a transaction of Kysely within tx.use a savepoint', async () => {
      await transactions.run(async (tx) => {
        const shop = await tx.use(db)
        await shop.transaction().execute((inner) => insert(inner, 3).execute())
        await failure(() =>
          shop
            .transaction()
            .execute(async (inner) => [await insert(inner, 4).execute(), await insert(inner, 3).execute()]),
        )
      })
      expect([await rowsWith(3), await rowsWith(4)]).toEqual([4, 0])
    })

    it('handles a message once', async () => {
      const handle = transactions.idempotent(
        'consumer',
        db,
        async (id, tx) => void (await insert(await tx.use(db), id).execute()),
      )
      for (const _ of [1, 2]) await handle(5, { messageId: 'm' })
      expect(await rowsWith(5)).toBe(4)
    })

    it('makes statements and transactions of a connected database atomic', async () => {
      await insert(db, 6).execute()
      await db.transaction().execute(async (trx) => {
        for (const key of KEYS) await insert(trx, 7, [key]).execute()
      })
      await failure(() =>
        db
          .transaction()
          .execute(async (trx) => [
            await insert(trx, 8).execute(),
            await insert(trx, 7, [KEYS[3]]).execute(),
          ]),
      )
      expect([await rowsWith(6), await rowsWith(7), await rowsWith(8)]).toEqual([4, 4, 0])
    })

    it('ends a deadlock across sources with an error that says to retry', async () => {
      const touch = async (tx, key) =>
        (await tx.use(db)).updateTable('orders').set({ note: 'x' }).where('user_id', '=', key).execute()
      let holding = 0
      const cross = (first, second) =>
        transactions.run(async (tx) => {
          await touch(tx, first)
          for (holding++; holding < 2; ) await setImmediate()
          await touch(tx, second)
        })
      const results = await Promise.allSettled([cross(KEYS[0], KEYS[3]), cross(KEYS[3], KEYS[0])])
      expect(new Set(results.flatMap(({ reason }) => reason?.code ?? []))).toEqual(new Set(['TX_CONFLICT']))
    })

    it('connects its own coordinator when it is given a log', async () => {
      const own = made.sharded({ sources, tables: TABLES, transactions: { log } })
      await insert(own, 9).execute()
      expect(await rowsWith(9)).toBe(4)
    })

    if (engine !== 'sqlite')
      it('keeps its decision log in one of the sources', async () => {
        const own = await made.sources()
        const logged = made.sharded({ sources: own, tables: TABLES, transactions: { log: own.ds0 } })
        await createTables(logged)
        await logged.transaction().execute((tx) => insert(tx, 1).execute())
        const failed = logged.transaction().execute(async (tx) => {
          await insert(tx, 2).execute()
          throw new Error('sold out')
        })
        await expect(failed).rejects.toThrow('sold out')
        expect([await rowsWith(1, logged), await rowsWith(2, logged)]).toEqual([4, 0])
        const coordinators = await sql`select epoch from fenbu_coordinator`.execute(made.plain(own.ds0))
        expect(coordinators.rows).toHaveLength(1)
      })

    it('uses a coordinator that has the sources under their names, and refuses one that has them swapped', async () => {
      const pools = []
      for (const url of Object.values(sources)) {
        const pool = await {
          sqlite: () => openSqlite(url),
          postgres: async () => new (await import('pg')).default.Pool({ connectionString: url }),
        }[engine]?.()
        pools.push(pool ?? (await import('mysql2/promise')).createPool(url))
        if (!pool) pools.at(-1).on('connection', (connection) => connection.query(`set time_zone = '+00:00'`))
      }
      made.onClose(() => Promise.all(pools.map((pool) => (pool.end ?? pool.close).call(pool))))
      const coordinated = async (ds0, ds1) => {
        const given = await connect({ log: made.file(), databases: { ds0, ds1 } })
        made.onClose(() => given.close())
        return [made.sharded({ sources, tables: TABLES, transactions: given }), given]
      }
      const [shop, given] = await coordinated(pools[0], pools[1])
      await insert(shop, 10).execute()
      await given.run(async (tx) => insert(await tx.use(shop), 11).execute())
      expect([await rowsWith(10), await rowsWith(11)]).toEqual([4, 4])
      const [swapped] = await coordinated(pools[1], pools[0])
      expect(await failure(insert(swapped, 12))).toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
    })

    if (engine !== 'postgres') return

    it('commits nowhere if one source refuses at the commit', async () => {
      await db.schema
        .alterTable('items')
        .addUniqueConstraint('items_once', ['user_id', 'order_id'], (unique) =>
          unique.deferrable().initiallyDeferred(),
        )
        .execute()
      const items = [...KEYS, KEYS[3]].map((user_id) => ({ user_id, order_id: 1 }))
      expect(await failure(db.insertInto('items').values(items))).toMatchObject({ code: 'TX_ABORTED' })
      const bestEffort = made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort' })
      expect(await failure(bestEffort.insertInto('items').values(items))).toMatchObject({
        code: 'DAL_UNIQUE_VIOLATION',
      })
      expect(await count(db, 'items')).toBe(0)
    })

    it('does not commit the other sources after a caught error has aborted one', async () => {
      const bestEffort = made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort' })
      const swallow = () =>
        bestEffort.transaction().execute(async (trx) => {
          await insert(trx, 13, [KEYS[0]]).execute()
          await failure(insert(trx, 1, [KEYS[3]]))
        })
      expect(await failure(swallow)).toMatchObject({ code: 'DAL_TRANSACTION_ABORTED' })
      expect(await rowsWith(13)).toBe(0)
    })

    it('reports a best-effort write that committed in one source only', async () => {
      const bestEffort = made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort' })
      const dying = () =>
        bestEffort.transaction().execute(async (trx) => {
          await insert(trx, 14).execute()
          // The server runs the query of a held cursor during the commit.
          await sql`declare late cursor with hold for select pg_terminate_backend(pg_backend_pid())`.execute(
            trx.withPlugin(route({ source: 'ds1' })),
          )
        })
      expect(await failure(dying)).toMatchObject({
        code: 'DAL_PARTIAL_COMMIT',
        outcome: 'unknown',
        message: expect.stringMatching(/committed in ds0.*not in ds1/),
      })
      expect(await rowsWith(14)).toBe(2)
    })
  })
}
