// Statements that reach their database only after a rebalance.
import fc from 'fast-check'
import { sql } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { algorithmOf, shardOfStored } from '../../src/dal/core/index.ts'
import { Session } from '../../src/dal/engines/session.ts'
import { rebalance, unguard, verify } from '../../src/dal/internal.ts'
import { LayoutGuard } from '../../src/dal/sharding/layout/layout-guard.ts'
import { clusterOf } from '../../src/dal/sharding/resharding/command.ts'
import { replaceGuards } from '../../src/dal/sharding/resharding/guard/insert-guards.ts'
import { withLock } from '../../src/dal/sharding/resharding/move/start.ts'
import { resolveShardsOptions } from '../../src/dal/shards/options.ts'
import { effort, firstSeed } from '../effort.ts'
import { commandWith } from './commands.ts'
import { databases, failure } from './databases.ts'
import { runSql } from './rebalance.ts'
import { startRelay } from './relay.ts'

const MISMATCH = { code: 'DAL_LAYOUT_MISMATCH', outcome: 'not-executed' }
const random = (arbitrary) => fc.sample(arbitrary, { seed: firstSeed, numRuns: Math.ceil(100 * effort) })
const INTEGERS = [
  '0',
  '7',
  '-1',
  '9223372036854775807',
  ...random(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)).map(String),
]
const UUIDS = random(fc.uuid()).flatMap((uuid) => [uuid, uuid.toUpperCase()])
const TEXTS = [
  ...['', ' ', '+', '-', '-0', '000', '１２', '1.0', "o'\\"],
  ...[1, 2, 3, 4, 5, 6, 7].flatMap((n) => [
    `+0${n}`,
    `-00${n} `,
    `${n}\n`,
    ` ${n}`,
    `0${String(n).repeat(70)}`,
    `${UUIDS[2 * n - 1]}\n`,
  ]),
  ...UUIDS,
  ...random(fc.string({ unit: fc.constantFrom('a', 'Z', ' ', '0', 'é', '键', '😀') })),
]

