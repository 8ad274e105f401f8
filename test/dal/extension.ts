import { sql } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Session } from '../../src/dal/engines/session.ts'
import { preview } from '../../src/dal/index.ts'
import { extend, rebalance, verify } from '../../src/dal/internal.ts'
import { commandWith } from './commands.ts'
import { databases, failure, warningsOf } from './databases.ts'
import { runSql } from './rebalance.ts'
import { tablesIn } from './rebalance-safety.ts'
import { startRelay } from './relay.ts'

const at = (month) => new Date(`2020-0${month}-15Z`)

export function extension(engine) {
  describe(`fenbu dal extend on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const add = (db, month, id = 1) => db.insertInto('events').values({ at: at(month), id })
    const monthsIn = async (db) =>
      (await db.selectFrom('events').select('at').distinct().orderBy('at').execute()).map(
        (row) => row.at.getUTCMonth() + 1,
      )

    /** January and February in two sources. `until` gives the options that end before a month. */
    async function twoMonths() {
      const sources = await made.sources()
      const until = (month, more = {}) => ({
        sources: { ...sources, ...more },
        tables: {
          events: { key: 'at', interval: { unit: 'month', from: '2020-01-01', to: `2020-0${month}-01` } },
          notes: { key: 'at', boundTo: 'events' },
        },
        crossSourceWrites: 'best-effort',
      })
      const db = made.sharded(until(3))
      const create = (table) =>
        db.schema.createTable(table).addColumn('at', 'timestamptz').addColumn('id', 'integer')
      await create('events').addPrimaryKeyConstraint('events_key', ['at', 'id']).execute()
      await create('notes')
        .addForeignKeyConstraint('of_event', ['at', 'id'], 'events', ['at', 'id'])
        .execute()
      await add(db, 1).execute()
      return { db, sources, until }
    }

    async function expectSameSchemas(options) {
      const differences = []
      await verify(options, undefined, (each) => differences.push(each))
      expect(differences).toEqual([])
    }

    it('adds periods beside writers without reading a row, and processes with the earlier to adopt them', async () => {
      const { db, until } = await twoMonths()
      const [reader, writer] = [made.sharded(until(3)), made.sharded(until(3))]
      expect(await monthsIn(reader)).toEqual([1])
      expect(await failure(add(writer, 4))).toMatchObject({ code: 'DAL_KEY_INVALID' })
      expect((await failure(add(made.sharded(until(5)), 4))).message).toContain('fenbu dal extend')

      const spies = ['query', 'stream'].map((method) => vi.spyOn(Session.prototype, method))
      onTestFinished(() => vi.restoreAllMocks())
      await db.transaction().execute(async (open) => {
        await add(open, 2).execute()
        let isDone = false
        const extended = extend(until(5)).finally(() => (isDone = true))
        for (let id = 2; !isDone; id++) await add(db, 2, id).execute()
        expect((await extended).tables[0]).toEqual({
          name: 'events',
          to: '2020-05-01',
          newShards: ['ds0.events_202003', 'ds1.events_202004'],
        })
      })
      const statements = spies.flatMap((spy) => spy.mock.calls.map(([statement]) => statement.sql))
      expect(statements.filter((text) => /\bfrom .(?:events|notes)_/.test(text))).toEqual([])

      await add(writer, 4).execute()
      expect((await failure(add(writer, 4))).code).toBe('DAL_UNIQUE_VIOLATION')
      expect((await failure(writer.insertInto('notes').values({ at: at(3), id: 1 }))).code).toBe(
        'DAL_FOREIGN_KEY_VIOLATION',
      )

      // The reader has been idle for a second, so it plans its next statement before the check that finds the periods.
      const now = performance.now.bind(performance)
      vi.spyOn(performance, 'now').mockImplementation(() => now() + 1_000)
      for (const each of [reader, made.sharded(until(3)), made.sharded(until(5))])
        expect(await monthsIn(each)).toEqual([1, 2, 4])

      expect((await preview(add(made.sharded(until(3)), 3))).statements).toMatchObject([
        { tables: ['events_202003'] },
      ])
      for (const month of [3, 5])
        expect(await extend(until(month))).toEqual({ hasChanged: false, tables: [] })
    })

    it('gives the new periods a schema change that waits for the command, and a table that is bound later', async () => {
      const { db, until } = await twoMonths()
      const changes = []
      const change = db.schema.alterTable('events').addColumn('kind', 'integer')
      await extend(until(5), { onProgress: ({ done }) => done === 1 && changes.push(change.execute()) })
      await Promise.all(changes)

      const more = { ...until(3), tables: { ...until(3).tables, tags: { key: 'at', boundTo: 'events' } } }
      const next = made.sharded(more)
      await next.schema.createTable('tags').addColumn('at', 'timestamptz').execute()
      await next
        .insertInto('tags')
        .values({ at: at(4) })
        .execute()
      await next
        .insertInto('events')
        .values({ at: at(4), id: 1, kind: 1 })
        .execute()
      await expectSameSchemas(more)
    })

    it('resumes after kill -9 and a schema change, and keeps a retired period retired', async () => {
      const { db, sources, until } = await twoMonths()
      await runSql(made, sources.ds0, 'drop table notes_202001', 'drop table events_202001')
      const fenbu = commandWith(made, until(5))
      expect((await fenbu(['extend', '--dry-run'])).stdout).toMatch(
        /events until 2020-05-01: ds0.events_202003.*Nothing was changed/s,
      )
      expect(await tablesIn(made.plain(sources.ds0))).toEqual([])

      expect(await fenbu(['extend'], /3\/4 tables/)).toMatchObject({ signal: 'SIGKILL' })
      await db.schema.alterTable('events').addColumn('kind', 'integer').execute()
      expect(await fenbu(['extend'])).toMatchObject({ code: 0 })
      expect((await tablesIn(made.plain(sources.ds0))).sort()).toEqual(['events_202003', 'notes_202003'])
      expect(await commandWith(made, until(3))(['verify', '--strict'])).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('warning: events has no period from 2020-05-01 on'),
      })
    })

    it('lets neither a shorter extension nor a rebalance use the incomplete tables of an interrupted one', async () => {
      const { sources, until } = await twoMonths()
      const relay = await startRelay(made, sources.ds0)
      for (const finish of [() => extend(until(4)), () => rebalance(until(5))]) {
        const onProgress = ({ done, total }) => done === total && relay.refuse()
        await failure(() => extend(until(7, { ds0: relay.url }), { onProgress }))
        relay.restore()
        await finish()
        await expectSameSchemas(until(3))
        expect(await tablesIn(made.plain(sources.ds1))).not.toContain('events_202006')
      }
    })

    it('keeps the periods closed while only the first source has recorded them', async () => {
      const { db, sources, until } = await twoMonths()
      const relay = await startRelay(made, sources.ds1)
      relay.before(/update fenbu_layout/, relay.refuse)
      await expect(extend(until(5, { ds1: relay.url }))).rejects.toMatchObject({
        code: 'DAL_CONNECTION_LOST',
      })

      await expect(add(db, 4).execute()).rejects.toThrow('fenbu dal extend is still adding')
      const warnings = []
      await verify(until(3), undefined, undefined, (each) => warnings.push(each))
      expect(warnings).toContainEqual(expect.stringContaining('fenbu dal extend has not finished'))

      expect(await extend(until(5))).toMatchObject({ hasChanged: true })
      await add(db, 4).execute()
      expect(await monthsIn(made.sharded(until(5)))).toEqual([1, 4])
    })

    it('lets no reader miss the first row of a new period, not even in an open transaction', async () => {
      const { db, until } = await twoMonths()
      const [reader, writer] = [made.sharded(until(3)), made.sharded(until(3))]
      const isolation = db.transaction().setIsolationLevel('read committed')
      await isolation.execute(async (open) => {
        expect(await monthsIn(open)).toEqual([1])
        const extended = extend(until(5))
        const refusal = (error) => void expect(error.code).toBe('DAL_KEY_INVALID')
        do await monthsIn(reader)
        while (!(await add(writer, 4).execute().catch(refusal)))

        expect([await monthsIn(reader), await monthsIn(open)]).toEqual([
          [1, 4],
          [1, 4],
        ])
        await extended
      })
    })

    it('opens the periods of a run that was interrupted after it had recorded them everywhere', async () => {
      const { db, sources, until } = await twoMonths()
      const relay = await startRelay(made, sources.ds0)
      relay.before(/update fenbu_layout/, () => relay.before(/update fenbu_layout/, relay.refuse))
      await failure(() => extend(until(5, { ds0: relay.url })))

      await add(db, 2).execute()
      expect((await failure(add(made.sharded(until(5)), 4))).code).toBe('DAL_KEY_INVALID')
      await extend(until(5))
      await add(db, 4).execute()
      expect(await monthsIn(db)).toEqual([1, 2, 4])
    })

    it('refuses other changes and a filled table in its way, and a rebalance warns before it removes periods', async () => {
      const { sources, until } = await twoMonths()
      const { events, notes } = until(5).tables
      const earlier = { ...events, interval: { ...events.interval, from: '2019-01-01' } }
      await expect(extend({ sources, tables: { events } })).rejects.toThrow('lacks the recorded table notes')
      await expect(extend({ sources, tables: { events: earlier, notes } })).rejects.toThrow(
        'change only the to',
      )
      await expect(extend(until(5, { ds2: await made.url() }))).rejects.toThrow('add a source with')

      await runSql(made, sources.ds0, 'create table events_202003 as select * from events_202001')
      await expect(extend(until(5))).rejects.toThrow(
        'ds0.events_202003 is a new shard, but exists and has rows',
      )
      await runSql(made, sources.ds0, 'drop table events_202003')
      await extend(until(5))

      const warnings = []
      await rebalance(until(3), { dryRun: true, onWarning: (each) => warnings.push(each) })
      expect(warnings).toContainEqual(expect.stringContaining('events is recorded until 2020-05-01'))
    })

    it('warns at the start only of an interval that ends soon', async () => {
      const warnings = warningsOf('FenbuLastPeriod')
      const nowMs = Date.now()
      const day = (offset) => new Date(nowMs + offset * 86_400_000).toISOString().slice(0, 10)
      const entry = (unit, days) => ({ key: 'at', interval: { unit, from: day(-1), to: day(days) } })
      const tables = { soon: entry('day', 14), later: entry('day', 16), monthly: entry('month', 64) }
      await sql`select 1`.execute(made.sharded({ sources: await made.sources(1), tables }))
      expect(warnings()).toEqual([expect.stringContaining(`soon has no period from ${day(14)} on`)])
    })

    if (engine === 'postgres') {
      it('gives all privileges to an owner that may not own the new tables', async () => {
        const { sources, until } = await twoMonths()
        const role = new URL(sources.ds1).pathname.slice(1)
        await runSql(
          made,
          sources.ds1,
          `create role ${role}_owner; create role ${role} login in role ${role}_owner`,
          `alter table events_202002 owner to ${role}_owner; alter table notes_202002 owner to ${role}`,
        )
        await runSql(
          made,
          sources.ds0,
          `grant create on schema public to ${role}; grant all on all tables in schema public to ${role}`,
        )
        await extend(until(4, { ds0: Object.assign(new URL(sources.ds0), { username: role }) }))

        const access = sql`select has_table_privilege(${`${role}_owner`}, 'events_202003', 'insert') as writes`
        expect((await access.execute(made.plain(sources.ds0))).rows).toEqual([{ writes: true }])
      })

      it('copies grants and the owner, and warns of a publication', async () => {
        const { sources, until } = await twoMonths()
        const role = new URL(sources.ds1).pathname.slice(1)
        await runSql(
          made,
          sources.ds1,
          `create role ${role}_owner; create role ${role}_reader`,
          `alter table events_202002 owner to ${role}_owner; grant select on events_202002 to ${role}_reader`,
          'create publication changes for table events_202002',
        )
        const warnings = []
        await extend(until(5), { onWarning: (each) => warnings.push(each) })
        expect(warnings).toContainEqual(expect.stringContaining('events are not in the publication changes'))

        const access = sql`select tableowner, has_table_privilege(${`${role}_reader`}, tablename::text, 'select') as reads
          from pg_tables where tablename in ('events_202003', 'events_202004')`
        for (const url of Object.values(sources))
          expect((await access.execute(made.plain(url))).rows).toEqual([
            { tableowner: `${role}_owner`, reads: true },
          ])
      })
      return
    }

    it('needs privileges on the databases only, and refuses an account from which the triggers are hidden', async () => {
      const { sources, until } = await twoMonths()
      const grant = async (privileges) => {
        for (const url of Object.values(sources))
          await runSql(
            made,
            url,
            'create user if not exists keeper@localhost',
            `grant ${privileges} on * to keeper@localhost`,
          )
      }
      const options = until(5, {
        ds0: sources.ds0.replace('root', 'keeper'),
        ds1: sources.ds1.replace('root', 'keeper'),
      })

      await grant('select, insert, update, delete, create, drop, references')
      await expect(extend(options)).rejects.toThrow('lacks TRIGGER')
      await grant('trigger')
      await runSql(
        made,
        sources.ds1,
        'create trigger positive before insert on events_202002 for each row set new.id = abs(new.id)',
      )
      // Only the MySQL of the tests has a binary log.
      if (engine === 'mysql') {
        await expect(extend(options, { dryRun: true })).rejects.toThrow(
          'cannot create the triggers of the new',
        )
        await runSql(made, sources.ds0, 'set global log_bin_trust_function_creators = 1')
      }

      const warnings = []
      expect(await extend(options, { onWarning: (each) => warnings.push(each) })).toMatchObject({
        hasChanged: true,
      })
      expect(warnings).toContainEqual(expect.stringContaining('account of this command, keeper@localhost'))
      const later = { ...options, tables: until(6).tables }
      await expect(rebalance(later, { dryRun: true })).rejects.toThrow('grant it PROCESS')
    })
  })
}
