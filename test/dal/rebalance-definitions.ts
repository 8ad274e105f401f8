// Parts of a table's definition that a rebalance must reproduce or refuse, on each engine.
import { sql } from 'kysely'
import Database from 'libsql'
import { describe, expect, it } from 'vitest'
import { rebalance, unguard } from '../../src/dal/internal.ts'
import { databases, failure } from './databases.ts'
import { runSql } from './rebalance.ts'
import { count } from './sharding.ts'

const IDS = Array.from({ length: 30 }, (_, id) => id)
/** A key that is in ds1 with two sources and with three. */
const STAYING = 7

export function rebalanceDefinitions(engine) {
  describe(`the definitions in a rebalance on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    /** Two sources in which these statements have created `facts_0`, with a row for each id. */
    const facts = async (statements, rowOf = (id) => ({ id }), prepare = (_url) => {}) => {
      const sources = await made.sources(3)
      const { ds2, ...two } = sources
      Object.values(sources).forEach(prepare)
      const before = { sources: two, tables: { facts: { key: 'id' } }, crossSourceWrites: 'best-effort' }
      const db = made.sharded(before)
      await sql`select 1`.execute(db)
      for (const url of Object.values(two)) await runSql(made, url, ...statements)
      await db.insertInto('facts').values(IDS.map(rowOf)).execute()
      return { before, after: { ...before, sources }, third: made.plain(ds2) }
    }

    it('refuses a unique index without the shard key only if the moved rows would violate it', async () => {
      const { before, after } = await facts(
        ['create table facts_0 (id integer, code integer)', 'create unique index by_code on facts_0 (code)'],
        // The key 3 moves from ds0, and 11 from ds1.
        (id) => ({ id, code: id === 11 ? 3 : id }),
      )
      for (const dryRun of [true, false])
        expect((await failure(() => rebalance(after, { dryRun }))).message).toMatch(
          /would violate a unique index of ds2.facts_0/,
        )
      await made.sharded(before).updateTable('facts').set({ code: sql`id + 100` }).execute()
      await rebalance(after, { dryRun: true })
      expect(await count(made.sharded(before), 'facts')).toBe(IDS.length)
      await rebalance(after)
      expect(await count(made.sharded(after), 'facts')).toBe(IDS.length)
    })

    if (engine === 'sqlite')
      it('moves text between files in UTF-16 and UTF-8', async () => {
        const encodings = ['UTF-16le', 'UTF-16be', 'UTF-8']
        const rowOf = (id) => ({ id: `键 ${id}`, note: '😀é'.repeat(id) })
        const { after } = await facts(['create table facts_0 (id text, note text)'], rowOf, (url) => {
          const file = new Database(url.slice('sqlite:'.length))
          file.exec(`pragma encoding = '${encodings.shift()}'; create table first (id)`)
          file.close()
        })
        await rebalance(after)
        const grown = made.sharded(after)
        expect(await count(grown, 'facts')).toBe(IDS.length)
        for (const row of IDS.map(rowOf))
          expect(await grown.selectFrom('facts').selectAll().where('id', '=', row.id).execute()).toEqual([
            row,
          ])
      })

    if (engine === 'postgres') {
      it('reproduces trigger functions, extensions, rules and row-level security', async () => {
        const { after, third } = await facts([
          'create extension citext',
          'create table facts_0 (id integer, name citext, edits integer default 0)',
          `create function counted() returns trigger language plpgsql as $$ begin new.edits = old.edits + length('\\'); return new; end $$`,
          'create trigger counted before update on facts_0 for each row execute function counted()',
          'create rule announce as on update to facts_0 do also notify facts',
          'alter table facts_0 enable row level security',
          'create policy own on facts_0 as restrictive for update using (name = current_user) with check (id > 0)',
        ])
        const described = sql`select relrowsecurity, permissive, roles::text, cmd, qual, with_check, definition
          from pg_class, pg_policies, pg_rules r where relname = 'facts_0' and r.tablename = relname`
        await rebalance(after)
        const { rows } = await described.execute(third)
        expect(rows).toHaveLength(1)
        expect(rows).toEqual((await described.execute(made.plain(after.sources.ds0))).rows)
        await third.updateTable('facts_0').set({ name: 'A' }).execute()
        expect(await third.selectFrom('facts_0').select('edits').distinct().execute()).toEqual([{ edits: 1 }])
      })

      it('refuses a table from which the cleanup could not delete', async () => {
        const { after } = await facts([
          'create table facts_0 (id integer)',
          'create publication feed for table facts_0',
        ])
        expect((await failure(() => rebalance(after, { dryRun: true }))).message).toMatch(
          /delete the moved rows of facts_0.*replica identity/,
        )
      })

      it('refuses a row whose large object would stay behind', async () => {
        const { before, after } = await facts(['create table facts_0 (id integer, scan oid)'])
        const attach = (condition) =>
          runSql(
            made,
            before.sources.ds1,
            `update facts_0 set scan = case when ${condition} then lo_create(0) end`,
          )
        await attach('true')
        await expect(rebalance(after, { dryRun: true })).rejects.toThrow('refers in scan to a large object')
        await attach(`id = ${STAYING}`)
        expect(await rebalance(after, { dryRun: true })).toMatchObject({ hasChanged: true })
      })

      it('refuses a row that no longer passes its check only if that row moves', async () => {
        const allow = (condition) =>
          `create or replace function allowed(id integer) returns boolean language sql as 'select ${condition}'`
        const { before, after } = await facts([
          allow('true'),
          'create table facts_0 (id integer check (allowed(id)))',
        ])
        await runSql(made, before.sources.ds1, allow('false'))
        expect((await failure(() => rebalance(after, { dryRun: true }))).message).toMatch(/no longer passes/)
        await runSql(made, before.sources.ds1, allow(`id <> ${STAYING}`))
        await rebalance(after)
        const second = made.plain(before.sources.ds1)
        expect(await second.selectFrom('facts_0').select('id').execute()).toContainEqual({ id: STAYING })
      })
    }

    if (engine === 'mysql' || engine === 'mariadb')
      it('keeps an invalid enum and an empty set apart from the empty label', async () => {
        const { after, third } = await facts([
          `create table facts_0 (id integer, grade enum('', '2', '1'), tags set('', 'a'))`,
        ])
        for (const url of [after.sources.ds0, after.sources.ds1])
          await runSql(made, url, 'update ignore facts_0 set grade = id % 4, tags = id % 4 where id % 5 > 0')
        await rebalance(after)
        const { rows } = await sql`select id, grade + 0 as grade, tags + 0 as tags from facts_0`.execute(
          third,
        )
        const numberOf = (id) => (id % 5 > 0 ? id % 4 : null)
        expect(rows.map(({ id }) => numberOf(id))).toContain(0)
        expect(rows).toEqual(rows.map(({ id }) => ({ id, grade: numberOf(id), tags: numberOf(id) })))
      })

    if (engine === 'mysql' || engine === 'mariadb')
      it('keeps emoji and bytes in defaults, labels, expressions and checks', async () => {
        const { after, third } = await facts([
          `create table facts_0 (id integer, plain varchar(9) not null default 'a😀?\\\\''', bytes varbinary(4) default x'ff00fe',
            mood enum('😀', 'x''?,', '😁b') default '😁b', tags set('😀', 'b') default '😀,b', computed text default ('😀'),
            doubled varchar(20) collate utf8mb4_bin generated always as (concat(plain, '😀')) stored, check (hex(plain) <> hex('😀')))`,
        ])
        const old = await made.plain(after.sources.ds0).selectFrom('facts_0').selectAll().executeTakeFirst()
        expect(old).toMatchObject({ plain: `a😀?\\'`, mood: '😁b' })
        await rebalance(after)
        await unguard(after)
        await third.insertInto('facts_0').values({ id: -1 }).execute()
        expect(await third.selectFrom('facts_0').selectAll().where('id', '=', -1).execute()).toEqual([
          { ...old, id: -1 },
        ])
        await third.insertInto('facts_0').values({ id: -2, mood: `x'?,` }).execute()
        await failure(third.insertInto('facts_0').values({ id: -3, plain: '😀' }))
      })
  })
}