export function insertGuards(engine) {
  describe(`late statements on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isPostgres = engine === 'postgres'
    const accepts = (db, table, k) =>
      db
        .insertInto(table)
        .values({ k })
        .execute()
        .then(
          () => true,
          (error) => (error.code === MISMATCH.code ? false : Promise.reject(error)),
        )

    /** One source. With a second one, the key 1 stays and the key 7 moves. */
    async function oneSource(tables) {
      const sources = await made.sources(3)
      const optionsOf = (count) => ({
        sources: Object.fromEntries(Object.entries(sources).slice(0, count)),
        tables,
        crossSourceWrites: 'best-effort',
      })
      const db = made.sharded(optionsOf(1))
      for (const table of Object.keys(tables)) {
        await db.schema.createTable(table).addColumn('k', 'integer').addColumn('note', 'text').execute()
        await db
          .insertInto(table)
          .values([{ k: 1 }, { k: 7 }])
          .execute()
      }
      return { sources, optionsOf }
    }

    it('fails the writes that were held back during a rebalance, unless they have found their shard', async () => {
      const tables = { orders: { key: 'k' }, wide: { key: 'k', tablesPerSource: 2 }, regions: 'broadcast' }
      const { sources, optionsOf } = await oneSource(tables)
      const update = (db, table) => db.updateTable(table).set({ note: 'late' })
      const cases = [
        [/insert into .orders/, (db) => db.insertInto('orders').values({ k: 7, note: 'late' }), MISMATCH],
        [/update .orders/, (db) => update(db, 'orders').where('k', '=', 7), MISMATCH],
        [/delete from .orders/, (db) => db.deleteFrom('orders').where('k', '=', 7), MISMATCH],
        [/begin/, (db) => update(db, 'orders').where('k', 'in', [1, 7]), MISMATCH],
        [/begin/, (db) => db.deleteFrom('orders'), MISMATCH],
        [/begin/, (db) => update(db, 'wide'), MISMATCH],
        [/begin/, (db) => update(db, 'regions'), MISMATCH],
        [/update .orders/, (db) => update(db, 'orders').where('k', '=', 1), { numUpdatedRows: 1n }],
      ]

      let release = () => {}
      const released = new Promise((resolve) => (release = resolve))
      const outcomes = []
      for (const [statement, build] of cases) {
        const relay = await startRelay(made, sources.ds0)
        const db = made.sharded({ sources: { ds0: relay.url }, tables })
        await new Promise((onHeld) => {
          relay.before(statement, () => Promise.all([onHeld(), released]))
          outcomes.push(
            build(db)
              .executeTakeFirst()
              .catch((error) => error),
          )
        })
      }
      await rebalance(optionsOf(2)).finally(release)

      expect(await Promise.all(outcomes)).toMatchObject(cases.map((each) => each[2]))
      const db = made.sharded(optionsOf(2))
      const late = Object.keys(tables).map((table) =>
        db.selectFrom(table).select('k').where('note', '=', 'late').execute(),
      )
      expect(await Promise.all(late)).toEqual([[{ k: 1 }], [], []])
    })

    it('returns the result of a slow update of no rows while the layout is the same or cannot be read', async () => {
      const { sources, optionsOf } = await oneSource({ orders: { key: 'k' } })
      const relay = await startRelay(made, sources.ds0)
      const db = made.sharded({ ...optionsOf(1), sources: { ds0: relay.url } })
      const slow = db
        .updateTable('orders')
        .set({ note: 'a' })
        .where('k', '=', 1)
        .where(isPostgres ? sql`pg_sleep(1.1) is null` : sql`sleep(1.1 + 0 * k)`)

      expect(await slow.executeTakeFirst()).toMatchObject({ numUpdatedRows: 0n })
      relay.before(/update .orders/, () => relay.before(/fenbu_layout/, relay.refuse))
      expect(await slow.executeTakeFirst()).toMatchObject({ numUpdatedRows: 0n })
      expect((await failure(slow)).code).toMatch(/^DAL_(?:UNAVAILABLE|CONNECTION_LOST)$/)
    })

    it.each(['sharded()', 'shards()'])(
      'the guards of %s accept each key in exactly its own shard',
      async (api) => {
        const isPlain = api === 'shards()'
        const columns = {
          integers: ['bigint', 'integer', INTEGERS],
          texts: [isPostgres ? 'varchar(100)' : 'varchar(100) collate utf8mb4_bin', 'text', TEXTS],
          padded: [
            isPostgres ? 'char(20)' : 'char(20) collate latin1_bin',
            'text',
            ['é', 'ü ', 'äö', 'ß1', '07', 'a'],
          ],
          ...(engine !== 'mysql' && {
            uuids: ['uuid', 'uuid', UUIDS.map((uuid) => `${uuid.slice(0, 14)}4${uuid.slice(15)}`)],
          }),
          ...(!isPostgres && {
            filled: ['bigint zerofill', 'integer', ['1', '2', '3', '7', '18446744073709551615']],
          }),
        }
        const entry = isPlain ? { key: 'k' } : { key: 'k', tablesPerSource: 2 }
        const options = {
          sources: await made.sources(),
          tables: Object.fromEntries(Object.keys(columns).map((name) => [name, entry])),
        }
        const algorithm = algorithmOf(isPlain ? { type: 'source' } : { type: 'hash', tablesPerSource: 2 }, 2)
        const direct = Object.values(options.sources).map((url) => made.plain(url))
        const nameOf = (table, { suffix }) => (isPlain ? table : `${table}_${suffix}`)

        if (isPlain) {
          const cluster = clusterOf(options)
          await new LayoutGuard(cluster, resolveShardsOptions(options).layout)
            .open()
            .finally(() => cluster.close())
        } else await sql`select 1`.execute(made.sharded(options))
        for (const [table, [type]] of Object.entries(columns))
          for (const shard of algorithm.shards)
            await sql.raw(`create table ${nameOf(table, shard)} (k ${type})`).execute(direct[shard.source])
        await withLock(options, {}, ({ sources, layout }) => replaceGuards(sources, layout, [0, 1]))

        for (const [table, [, kind, keys]] of Object.entries(columns))
          for (const key of keys) {
            const accepted = await Promise.all(
              algorithm.shards.map((shard) => accepts(direct[shard.source], nameOf(table, shard), key)),
            )
            const home = shardOfStored({ algorithm }, key, { kind })
            expect(accepted, `${table}: ${JSON.stringify(key)}`).toEqual(
              algorithm.shards.map((shard) => shard === home),
            )
          }
      },
    )

    it('guards a split range, also after its key is widened', async () => {
      const { sources, optionsOf } = await oneSource({ orders: { key: 'k', ranges: [{ source: 'ds0' }] } })
      const ranges = [
        { below: 0, source: 'ds0' },
        { below: 2n ** 62n, source: 'ds1' },
      ]
      const split = { ...optionsOf(2), tables: { orders: { key: 'k', ranges } } }
      await rebalance(split)

      const [low, high] = [sources.ds0, sources.ds1].map((url) => made.plain(url, { poolSize: 1 }))
      const homesOf = async (k) => [await accepts(low, 'orders_0', k), await accepts(high, 'orders_1', k)]
      expect([await homesOf(-1), await homesOf(0)]).toEqual([
        [true, false],
        [false, true],
      ])

      const alter = made.sharded(split).schema.alterTable('orders')
      await (isPostgres
        ? alter.alterColumn('k', (column) => column.setDataType('bigint'))
        : alter.modifyColumn('k', 'bigint')
      ).execute()
      expect([await homesOf(2n ** 62n - 1n), await homesOf(2n ** 62n)]).toEqual([
        [false, true],
        [false, false],
      ])
    })

    it('moves a table that can have no guard only after the confirmation, which a resumed run does not need', async () => {
      const { optionsOf } = await oneSource({
        orders: { key: 'k', shard: (key, shards) => Number(key) % shards },
        regions: { source: 'ds0' },
      })
      const after = { ...optionsOf(2), tables: { ...optionsOf(2).tables, regions: 'broadcast' } }
      for (const dryRun of [true, false])
        await expect(rebalance(after, { dryRun })).rejects.toThrow(
          /orders can have no insert guard.*--writers-stopped\nregions becomes a broadcast table/,
        )
      expect(await accepts(made.sharded(optionsOf(1)), 'orders', 3)).toBe(true)

      const onProgress = () => expect.unreachable('interrupted')
      await expect(rebalance(after, { writersStopped: true, onProgress })).rejects.toThrow('interrupted')
      expect(await rebalance(after)).toMatchObject({ hasChanged: true })
      expect(await verify(after)).toMatchObject([{ rows: 3, misplacedRows: 0 }])
    })

    if (!isPostgres)
      it('needs the confirmation in a source that refuses triggers', async () => {
        const { optionsOf } = await oneSource({ orders: { key: 'k' } })
        const { query } = Session.prototype
        // A server with a binary log answers so to an account without SUPER.
        const refusal = Object.assign(new Error('You do not have the SUPER privilege'), { errno: 1419 })
        const spy = vi.spyOn(Session.prototype, 'query').mockImplementation(function (statement, ...rest) {
          if (statement.sql.startsWith('create trigger')) return Promise.reject(refusal)
          return query.call(this, statement, ...rest)
        })
        onTestFinished(() => spy.mockRestore())

        const fenbu = (options) => rebalance(optionsOf(2), options)
        await expect(fenbu()).rejects.toThrow(/ds0 cannot create the triggers.*--writers-stopped/)
        await fenbu({ writersStopped: true })
        expect(await verify(optionsOf(2))).toMatchObject([{ rows: 2, misplacedRows: 0 }])
        expect(await unguard(optionsOf(2))).toEqual([])
      })

    it('fenbu dal rebalance resumes after kill -9, a later one replaces its guards, and unguard removes them', async () => {
      const { sources, optionsOf } = await oneSource({ orders: { key: 'k' } })
      const [two, three] = [2, 3].map((count) => commandWith(made, optionsOf(count)))
      const first = made.plain(sources.ds0)
      const definer = isPostgres ? ';' : ' with the definer root@'
      expect((await two(['rebalance', '--dry-run'])).stdout).toContain(
        `note: ds0 gets insert guards${definer}`,
      )

      expect(await two(['rebalance'], /clean +\[/)).toMatchObject({ signal: 'SIGKILL' })
      expect(await two(['rebalance', '--writers-stopped'])).toMatchObject({ code: 0 })
      expect((await two(['verify'])).stderr).toContain(`warning: ds1 still has insert guards${definer}`)
      expect(await accepts(first, 'orders_0', 7)).toBe(false)

      await rebalance(optionsOf(3))
      for (const db of Object.values(sources).map((url) => made.plain(url)))
        for (let k = 100; k < 130; k++) await accepts(db, 'orders_0', k)
      const differences = []
      expect(await verify(optionsOf(3), undefined, (each) => differences.push(each))).toMatchObject([
        { rows: 32, misplacedRows: 0 },
      ])
      expect(differences).toEqual([])

      expect((await three(['unguard'])).stdout).toContain('from ds0.orders_0, ds1.orders_0, ds2.orders_0.')
      await rebalance(optionsOf(3))
      expect((await three(['verify'])).stderr).not.toContain('guards')
      expect(await accepts(first, 'orders_0', 7)).toBe(true)
    })

    it('has no effect under another recorded layout', async () => {
      const { sources, optionsOf } = await oneSource({ orders: { key: 'k' } })
      await rebalance(optionsOf(2))
      const edit = (from, to) => `update fenbu_layout set layout = replace(layout, '${from}', '${to}')`
      await runSql(
        made,
        sources.ds0,
        edit('ds1', 'other'),
        'insert into orders_0 (k) values (7)',
        'delete from orders_0 where k = 7',
        edit('other', 'ds1'),
      )
      expect(await accepts(made.plain(sources.ds0), 'orders_0', 7)).toBe(false)
    })
  })
}
