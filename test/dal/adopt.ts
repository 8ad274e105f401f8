// `fenbu dal adopt` on databases that Kysely has used without shards.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Migrator, sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { adopt, rebalance, verify } from '../../src/dal/internal.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { databases, failure } from './databases.ts'
import { runSql } from './rebalance.ts'
import { tablesIn } from './rebalance-safety.ts'

const USERS = 40

export const TABLES = {
  users: { key: 'id' },
  orders: { key: 'user_id', boundTo: 'users' },
  regions: 'broadcast',
}

export async function rowsOf(made, url, text) {
  const db = made.plain(url)
  const { rows } = await sql
    .raw(text)
    .execute(db)
    .finally(() => db.destroy())
  return rows
}

/** The first migration of the application, which a second run would fail. */
function firstMigration(isPostgres) {
  const statements = [
    'create table regions (id integer primary key, name varchar(20))',
    'create index regions_by_name on regions (name)',
    'create table settings (name varchar(20) primary key)',
    'create view region_names as select name from regions',
    'create table users (id integer primary key, region integer, touched integer, foreign key (region) references regions (id))',
    `create table orders (user_id integer, id integer, at ${isPostgres ? 'timestamptz' : 'datetime(6)'}, details json,
      tags ${isPostgres ? 'text[]' : 'blob'}, cents integer, primary key (user_id, id), constraint positive check (cents > 0),
      constraint of_user foreign key (user_id) references users (id) on delete cascade,
      region integer, constraint in_region foreign key (region) references regions (id), constraint once unique (user_id, at))`,
    'create index by_time on orders (at)',
    'create index by_time_0 on orders (at, cents)',
    ...(isPostgres
      ? [
          'create function touch() returns trigger language plpgsql as $$ begin new.touched = 1; return new; end $$',
          'create trigger touch before update on users for each row execute function touch()',
        ]
      : ['create trigger touch before update on users for each row set new.touched = 1']),
  ]
  return {
    async up(db) {
      for (const statement of statements) await sql.raw(statement).execute(db)
    },
  }
}

/** A migrated database with values that JavaScript would change. `contentsOf` reads them from all actual tables. */
export async function existingDatabase(made, engine, tables = TABLES) {
  const isPostgres = engine === 'postgres'
  const ds0 = await made.url()
  const migrate = async (db, later = {}) => {
    const provider = { getMigrations: async () => ({ a: firstMigration(isPostgres), ...later }) }
    const { error, results } = await new Migrator({ db, provider }).migrateToLatest()
    if (error) throw error
    return results.map(({ migrationName }) => migrationName)
  }
  const plain = made.plain(ds0)
  await migrate(plain)
  await plain.destroy()

  const ids = Array.from({ length: USERS }, (_, n) => n + 1)
  const tags = isPostgres ? `array['a,b', null]` : `x'00ff'`
  const order = (n) =>
    `(${n}, 1, '2026-01-0${1 + (n % 3)} 03:04:05.1234${n + 10}', '[9007199254740993, ${n}]', ${tags}, ${n}, 1)`
  await runSql(
    made,
    ds0,
    `insert into regions values (1, 'north')`,
    `insert into settings values ('kept')`,
    `insert into users values ${ids.map((n) => `(${n}, 1, 0)`)}`,
    `insert into orders values ${ids.map(order)}`,
  )

  const text = isPostgres
    ? 'cast(t as text)'
    : `concat_ws(' ', user_id, id, at, details, hex(tags), cents, region)`
  const contentsOf = async (sources) => {
    const found = []
    for (const url of Object.values(sources)) {
      const db = made.plain(url)
      for (const table of (await tablesIn(db)).filter((name) => name.startsWith('orders')))
        found.push(...(await sql.raw(`select ${text} as line from ${table} t`).execute(db)).rows)
      await db.destroy()
    }
    return found.map(({ line }) => String(line)).sort()
  }
  const options = { sources: { ds0 }, tables, crossSourceWrites: 'best-effort' }
  return { ds0, options, migrate, contentsOf, contents: await contentsOf({ ds0 }) }
}

/** Drops an index and each kind of constraint by the names that the first migration gave them. */
export const SECOND_MIGRATION = (isPostgres) => ({
  async up({ schema }) {
    for (const [index, table] of [
      ['by_time_0', 'orders'],
      ['by_time', 'orders'],
      ['regions_by_name', 'regions'],
    ])
      await (isPostgres ? schema.dropIndex(index) : schema.dropIndex(index).on(table)).execute()
    for (const name of ['positive', 'of_user', 'once'])
      await schema.alterTable('orders').dropConstraint(name).execute()
  },
})

