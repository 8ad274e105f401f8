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

    if (engine === 'postgres')
      it('takes an empty array as an array, and never as a JSON object', async () => {
        const cast = (type) => sql`select cast(${[]} as ${sql.raw(type)}) as x`.execute(shared.db)
        expect((await cast('integer[]')).rows).toEqual([{ x: [] }])
        expect((await cast('text[]')).rows).toEqual([{ x: [] }])
        expect(await failure(() => cast('jsonb'))).toMatchObject({ code: '22P02' })
      })
  })
}
