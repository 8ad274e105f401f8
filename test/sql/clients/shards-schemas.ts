// The checks of `shards()` and of its rebalance that depend on the engine, but not on the ORM.
import { createHash, randomUUID } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { failure } from '../../dal/databases.ts'
import { sharedRedis } from '../../interop/shared-engines.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { ITEM, keysBySource, range, TABLES, threeSources } from './shards.ts'

const COUNTER = { postgres: 'serial primary key', sqlite: 'integer primary key autoincrement' }

export function shardsSchemas(engine: string, made): void {
  const isMysql = engine === 'mysql' || engine === 'mariadb'
  /** Sources whose layout is recorded. `fill(table, rowOf)` inserts a row for each of 60 keys into its source. */
  const started = async (statements, tables) => {
    const all = await threeSources(made, 'drizzle', [ITEM, ...statements], { ...TABLES, ...tables })
    const db = await all.open()
    const keys = await keysBySource(db, range(60))
    await db.close()
    const fill = async (table, rowOf) => {
      for (const [source, own] of keys.entries())
        await all.query(source, `insert into ${table} values ${own.map((key) => `(${rowOf(key)})`)}`)
    }
    await fill('item', (key) => key)
    const records = async () => JSON.stringify(await all.query(0, 'select layout from fenbu_layout'))
    const recorded = await records()
    /** The refusal of a rebalance, which must have come before the first step. */
    const refusal = async (options?, ...flags) => {
      const { code, stderr } = await all.command(['rebalance', ...flags], options)
      expect([code, await records()]).toEqual([1, recorded])
      await expect(all.query(2, 'select 1 from fenbu_layout')).rejects.toThrow('fenbu_layout')
      return stderr
    }
    return { ...all, keys, fill, refusal }
  }

  describe(`the schemas of shards() on ${engine}`, () => {
    it('records nothing for a missing table or key, and creates no table unless asked to', async () => {
      const { open, two, query } = await threeSources(made, 'prisma')
      for (const [options, code] of [
        [{ createTables: undefined }, 'ENGINE_TABLE_MISSING'],
        [{ tables: { item: { key: 'itemId' } } }, 'DAL_TABLE_MISSING'],
        [{ tables: { ...TABLES, kinds: 'broadcast' } }, 'DAL_TABLE_MISSING'],
      ])
        expect(await failure(() => open(two, options))).toMatchObject({ code })
      await expect(query(0, 'select 1 from fenbu_layout')).rejects.toThrow('fenbu_layout')
      const declare = async (type) => {
        for (const source of [0, 1]) {
          await query(source, 'drop table if exists fenbu_layout')
          await query(source, `create table fenbu_layout (slot int primary key, layout ${type} not null)`)
          await query(
            source,
            'create table if not exists fenbu_step (step varchar(191) primary key, state varchar(191) not null)',
          )
        }
        return open(two, { createTables: undefined })
      }
      await expect(declare('varchar(191)')).rejects.toThrow('@db.LongText')
      await declare('text')
    })

    it('takes over one database that has rows, but not together with an empty one', async () => {
      const { open, two, three, query, command, ids } = await threeSources(made, 'typeorm')
      await query(0, `insert into item values ${range(60).map((id) => `(${id})`)}`)
      await expect(open(two)).rejects.toThrow(/ds0.item has a row with the key .*, which belongs in ds1/)
      await (await open({ ds0: two.ds0 })).close()
      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
      expect(await ids()).toEqual(await keysBySource(await open(three), range(60)))
    })

    it('routes and moves a text key in any spelling of a UUID or an integer', async () => {
      const create = `create table tenant (id varchar(40) primary key)`
      const { open, three, query, command } = await threeSources(made, 'drizzle', [create], {
        tenant: { key: 'id' },
      })
      const uuids = range(30).map((n) =>
        createHash('md5')
          .update(`${n}`)
          .digest('hex')
          .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
      )
      const keys = [...uuids.map((uuid) => uuid.toUpperCase()), ...range(30).map((n) => `00${n}`), 'acme']
      const db = await open()
      for (const [at, key] of [...uuids, ...range(30), 'acme '].entries())
        expect((await db.of(key)) === (await db.of(keys[at]))).toBe(true)
      // The default collation of MySQL takes these for 'acme'.
      for (const key of ['Acme', 'ácme'])
        expect(
          await db.of(key).then(
            () => 'routed',
            ({ code }) => code,
          ),
        ).toBe(isMysql ? 'DAL_KEY_INVALID' : 'routed')
      for (const [source, own] of (await keysBySource(db, keys)).entries())
        await query(source, `insert into tenant values ${own.map((key) => `('${key}')`)}`)
      await db.close()
      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
      for (const [source, own] of (await keysBySource(await open(three), keys)).entries())
        expect((await query(source, 'select id from tenant')).map(({ id }) => id).sort()).toEqual(own.sort())
    })

    it('a rebalance refuses sources whose schemas differ, and rows that it would leave behind', async () => {
      const { query, refusal, command } = await started(['create table audit (id int)'], {})
      for (const [source, change, undo, message] of [
        [2, 'drop table audit', 'create table audit (id int)', /only ds0 has the table audit/],
        [1, 'alter table audit add extra int', 'alter table audit drop extra', /only ds1 has audit: .*extra/],
        [
          0,
          'create unique index one on audit (id)',
          `drop index one${isMysql ? ' on audit' : ''}`,
          /only ds0 has audit: unique/i,
        ],
        [
          2,
          'insert into item values (1)',
          'delete from item',
          /ds2.item is a new shard, but exists and has rows; delete/,
        ],
      ]) {
        await query(source, change)
        expect(await refusal()).toMatch(message)
        await query(source, undo)
      }
      await query(1, 'insert into audit values (1)')
      expect(await refusal()).toContain('ds1.audit has rows but no recorded placement')
      expect(await refusal({ tables: { ...TABLES, audit: { key: 'id' } } })).toContain(
        'start the application once with it',
      )
      expect(await command(['rebalance'], { tables: { ...TABLES, audit: 'local' } })).toMatchObject({
        code: 0,
      })
    })

    if (isMysql)
      it('a rebalance takes a restored table for equal, but not one with another collation', async () => {
        const create =
          'create table note (word varchar(9), code char(2) collate utf8mb4_bin) collate utf8mb4_unicode_ci'
        const { query, refusal, command } = await started([create], {})
        const [{ 'Create Table': dumped }] = await query(0, 'show create table note')
        for (const text of ['drop table note', dumped]) await query(0, text)
        expect(await command(['rebalance', '--dry-run'])).toMatchObject({ code: 0 })
        await query(2, 'alter table note modify word varchar(9) collate utf8mb4_bin')
        expect(await refusal()).toContain('only ds2 has note: `word` varchar(9) COLLATE utf8mb4_bin')
      })

    it('a rebalance refuses a foreign key from a local table to a sharded one', async () => {
      const create = 'create table audit (id int, foreign key (id) references item (item_id))'
      const { refusal } = await started([create], { audit: 'local' })
      expect(await refusal()).toContain('from ds0.audit to item would cross shards')
    })

    it('a rebalance moves rows whose foreign keys form cycles and lack the key, and its abort leaves the tables empty', async () => {
      const [favourite, refers] = [
        'foreign key (favourite) references note (id)',
        'foreign key (owner) references item (item_id)',
      ]
      const statements = [
        'create table kind (id int primary key, parent int, foreign key (parent) references kind (id))',
        `create table profile (id int primary key, favourite int${engine === 'sqlite' ? `, ${favourite}` : ''})`,
        `create table note (id int primary key, owner int, profile int, kind int, ${refers},
          foreign key (profile) references profile (id), foreign key (kind) references kind (id))`,
        ...(engine === 'sqlite' ? [] : [`alter table profile add ${favourite}`]),
        `create table unused (owner int primary key, ${refers})`,
      ]
      const tables = {
        kind: 'broadcast',
        profile: { key: 'id' },
        note: { key: 'owner' },
        unused: { key: 'owner' },
      }
      const { query, fill, keys, refusal, command, column, open, three } = await started(statements, tables)
      for (const source of [0, 1]) {
        await query(source, `insert into kind values ${range(3_000).map((id) => `(${id}, null)`)}`)
        await query(source, 'update kind set parent = 2999 - id')
      }
      await fill('profile', (key) => `${key}, null`)
      await fill('note', (key) => `${key + 100}, ${key}, ${key}, 1`)
      await query(0, `update profile set favourite = ${keys[0][0] + 100}`)
      expect(await refusal()).toMatch(
        /a row of ds0.profile with the key .* refers to a row of note with the key/,
      )
      for (const source of [0, 1]) await query(source, 'update profile set favourite = id + 100')
      expect(await refusal({ tables: { ...TABLES, ...tables, unused: 'local' } })).toContain(
        'the foreign key from ds0.unused to item would cross shards',
      )

      expect(await command(['rebalance'], { killAt: /verify +\[/ })).toMatchObject({ signal: 'SIGKILL' })
      expect(await command(['rebalance', '--abort'])).toMatchObject({ code: 0 })
      for (const table of ['item', ...Object.keys(tables)])
        expect(await column(2, `select count(*) from ${table}`)).toEqual([0])
      await (await open()).close()

      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
      for (const [source, own] of (await keysBySource(await open(three), range(60))).entries()) {
        expect(
          await column(source, 'select p.id from profile p join note n on n.id = favourite order by 1'),
        ).toEqual(own)
        expect(await column(source, 'select count(parent) from kind')).toEqual([3_000])
      }
      if (engine === 'postgres')
        expect(await column(2, 'select count(*) from pg_constraint where condeferrable')).toEqual([0])
    })

    it('a dry run finds equal ids of two sources, and the counter of the new source continues above the old ones', async () => {
      const create = `create table note (id ${COUNTER[engine] ?? 'int auto_increment primary key'}, owner int)`
      const { query, fill, refusal, command, column } = await started([create], { note: { key: 'owner' } })
      // Among the rows that move, both sources then have the id 30.
      for (const _ of [1, 2]) await fill('note (owner)', (key) => key)
      expect(await refusal({}, '--dry-run')).toContain('would violate a unique index of ds2.note')
      expect((await command(['rebalance'])).stderr).toMatch(/unique index.*old layout is in use again/s)
      await query(1, 'delete from note')
      await query(0, 'delete from note')
      await fill('note (owner)', (key) => key)
      await query(1, 'update note set id = -id')
      const [last] = await column(0, 'select max(id) from note')
      // The id of a deleted row is not used again.
      await query(0, `delete from note where id > ${last - 10}`)
      if (engine === 'postgres') await query(2, 'alter sequence note_id_seq increment 10 restart 3')
      expect(await command(['rebalance', '--dry-run'])).toMatchObject({ code: 0 })
      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
      expect(await command(['unguard'])).toMatchObject({ code: 0 })
      await query(2, 'insert into note (owner) values (-1)')
      const [next] = await column(2, 'select id from note where owner = -1')
      expect(next).toBeGreaterThan(last)
      if (engine === 'postgres') expect(next % 10).toBe(3)
    })

    it('a rebalance refuses a foreign key to a broadcast row that the first source lacks', async () => {
      const statements = [
        'create table kind (id int primary key)',
        'create table note (owner int, kind int, foreign key (kind) references kind (id))',
      ]
      const { query, keys, refusal, command } = await started(statements, {
        kind: 'broadcast',
        note: { key: 'owner' },
      })
      await query(1, 'insert into kind values (1), (2)')
      await query(1, `insert into note values ${keys[1].map((key) => `(${key}, 2)`)}`)
      expect(await refusal()).toContain('refers to the row "2" of the broadcast table kind, which ds0 lacks')
      await query(0, 'insert into kind values (2)')
      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
    })

    if (engine === 'postgres' || engine === 'mariadb')
      it('a sequence that a default uses continues above the old ones, with its own step', async () => {
        const next = engine === 'postgres' ? "nextval('serials')" : 'nextval(serials)'
        const statements = [
          'create sequence serials increment by 10',
          `create table note (id int default ${next}, owner int)`,
        ]
        const { query, fill, command, column } = await started(statements, { note: { key: 'owner' } })
        await query(2, 'alter sequence serials restart 3')
        await fill('note (owner)', (key) => key)
        const used = await Promise.all([0, 1].map((source) => column(source, 'select id from note')))
        expect(await command(['rebalance'])).toMatchObject({ code: 0 })
        expect(await command(['unguard'])).toMatchObject({ code: 0 })
        const [id] = await column(2, 'insert into note (owner) values (-1) returning id')
        expect([id > Math.max(...used.flat()), id % 10]).toEqual([true, 3])
      })

    if (isMysql)
      it('refuses an entity that names the database of one source', async () => {
        const { DataSource, EntitySchema } = await thirdPartyPackage('typeorm')
        const { open, two } = await threeSources(made, 'typeorm')
        const database = new URL(two.ds0).pathname.slice(1)
        const entities = [
          new EntitySchema({ name: 'item', database, columns: { item_id: { type: 'int', primary: true } } }),
        ]
        const client = (url) => new DataSource({ type: 'mysql', url, entities }).initialize()
        await expect(open(two, { client })).rejects.toThrow(`the client of ds1 uses ${database}.item`)
      })

    if (engine === 'postgres') {
      it('a rebalance refuses rows in another schema, unless that is local', async () => {
        const statements = ['create schema billing', 'create table billing.invoice (owner int)']
        const { query, refusal, command } = await started(statements, {})
        await query(1, 'insert into billing.invoice values (7)')
        expect(await refusal()).toContain('billing.invoice in ds1 has rows, which would stay behind')
        const tables = { ...TABLES, 'billing.*': 'local' }
        expect(await command(['rebalance'], { tables })).toMatchObject({ code: 0 })
      })

      it('a rebalance cleans a cycle of foreign keys between an integer key and a text key', async () => {
        const statements = [
          'create table note (id int primary key, owner text, item int references item)',
          'create table profile (id int primary key, note int references note)',
          'alter table note add profile int references profile',
        ]
        const { query, fill, command, column, ids } = await started(statements, {
          note: { key: 'owner' },
          profile: { key: 'id' },
        })
        await fill('note', (key) => `${key}, '${key}', ${key}, null`)
        await fill('profile', (key) => `${key}, ${key}`)
        for (const source of [0, 1]) await query(source, 'update note set profile = id')
        expect(await command(['rebalance'])).toMatchObject({ code: 0 })
        for (const [source, own] of (await ids()).entries())
          expect(await column(source, 'select profile from note order by 1')).toEqual(own)
      })

      it('starts under a policy that needs a setting, and in the schema of the search path', async () => {
        const role = `tenant_${randomUUID().slice(0, 8)}`
        const { open, two, query } = await threeSources(made, 'drizzle', [
          'create schema shop',
          'create table shop.item (item_id int primary key)',
          'alter table shop.item enable row level security',
          "create policy own on shop.item using (item_id = current_setting('app.tenant')::int)",
        ])
        await query(0, `create role ${role}`)
        await query(0, 'insert into shop.item values (3)')
        for (const source of [0, 1])
          await query(source, `grant all on schema shop to ${role}; grant all on shop.item to ${role}`)
        const withQuery = (text) => ({ ds0: `${two.ds0}?${text}`, ds1: `${two.ds1}?${text}` })
        await expect(open(withQuery('schema=shop'))).rejects.toThrow('options=-csearch_path%3DNAME')
        await open(withQuery(`options=-csearch_path%3Dshop%20-crole%3D${role}`))
      })

      it('refuses a query cache that the sources share', async () => {
        const { DataSource, EntitySchema } = await thirdPartyPackage('typeorm')
        const entities = [
          new EntitySchema({ name: 'item', columns: { item_id: { type: 'int', primary: true } } }),
        ]
        const { open, two, query } = await threeSources(made, 'typeorm')
        const stores = { ds0: (await sharedRedis()).url, ds1: (await sharedRedis()).url }
        const cachedIn = (storeOf) => ({
          client(url, source) {
            const cache = { type: 'redis', options: { url: storeOf(source) }, duration: 60_000 }
            return new DataSource({ type: 'postgres', url, entities, cache }).initialize()
          },
        })
        await expect(
          open(
            two,
            cachedIn(() => stores.ds0),
          ),
        ).rejects.toThrow('the query cache of ds1')
        const db = await open(
          two,
          cachedIn((source) => stores[source]),
        )
        await query(0, 'insert into item values (3)')
        for (const _ of [1, 2])
          expect(await db.each((source) => source.manager.count('item', { cache: true }))).toEqual([1, 0])
      })

      it("leaves TypeORM's BaseEntity without a source, instead of with the last one", async () => {
        const { BaseEntity, DataSource, EntitySchema } = await thirdPartyPackage('typeorm')
        class Item extends BaseEntity {}
        const columns = { item_id: { type: 'int', primary: true } }
        const entities = [new EntitySchema({ name: 'Item', tableName: 'item', target: Item, columns })]
        const { open, two, ids } = await threeSources(made, 'typeorm')
        const client = (url) => new DataSource({ type: 'postgres', url, entities }).initialize()
        const db = await open(two, { client })
        const item = Object.assign(new Item(), { item_id: 3 })
        await (await db.of(3)).getRepository(Item).save(item)
        await expect(async () => item.save()).rejects.toThrow('DataSource is not set')
        expect(await ids()).toEqual([[3], [], []])
      })
    }

    it('verify names the rows in the wrong source, which a rebalance refuses', async () => {
      const { query, two, keys, command, refusal } = await started(['create table note (owner int)'], {
        note: { key: 'owner' },
      })
      await query(0, `insert into note values ${keys[1].map((key) => `(${key})`)}`)
      await query(1, 'insert into note values (null)')
      const { code, stdout, stderr } = await command(['verify', '--json'], { sources: two })
      const [item, note] = JSON.parse(stdout).tables
      expect([code, item.misplacedRows, note.misplacedRows, note.examples.length]).toEqual([
        1,
        0,
        keys[1].length + 1,
        20,
      ])
      expect(note.examples[0]).toEqual({ key: `${keys[1][0]}`, foundIn: 'ds0.note', belongsIn: 'ds1.note' })
      expect(stderr).toContain('CLI_ROWS_MISPLACED')
      expect((await command(['verify'])).stderr).toContain('DAL_LAYOUT_MISMATCH')
      expect(await refusal()).toContain('would move to ds1.note')
    })
  })
}