export function adoption(engine) {
  describe(`fenbu dal adopt on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isPostgres = engine === 'postgres'
    const command = (options, ...flags) => {
      const file = join(made.directory, `${randomUUID()}.json`)
      writeFileSync(file, JSON.stringify(options))
      return fenbu('dal', 'adopt', '--config', file, ...flags)
    }
    /** The names of all tables, indexes and constraints. */
    const namesIn = async (url) => {
      const own = 'where table_schema = database()'
      const text = isPostgres
        ? `select relname as name from pg_class where relnamespace = 'public'::regnamespace
          union select conname from pg_constraint where connamespace = 'public'::regnamespace`
        : `select table_name as name from information_schema.tables ${own} union select index_name from information_schema.statistics ${own}
          union select constraint_name from information_schema.table_constraints ${own}`
      return (await rowsOf(made, url, text)).map(({ name }) => name).sort()
    }

    it('leads to two and four sources with exactly the same rows, on which the migrations continue', async () => {
      const { ds0, options, migrate, contents, contentsOf } = await existingDatabase(made, engine)
      const { ds1, ds2, ds3 } = await made.sources(4)
      const two = { ...options, sources: { ds0, ds1 } }
      const four = { ...options, sources: { ds0, ds1, ds2, ds3 } }
      const names = await namesIn(ds0)

      for (const start of [options, two].map(
        (each) => () => made.sharded(each).selectFrom('users').selectAll().execute(),
      ))
        expect((await failure(start)).message).toContain('fenbu dal adopt')
      for (const run of [() => rebalance(two), () => verify(options)])
        expect((await failure(run)).message).toContain('fenbu dal adopt')
      expect(await command(options, '--dry-run')).toMatchObject({
        exitCode: 0,
        stdout: expect.stringMatching(/orders -> orders_0\n {2}by_time -> by_time_0\n.*Nothing was changed/s),
        stderr: expect.stringContaining(`${2 * USERS}/${2 * USERS} rows`),
      })
      expect(await namesIn(ds0)).toEqual(names)

      expect(await command(options)).toMatchObject({ exitCode: 0 })
      expect((await command(options)).stdout).toBe('The database already has this layout.\n')
      const one = made.sharded(options)
      expect(await migrate(one)).toEqual([])
      expect(await one.selectFrom('orders').select('id').execute()).toHaveLength(USERS)
      await one.destroy()

      for (const grown of [two, four]) {
        await rebalance(grown)
        expect(await contentsOf(grown.sources)).toEqual(contents)
      }
      expect(await verify(four)).toMatchObject(Array(2).fill({ rows: USERS, misplacedRows: 0 }))

      const db = made.sharded(four)
      expect(await db.selectFrom('settings').selectAll().execute()).toEqual([{ name: 'kept' }])
      expect(await db.selectFrom('region_names').selectAll().execute()).toEqual([{ name: 'north' }])
      await db.updateTable('users').set({ region: 1 }).execute()
      expect(await db.selectFrom('users').select('touched').distinct().execute()).toEqual([{ touched: 1 }])
      for (const url of [ds0, ds3]) {
        const orphan = 'insert into orders_0 (user_id, id) values (999, 1)'
        expect((await failure(() => runSql(made, url, orphan))).code).toBe('DAL_FOREIGN_KEY_VIOLATION')
      }
      await db.deleteFrom('users').where('id', '>', 10).execute()
      expect(await db.selectFrom('orders').select('id').execute()).toHaveLength(10)

      expect(await migrate(db, { b: SECOND_MIGRATION(isPostgres) })).toEqual(['b'])
      for (const url of Object.values(four.sources))
        expect(
          (await namesIn(url)).filter((name) => /by_time|by_name|positive|of_user|once/.test(name)),
        ).toEqual([])
    })

    it('splits the tables that have several actual ones, and adopts a further table later', async () => {
      const tables = { ...TABLES, users: { key: 'id', tablesPerSource: 2 } }
      const { ds0, options, migrate, contents, contentsOf } = await existingDatabase(made, engine, tables)
      await adopt(options)
      expect(await contentsOf({ ds0 })).toEqual(contents)

      await runSql(
        made,
        ds0,
        `create table events (at ${isPostgres ? 'timestamp' : 'datetime'} not null, id ${isPostgres ? 'serial' : 'integer'})`,
        `insert into events values ('2026-01-05', 1), ('2026-02-05', 2)`,
        'alter table events alter column id drop default',
      )
      const events = { key: 'at', interval: { unit: 'month', from: '2026-01-01', to: '2026-03-01' } }
      const more = { ...options, tables: { ...tables, events } }
      expect((await adopt(more)).tables).toMatchObject([{ actualTables: ['events_202601', 'events_202602'] }])
      expect((await verify(more)).map(({ rows, misplacedRows }) => [rows, misplacedRows])).toEqual([
        [USERS, 0],
        [USERS, 0],
        [2, 0],
      ])

      await migrate(made.sharded(more), { b: SECOND_MIGRATION(isPostgres) })
      expect(
        (await namesIn(ds0)).filter((name) => /by_time|positive|of_user|once|events_0/.test(name)),
      ).toEqual([])
    })

    it('lists every problem with its remedy, and changes nothing', async () => {
      const ds0 = await made.url()
      const long = 'n'.repeat(55)
      await runSql(
        made,
        ds0,
        'create table users (id serial primary key, email varchar(99) unique)',
        'create table coupons (id integer primary key)',
        `create table orders (user_id integer, coupon integer, constraint ${long} check (coupon > 0), foreign key (coupon) references coupons (id))`,
        'create table orders_0 (id integer)',
        'create table prices (amount decimal(5, 2))',
        'create table _prisma_migrations (id integer)',
        'create view emails as select email from users',
        `insert into users values (41, 'a@example.com')`,
        'insert into orders values (null, null), (null, null), (1, null)',
        ...(isPostgres
          ? [
              'create function log() returns trigger language plpgsql as $$ begin insert into public.coupons values (1); return new; end $$',
              'create trigger log before update on users for each row execute function log()',
              `create function total() returns bigint language sql as 'select count(*) from "orders"'`,
            ]
          : [
              'create trigger log before update on users for each row insert into coupons values (1)',
              'create procedure total() select count(*) from `orders`',
            ]),
      )
      const tables = {
        users: { key: 'id' },
        orders: { key: 'user_id' },
        prices: { key: 'amount' },
        coupon: 'broadcast',
      }
      const names = await namesIn(ds0)

      const { exitCode, stderr } = await command({ sources: { ds0 }, tables })
      const expected = [
        /trigger log on users uses coupons, which only the first source has/,
        /routine total.* uses the sharded table orders/,
        /foreign key from orders to coupons .*make coupons a broadcast table/,
        /^problem: view emails .* sharded table users; .*drop it/,
        /counter of id .* of users; .*starting above 41, and remove the counter. SQL: .*alter table/,
        /uniqueness of \(email\) .*table that is sharded by them/,
        /orders_0 exists already/,
        /name n+ on orders is longer than 54 bytes; shorten it/,
        /prices.amount .* cannot be the shard key/,
        /ds0 has no table coupon;/,
        /_prisma_migrations holds the migrations of an ORM.*use shards\(\)/,
        /2 rows of orders have a user_id that no shard holds, such as null/,
      ]
      expect(stderr.match(/^problem: .*/gm)).toEqual(expected.map((each) => expect.stringMatching(each)))
      expect(stderr).not.toMatch(/^warning: .*counter/m)
      expect([exitCode, stderr]).toEqual([1, expect.stringContaining('DAL_ADOPT_FAILED')])
      expect(
        JSON.parse((await command({ sources: { ds0 }, tables }, '--json')).stdout).problems,
      ).toHaveLength(expected.length)
      expect(await namesIn(ds0)).toEqual(names)
    })

    it('waits for a transaction or a migration only until the time limit, and then has changed nothing', async () => {
      const { ds0, options } = await existingDatabase(made, engine)
      const names = await namesIn(ds0)
      const refused = async (message) =>
        expect(await failure(() => adopt(options, { timeoutMs: 0 }))).toMatchObject({
          code: 'DAL_ADOPT_FAILED',
          message: expect.stringMatching(message),
        })

      const application = made.plain(ds0)
      await application.transaction().execute(async (open) => {
        await open.selectFrom('orders').selectAll().execute()
        await refused(/after a wait of 0 ms, ds0 is locked by another transaction \(open: /)
      })
      expect(await namesIn(ds0)).toEqual(names)

      const provider = {
        getMigrations: async () => ({ a: { up: () => refused(/a migration .* is running in ds0/) } }),
      }
      const db = made.sharded({ sources: { ds0 }, tables: {} })
      const migrator = new Migrator({ db, provider, migrationTableName: 'other' })
      expect(await migrator.migrateToLatest()).toEqual({
        results: [expect.objectContaining({ status: 'Success' })],
      })
      expect((await adopt(options)).hasChanged).toBe(true)
    })

    it('refuses several sources, SQLite, and the options of shards()', async () => {
      const sources = await made.sources()
      for (const [options, message] of [
        [{ sources }, 'list only the existing database'],
        [{ sources: { ds0: made.file() } }, 'only one of PostgreSQL, MySQL or MariaDB'],
        [{ sources, client: () => {} }, 'needs no adoption'],
      ])
        expect(await failure(() => adopt({ ...options, tables: TABLES }))).toMatchObject({
          code: 'DAL_ADOPT_FAILED',
          message: expect.stringContaining(message),
        })
    })
  })
}
