// The findings of the dry runs. The tests run the SQL of each finding, after which the command must succeed.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { adopt, rebalance } from '../../src/dal/internal.ts'
import { shards } from '../../src/dal/shards/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { load } from '../sql/clients/clients.mjs'
import { fenbu } from '../tools/cli/command-line.ts'
import { databases } from './databases.ts'
import { runSql } from './rebalance.ts'
import { count } from './sharding.ts'

export const matching = (...patterns) => patterns.map((pattern) => expect.stringMatching(pattern))

/** Runs `fenbu dal`, and returns its JSON with the exit code. */
export async function report(made, options, ...words) {
  const file = join(made.directory, `${randomUUID()}.json`)
  writeFileSync(file, JSON.stringify(options))
  const { exitCode, stdout, stderr } = await fenbu('dal', ...words, '--config', file, '--json')
  if (!stdout) throw new Error(stderr)
  return { exitCode, stderr, ...JSON.parse(stdout) }
}

export function obstacles(engine) {
  describe(`the dry runs on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const onOtherServer = databases(engine)
    const isPostgres = engine === 'postgres'
    const tables = { users: { key: 'id' }, films: 'broadcast' }
    const USERS = ['create table users (id integer primary key)', 'insert into users values (1), (7), (3)']

    const dryRun = (name, options) => report(made, options, name, '--dry-run')
    const solve = (url, findings) => {
      const scripts = findings.map((finding) => /\. SQL: (.*);$/.exec(finding)[1])
      return runSql(made, url, ...(isPostgres ? scripts : scripts.flatMap((script) => script.split('; '))))
    }
    const trigger = (name, event, table, body) =>
      isPostgres
        ? `create function ${name}() returns trigger language plpgsql as $$ begin ${body.replace(/^set /, '')}; return coalesce(new, old); end $$;
          create trigger ${name} before ${event} on ${table} for each row execute function ${name}()`
        : `create trigger ${name} before ${event} on ${table} for each row ${body}`

    it('adopt gives SQL that removes all problems in one pass', async () => {
      const ds0 = await made.url()
      const counter = isPostgres ? 'serial' : 'integer auto_increment'
      await runSql(
        made,
        ds0,
        `create table users (id ${counter} primary key, email varchar(50))`,
        'create unique index by_email on users (email)',
        `create table orders (id ${counter} primary key, user_id integer not null, foreign key (user_id) references users (id) on update cascade)`,
        `create table payments (id ${counter} primary key, user_id integer not null, order_id integer, foreign key (order_id) references orders (id))
          ${isPostgres ? 'partition by range (id); create table payments_all partition of payments default' : ''}`,
        'create view paid as select users.email from users join payments on payments.user_id = users.id',
        trigger('tidy', 'update', 'users', 'delete from orders'),
        `insert into users values (7, 'a')`,
        'insert into orders values (1, 7)',
        'insert into payments values (1, 7, 1)',
      )
      const bound = { key: 'user_id', boundTo: 'users' }
      const options = { sources: { ds0 }, tables: { users: { key: 'id' }, orders: bound, payments: bound } }

      await solve(ds0, (await dryRun('adopt', options)).problems)
      await adopt(options)

      const db = made.sharded(options)
      expect(await count(db, 'payments')).toBe(1)
      const insert = (id, user_id) => db.insertInto('orders').values({ id, user_id }).execute()
      await expect(insert(1, 7)).rejects.toMatchObject({ code: 'DAL_UNIQUE_VIOLATION' })
      await expect(insert(2, 8)).rejects.toMatchObject({ code: 'DAL_FOREIGN_KEY_VIOLATION' })
    })

    it('adopt warns of a trigger that makes broadcast copies differ, and rebalance refuses it, also through a routine', async () => {
      const sources = await made.sources()
      await runSql(
        made,
        sources.ds0,
        ...USERS,
        'create table films (id integer, at date)',
        isPostgres
          ? `create function today() returns date language sql as 'select current_date'`
          : 'create function today() returns date no sql return current_date',
        trigger('stamp', 'update', 'films', 'set new.at = now()'),
        trigger('born', 'insert', 'films', 'set new.at = today()'),
        trigger('harmless', 'insert', 'films', 'set new.id = abs(new.id) /* now() */'),
      )
      const expected = matching(
        /trigger born on films calls the routine today, which a rebalance does not copy/,
        /trigger born on films, through the routine today, uses current_date/,
        /trigger stamp on films uses now/,
      )

      const adopted = await report(made, { sources: { ds0: sources.ds0 }, tables }, 'adopt')
      expect([adopted.exitCode, adopted.warnings.sort()]).toEqual([0, expected])
      const { exitCode, warnings, problems } = await dryRun('rebalance', { sources, tables })
      expect([exitCode, warnings, problems.sort()]).toEqual([1, expected.slice(0, 1), expected.slice(1)])

      await solve(sources.ds0, adopted.warnings.slice(1))
      expect((await dryRun('rebalance', { sources, tables })).warnings).toEqual([])
    })

    it('rebalance lists all its problems at once, also those of a new broadcast table', async () => {
      const sources = await made.sources()
      const { ds0 } = sources
      await runSql(made, ds0, ...USERS)
      await adopt({ sources: { ds0 }, tables: { users: tables.users } })
      await runSql(
        made,
        ds0,
        'create table notes (id integer primary key, foreign key (id) references users_0 (id))',
        'create table films (id integer, at date, foreign key (id) references notes (id))',
        trigger('stamp', 'update', 'films', 'set new.at = now()'),
        trigger('forget', 'delete', 'users_0', 'delete from notes'),
      )

      const confirmed = () => report(made, { sources, tables }, 'rebalance', '--dry-run', '--writers-stopped')
      const { exitCode, problems, warnings } = await confirmed()
      expect(exitCode).toBe(1)
      expect(problems.toSorted()).toEqual(
        matching(
          /in ds0, the foreign key from films to notes/,
          /delete trigger forget/,
          /foreign key from ds0.notes/,
          /forget on users_0 uses notes/,
          /stamp on films uses now/,
        ),
      )
      expect(warnings).toEqual([])

      await solve(ds0, problems)
      expect((await confirmed()).exitCode).toBe(0)
    })

    it('rebalance refuses a new source only for a setting that the sessions cannot take', async () => {
      const sources = await made.sources()
      const first = new URL(sources.ds0).pathname.slice(1)
      const change = isPostgres ? `set timezone = 'Asia/Shanghai'` : 'collate utf8mb4_bin'
      await runSql(made, sources.ds0, `alter database ${first} ${change}`)
      await sql`select 1`.execute(made.sharded({ sources: { ds0: sources.ds0 }, tables }))

      if (!isPostgres) {
        const { problems } = await dryRun('rebalance', { sources, tables })
        expect(problems).toEqual(matching('collation_database is "utf8mb4_bin" in ds0, .* in ds1'))
        await solve(sources.ds1, problems)
      }
      expect(await dryRun('rebalance', { sources, tables })).toMatchObject({ exitCode: 0, warnings: [] })
    })

    it('rebalance refuses a new source of shards() for any setting, and the start refuses none', async () => {
      const sources = { ds0: await made.url(), ds1: await onOtherServer.url() }
      const single = { ds0: await made.url() }
      const grown = { ...single, ds1: await onOtherServer.url() }
      for (const url of [...Object.values(sources), ...Object.values(grown)])
        await runSql(made, url, USERS[0])
      for (const url of [sources.ds0, grown.ds0]) {
        const change = isPostgres
          ? `alter database ${new URL(url).pathname.slice(1)} set timezone`
          : 'set global time_zone'
        await sql
          .raw(`${change} = '-03:15'`)
          .execute(made.plain(url, isPostgres ? {} : { utcOffset: '+00:00' }))
      }

      await thirdPartyPackage('drizzle-orm')
      const { drizzle } = load(isPostgres ? 'drizzle-orm/node-postgres' : 'drizzle-orm/mysql2')
      const options = { tables: { users: tables.users }, createTables: true }
      for (const each of [sources, single])
        await (await shards({ ...options, sources: each, client: (url) => drizzle(url) })).close()

      const { problems } = await dryRun('rebalance', { ...options, sources: grown })
      expect(problems).toEqual(matching(/time_?zone is "-03:15" in ds0/i))
    })

    if (!isPostgres) return
    const inSwedish = databases(engine, { locale: 'sv-SE' })

    it('rebalance refuses another locale of a new source', async () => {
      const ds0 = await inSwedish.url()
      await sql`select 1`.execute(inSwedish.sharded({ sources: { ds0 }, tables }))
      const { problems } = await dryRun('rebalance', { sources: { ds0, ds1: await made.url() }, tables })
      expect(problems).toEqual(matching(/setting locale .* SQL: create database .* icu_locale 'sv-SE';$/))
    })

    it('both name the objects that a new source needs, with SQL that creates them', async () => {
      const sources = await made.sources(3)
      const { ds0, ds1, ds2 } = sources
      await runSql(
        made,
        ds0,
        ...USERS,
        `create sequence numbers; create extension citext; create schema lib; create type mood as enum ('good');
        create function is_year(integer) returns boolean language sql as $$ -- It's "recent"
          select $1::text ~ '^\\d{4}$' $$;
        create domain lib.year as integer check (is_year(value)); create type review as (year lib.year, mood mood, author citext);
        create collation folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
        create function secret() returns integer language sql security definer as 'select 1';
        create table films (id integer default nextval('numbers'), reviews review[], title text collate folded, code integer default secret());
        insert into films (reviews) values (array[(2001, 'good', 'Ann')::review])`,
      )

      const { warnings } = await report(made, { sources: { ds0 }, tables }, 'adopt')
      await solve(
        ds1,
        warnings.filter((warning) => warning.includes('does not copy')),
      )
      const { problems } = await dryRun('rebalance', { sources, tables })
      expect(problems).toEqual(matching(...Array(8).fill(/^ds2 lacks the /)))

      await solve(ds2, problems)
      await rebalance({ sources, tables })
      expect(await made.plain(ds2).insertInto('films').defaultValues().returning('id').execute()).toEqual([
        { id: 2 },
      ])
    })

    it('adopt warns of the policies, publications and rows that a rebalance would refuse', async () => {
      const ds0 = await made.url()
      await runSql(
        made,
        ds0,
        `create table users (id integer); create table admins (id integer); create publication feed for table users;
        create policy own on users using (id in (select id from admins));
        create table films (scan oid); insert into films values (lo_create(0))`,
      )
      expect(await dryRun('adopt', { sources: { ds0 }, tables })).toMatchObject({
        exitCode: 0,
        warnings: matching(
          /policy own on users uses admins.* SQL: drop policy/,
          /no index/,
          /SQL: .* replica identity full/,
          /large object/,
        ),
      })
    })

    it('both name row-level security that hides rows from their role', async () => {
      const sources = await made.sources()
      const role = `owner_${randomUUID().slice(0, 8)}`
      const ds0 = `${sources.ds0}?options=-crole%3D${role}`
      await runSql(made, sources.ds0, `create role ${role}; grant all on schema public to ${role}`)
      await runSql(
        made,
        ds0,
        ...USERS,
        'create table films (id integer)',
        'alter table users enable row level security, force row level security',
      )

      const { problems } = await dryRun('adopt', { sources: { ds0 }, tables })
      expect(problems).toEqual(matching(/row-level security can hide rows of ds0.users /))
      await solve(sources.ds0, problems)
      await adopt({ sources: { ds0 }, tables })

      await runSql(made, sources.ds0, `alter role ${role} nobypassrls`)
      const later = await dryRun('rebalance', { sources: { ...sources, ds0 }, tables })
      expect(later.problems[0]).toMatch(/hide rows of ds0.users_0 .* bypassrls;$/)
    })
  })
}
