// The refusals that keep a write from being lost or changed. Shards and one database must behave alike.
import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { databases, failure } from './databases.ts'

export function sessionRefusals(engine) {
  describe.each(['one database', 'shards'])(`%s on ${engine}`, (kind) => {
    const made = databases(engine)
    const shared = {}
    const add = (db, id, note = 'a') => db.insertInto('notes').values({ owner: 1, id, note }).execute()
    const stored = async () =>
      (await shared.open().selectFrom('notes').select('id').execute()).map(({ id }) => id)

    beforeAll(async () => {
      const sources = await made.sources()
      shared.open = () =>
        kind === 'shards'
          ? made.sharded({ sources, tables: { notes: { key: 'owner' } }, poolSize: 1 })
          : made.plain(sources.ds0, { poolSize: 1 })
      shared.db = shared.open()
      await shared.db.schema
        .createTable('notes')
        .addColumn('owner', 'integer')
        .addColumn('id', 'integer')
        .addColumn('note', 'text')
        .addPrimaryKeyConstraint('notes_key', ['owner', 'id'])
        .execute()
    })

    it('fails if a raw transaction stays open, and stores the later writes', async () => {
      const { db } = shared
      const afterBegin = (work) =>
        db.connection().execute(async (own) => {
          await sql`begin`.execute(own)
          await work(own)
        })

      expect(await failure(() => sql`/* alone */ begin`.execute(db))).toMatchObject({
        code: 'DAL_UNCOMMITTED',
      })
      expect(await failure(() => afterBegin((own) => add(own, 1)))).toMatchObject({ code: 'DAL_UNCOMMITTED' })
      await add(db, 2)
      expect(await stored()).toEqual([2])

      // The error that has prevented the commit is not hidden.
      expect(await failure(() => afterBegin((own) => add(own, 2)))).toMatchObject({
        code: 'DAL_UNIQUE_VIOLATION',
      })
      await afterBegin((own) => add(own, 3).then(() => sql`rollback`.execute(own)))
      await afterBegin((own) => add(own, 4).then(() => sql`commit`.execute(own)))
      expect(await stored()).toEqual([2, 4])
    })

    it('refuses a parameter that would be stored as something else', async () => {
      const before = await stored()
      for (const note of [
        new Map([['a', 1]]),
        new Set([1]),
        new URL('https://example.com/'),
        { toJSON: () => '19.9', toString: () => '19.9' },
        new ArrayBuffer(1),
        new Error('a'),
        new Date(Number.NaN),
        { tags: new Set(['a']) },
        { total: Number.NaN },
        '😀'.slice(0, 1),
        ...(engine === 'postgres' ? [[new Map()]] : [Number.NaN, new Uint16Array(1)]),
      ])
        expect(await failure(() => add(shared.db, 9, note))).toMatchObject({
          code: 'DAL_UNSUPPORTED',
          outcome: 'not-executed',
        })
      expect(await stored()).toEqual(before)

      class Note {
        at = new Date(0)
        face = '😀'
      }
      await add(shared.db, 9, new Note())
      expect(await shared.db.selectFrom('notes').select('note').where('id', '=', 9).execute()).toEqual([
        { note: '{"at":"1970-01-01T00:00:00.000Z","face":"😀"}' },
      ])
    })

    it('tells how to pass the time of a date library', async () => {
      const time = { toJSON: () => '2030-01-01T12:00:00.123Z' }
      expect((await failure(() => add(shared.db, 10, time))).message).toMatch(/toDate\(\).*toJSDate\(\)/)
    })

    const openWith = async (parameters, options = {}) => {
      const url = `${await made.url()}?${parameters}`
      if (kind !== 'shards') return made.plain(url)
      return made.sharded({ sources: { ds0: url }, tables: { notes: { key: 'owner' } }, ...options })
    }

    if (engine === 'mysql' || engine === 'mariadb')
      it('keeps an emoji with charset=utf8 in the URL', async () => {
        const db = await openWith('charset=utf8')
        await sql`create table faces (face text) character set utf8mb4`.execute(db)
        await db.insertInto('faces').values({ face: '😀' }).execute()
        const read = db.selectFrom('faces').select(['face', sql`hex(face)`.as('bytes')])
        expect(await read.execute()).toEqual([{ face: '😀', bytes: 'F09F9880' }])
      })

    if (engine !== 'postgres') return

    it('sends an empty array as PostgreSQL writes it', async () => {
      const cast = (type) => sql`select cast(${[]} as ${sql.raw(type)}) as x`.execute(shared.db)
      expect((await cast('integer[]')).rows).toEqual([{ x: [] }])
      expect((await cast('text')).rows).toEqual([{ x: '{}' }])
    })

    it('reads values alike under any output style, and keeps the order of day and month', async () => {
      const styles = '-c datestyle=SQL,DMY -c intervalstyle=iso_8601 -c extra_float_digits=0'
      for (const options of [{}, { transactions: { log: made.file() } }]) {
        const db = await openWith(`options=${encodeURIComponent(styles)}`, options)
        await db.transaction().execute(expectParsedStyles)
        await expectParsedStyles(db)
        for (const reset of ['reset all', 'discard all']) {
          await sql.raw(reset).execute(db)
          await expectParsedStyles(db)
        }
      }
    })
  })
}

/** For a database whose `DateStyle` has the day first. */
export async function expectParsedStyles(db) {
  const { rows } = await sql`select date '03/02/2030' as day, interval '3 days' as span,
    cast(0.1 as float8) + cast(0.2 as float8) as total`.execute(db)
  expect(rows).toEqual([{ day: new Date('2030-02-03'), span: { days: 3 }, total: 0.1 + 0.2 }])
}
