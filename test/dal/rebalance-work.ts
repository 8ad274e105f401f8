// The work that a rebalance causes in the server, and its warnings, for a schema that no check of createTable has seen.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { abortRebalance, rebalance, verify } from '../../src/dal/internal.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { databases } from './databases.ts'
import { runSql } from './rebalance.ts'
import { interrupt } from './rebalance-safety.ts'

/** The survey, the copy, the checksums, the new indexes and the cleanup each read a table a few times. */
const PASSES_MAX = 18

export function rebalanceWork(engine) {
  describe(`the work of a rebalance on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isPostgres = engine === 'postgres'
    // MySQL's counter includes the rows of catalog queries, which would be most of those of a small table.
    const size = isPostgres ? 8_000 : 32_000
    const rowsOf = async (url, text) => {
      const db = made.plain(url)
      return (
        await sql
          .raw(text)
          .execute(db)
          .finally(() => db.destroy())
      ).rows
    }

    /** The rows that the server has read by scanning tables. A backend of PostgreSQL reports them when it ends. */
    const scannedIn = async (url) => {
      if (!isPostgres)
        return Number((await rowsOf(url, `show global status like 'Handler_read_rnd_next'`))[0].Value)
      const others = `select pid from pg_stat_activity
        where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()`
      await expect.poll(() => rowsOf(url, others)).toEqual([])
      return Number((await rowsOf(url, 'select sum(seq_tup_read) as n from pg_stat_user_tables'))[0].n)
    }

    /** Two databases with the same tables. The first is recorded as the only source of a layout of `shards()`. */
    const plainLayout = async (keys, ...statements) => {
      const sources = await made.sources()
      for (const url of Object.values(sources)) await runSql(made, url, ...statements)
      const entries = (each) =>
        Object.fromEntries(Object.entries(keys).map(([name, key]) => [name, each(key)]))
      const layout = JSON.stringify({
        version: 2,
        id: 'one',
        source: 'ds0',
        state: 'ready',
        sources: ['ds0'],
        tables: entries((key) =>
          key ? { type: 'sharded', key, algorithm: { type: 'source' } } : { type: 'broadcast' },
        ),
      })
      await runSql(
        made,
        sources.ds0,
        'create table fenbu_layout (slot integer primary key, layout text not null)',
        `insert into fenbu_layout values (1, '${layout}')`,
      )
      return { sources, tables: entries((key) => (key ? { key } : 'broadcast')) }
    }

    it('reads each row a bounded number of times without an index on the key or a foreign key, also in an abort', async () => {
      // The statistics keep describing empty tables, as they do for a while after a bulk load.
      const outdated = isPostgres ? '' : ' stats_auto_recalc = 0'
      const options = await plainLayout(
        { items: 'user_id', orders: 'user_id' },
        `create table orders (id integer primary key, user_id integer not null)${outdated}`,
        `create table items (user_id integer not null, order_id integer, foreign key (order_id) references orders (id))${outdated}`,
      )
      const { ds0, ds1 } = options.sources
      const values = Array.from({ length: size }, (_, n) => `(${n}, ${n})`).join()
      await runSql(made, ds0, `insert into orders values ${values}`, `insert into items values ${values}`)
      const passesOf = async (url, action) => {
        const before = await scannedIn(url)
        await action()
        return ((await scannedIn(url)) - before) / (2 * size)
      }

      await interrupt(options, 'verify')
      expect(await passesOf(ds1, () => abortRebalance(options))).toBeLessThan(PASSES_MAX)
      expect(await passesOf(ds0, () => rebalance(options))).toBeLessThan(PASSES_MAX)

      expect(await verify(options)).toMatchObject(Array(2).fill({ rows: size, misplacedRows: 0 }))
      const indexes = isPostgres
        ? 'select indexname from pg_indexes where indexname'
        : 'select index_name from information_schema.statistics where index_name'
      for (const url of [ds0, ds1]) expect(await rowsOf(url, `${indexes} like 'fenbu_cleanup%'`)).toEqual([])
    })

    const definitionsOf = (suffix) => [
      `create table plans (id ${isPostgres ? 'integer generated always as identity' : 'integer auto_increment'} primary key)`,
      `create table tenants${suffix} (id serial primary key, email varchar(99) unique, seen timestamp default now())`,
      `create table notes${suffix} (id serial primary key, tenant_id integer, plan_id integer, foreign key (plan_id) references plans (id))`,
    ]
    const warningsOf = async (options) => {
      const file = join(made.directory, 'shards.json')
      writeFileSync(file, JSON.stringify(options))
      const { exitCode, stdout, stderr } = await fenbu('dal', 'rebalance', '--config', file, '--dry-run')
      expect([exitCode, ...stderr.match(/(?<=^problem: ).*?(?=, so)/gm)]).toEqual([
        1,
        'tenants.id is the shard key and has a counter',
      ])
      return stdout.match(/(?<=^warning: ).*?(?=, so|, which)/gm).sort()
    }
    const expected = [
      // MySQL gives each foreign key an index.
      ...(isPostgres ? ['notes has no index on (plan_id), a foreign key'] : []),
      'notes has no index on (tenant_id), its shard key',
      'notes.id has a counter',
      'plans.id has a counter',
      'the unique index on notes (id) lacks the shard key tenant_id',
      'the unique index on tenants (email) lacks the shard key id',
    ]

    it('names each counter, unique index without the key, and missing index in a dry run for shards()', async () => {
      const keys = { notes: 'tenant_id', plans: undefined, tenants: 'id' }
      expect(await warningsOf(await plainLayout(keys, ...definitionsOf('')))).toEqual(expected)
    })

    it('names the same for sharded(), where raw SQL has created the tables', async () => {
      const sources = await made.sources()
      const tables = { notes: { key: 'tenant_id' }, plans: 'broadcast', tenants: { key: 'id' } }
      await runSql(made, sources.ds0, ...definitionsOf('_0'))
      await made
        .sharded({ sources: { ds0: sources.ds0 }, tables })
        .selectFrom('plans')
        .selectAll()
        .execute()
      expect(await warningsOf({ sources, tables })).toEqual(expected)
    })
  })
}
