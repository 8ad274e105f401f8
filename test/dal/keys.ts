import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { preview, route } from '../../src/dal/index.ts'
import { databases, failure } from './databases.ts'

const HASHED = { key: 'k', tablesPerSource: 2 }
const MONTHLY = { key: 'k', interval: { unit: 'month', from: '2026-01-01', to: '2026-03-01' } }
const UUIDS = Array.from({ length: 8 }, (_, n) => `A000000${n}-9C0B-4EF8-BB6D-6BB9BD380A11`)

export function shardKeys(engine) {
  describe(`shard keys on ${engine}`, () => {
    const made = databases(engine)
    const isMysql = engine === 'mariadb' || engine === 'mysql'
    const shared = {}
    const create = (table, type) => shared.db.schema.createTable(table).addColumn('k', type)
    const find = (table, key) => shared.db.selectFrom(table).selectAll().where('k', '=', key)
    /** Each stored key must lead to its own row. */
    async function expectFindable(table, count) {
      const rows = await shared.db.selectFrom(table).selectAll().execute()
      expect(rows).toHaveLength(count)
      for (const row of rows) expect(await find(table, row.k).execute()).toContainEqual(row)
    }

    beforeAll(async () => {
      const hashed = [
        'refused',
        'uuids',
        'released',
        'texts',
        'numbers',
        'collated',
        'quoted',
        'existing',
      ].map((name) => [name, HASHED])
      const tables = { ...Object.fromEntries(hashed), monthly: MONTHLY, days: MONTHLY }
      shared.sources = await made.sources()
      shared.db = made.sharded({ sources: shared.sources, tables, crossSourceWrites: 'best-effort' })
    })

    it('refuses a key type that cannot be routed before it creates a table', async () => {
      const types = [
        'decimal(10, 2)',
        'double precision',
        'boolean',
        'bytea',
        'timestamptz',
        ...(isMysql ? ['varchar(9)'] : []),
      ]
      for (const query of [...types.map((type) => create('refused', type)), create('monthly', 'integer')])
        expect(await failure(query), query.compile().sql).toMatchObject({ code: 'DAL_KEY_INVALID' })
      expect(await shared.db.introspection.getTables()).toEqual([])
      await create('refused', 'int8').execute()
    })

    it('ignores the declared key type of a table that exists', async () => {
      await create('existing', 'integer').execute()
      await create('existing', 'double precision').ifNotExists().execute()
      await shared.db.insertInto('existing').values({ k: 1 }).execute()
      await expectFindable('existing', 1)
    })

    it('routes a UUID to one shard, however it is spelled', async () => {
      await create('uuids', 'uuid').execute()
      await shared.db
        .insertInto('uuids')
        .values(UUIDS.map((k) => ({ k })))
        .execute()
      for (const key of UUIDS) {
        const row = { k: key.toLowerCase() }
        for (const spelling of [key, row.k]) {
          expect(await find('uuids', spelling).execute()).toEqual([row])
          expect(
            await find('uuids', spelling)
              .withPlugin(route({ key: spelling }))
              .execute(),
          ).toEqual([row])
        }
        const [given, stored] = await Promise.all([key, row.k].map((each) => preview(find('uuids', each))))
        expect(given.statements).toMatchObject([{ source: stored.statements[0].source }])
      }
    })

    if (engine !== 'postgres')
      it('finds the UUIDs in capitals that a release has placed, each in one shard', async () => {
        await create(
          'released',
          isMysql ? sql`char(36) character set ascii collate ascii_bin` : sql`uuid`,
        ).execute()
        await shared.db
          .insertInto('released')
          .values(UUIDS.map((k) => ({ k })))
          .execute()
        // Shards cannot merge a window function.
        for (const k of UUIDS)
          expect(
            await find('released', k)
              .select((eb) => eb.fn.countAll().over().as('n'))
              .execute(),
          ).toMatchObject([{ k }])
      })

    if (engine === 'sqlite')
      it('refuses an integer that would be stored as a double', async () => {
        await create('numbers', 'bigint').execute()
        const insert = shared.db.insertInto('numbers').values({ k: String(2n ** 63n) })
        expect(await failure(insert)).toMatchObject({ code: 'DAL_KEY_INVALID' })
      })

    it('never stores a time in the shard of a month from which it is rounded', async () => {
      if (engine === 'postgres')
        for (const url of Object.values(shared.sources))
          await sql`create domain second as timestamp(0)`.execute(made.plain(url))
      await create('days', engine === 'postgres' ? sql`second` : 'date').execute()
      const insert = shared.db.insertInto('days').values({ k: new Date('2026-01-31T23:59:59.999Z') })
      if (engine === 'postgres' || engine === 'mysql')
        return expect(await failure(insert)).toMatchObject({ code: 'DAL_KEY_INVALID' })
      await insert.execute()
      await expectFindable('days', 1)
    })

    if (!isMysql) return

    it('takes the collation of a text key from the options of the table', async () => {
      await create('collated', 'varchar(9)')
        .modifyEnd(sql`default charset = utf8mb4 collate = utf8mb4_bin`)
        .execute()
      await shared.db.insertInto('collated').values({ k: 'A' }).execute()
      await expectFindable('collated', 1)
    })

    it('takes the name of a collation as a string', async () => {
      await create('quoted', sql`varchar(9) collate 'utf8mb4_bin'`).execute()
      await shared.db.insertInto('quoted').values({ k: 'A' }).execute()
      await expectFindable('quoted', 1)
    })

    it.each([
      ['latin1', '订单'],
      ['utf8mb3', '😀'],
    ])('refuses a key of which insert ignore would replace a character in %s', async (characterSet, k) => {
      const db = made.sharded({ sources: await made.sources(), tables: { texts: { key: 'k' } } })
      await db.schema
        .createTable('texts')
        .addColumn('k', sql.raw(`varchar(9) collate ${characterSet}_bin`))
        .execute()
      const insert = db.insertInto('texts').ignore()

      expect(await failure(insert.values({ k }))).toMatchObject({ code: 'DAL_KEY_INVALID' })
      await insert.values({ k: 'a' }).execute()
      await db.insertInto('texts').values({ k: 'é' }).execute()
      expect(await db.selectFrom('texts').selectAll().execute()).toHaveLength(2)
    })

    it('routes a key that the server cuts by what it stores, and refuses one that it would clamp', async () => {
      await create('texts', sql`varchar(2) collate utf8mb4_bin`).execute()
      await create('numbers', sql`smallint unsigned`).execute()
      const insert = (table, keys) =>
        shared.db
          .insertInto(table)
          .ignore()
          .values(keys.map((k) => ({ k })))
      await insert('texts', ['abc', 'a d', '😀😀😀', 'xyz1', 'xyz2', 'qrs']).execute()
      await expectFindable('texts', 6)

      for (const key of [-1, 65_536, 2n ** 70n])
        expect((await failure(insert('numbers', [key]))).code).toBe('DAL_KEY_INVALID')
      await insert('numbers', [0, 65_535]).execute()
      await expectFindable('numbers', 2)
    })
  })
}
