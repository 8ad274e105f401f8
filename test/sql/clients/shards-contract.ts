// What `shards()` guarantees with each ORM on each engine.
import { describe, expect, it } from 'vitest'
import { bucketOf, bucketOwners } from '../../../src/dal/core/hash.ts'
import { connect, openOutbox } from '../../../src/transaction/index.ts'
import { failure } from '../../dal/databases.ts'
import { openClient } from './clients.mjs'
import { closing, recordingTopic } from './databases.ts'
import { ITEM, keysBySource, range, TABLES, threeSources } from './shards.ts'

/** The code of fenbu's error, which Drizzle wraps in its own. */
const codeOf = async (action) => {
  const error = await failure(action)
  return error.code ?? error.cause?.code
}

export function shardsContract(orm: string, engine: string, made): void {
  describe(`shards() of ${orm} on ${engine}`, () => {
    it('gives each key the client of its source, by the hash of sharded(), in every spelling', async () => {
      const { open, helpers, ids } = await threeSources(made, orm)
      const db = await open()
      for (const id of range(12)) await helpers.insert(await db.of(id), id)
      const owners = bucketOwners(2)
      expect(await ids()).toEqual(
        [0, 1, 2].map((at) => range(12).filter((id) => owners[bucketOf(`${id}`)] === at)),
      )
      for (const id of range(12))
        for (const spelling of [BigInt(id), `${id}`, `0${id}`, `+${id}`])
          expect((await db.of(spelling)) === (await db.of(id))).toBe(true)
      for (const key of [undefined, null, 1.5, 2 ** 53, '4.0', 'four', '', {}])
        expect(await codeOf(() => db.of(key))).toBe('DAL_KEY_INVALID')
    })

    it('each waits for every source and names those that failed, and close waits for each', async () => {
      const { open, helpers, ids } = await threeSources(made, orm)
      const db = await open()
      expect(await db.each((client, name) => [name, client === db.clients[name]])).toEqual([
        ['ds0', true],
        ['ds1', true],
      ])
      const cause = new Error('declined')
      const error = await failure(() =>
        db.each((client, name) => {
          if (name === 'ds0') throw cause
          return helpers.insert(client, 1)
        }),
      )
      expect(error).toMatchObject({ code: 'DAL_EACH_FAILED', outcome: 'unknown', cause })
      expect(error.message).toContain('failed for ds0 and succeeded for ds1')
      expect(await ids()).toEqual([[], [1], []])

      const running = db.each((client) => helpers.insert(client, 2))
      await Promise.all([db.close(), db.close(), running])
      expect(await ids()).toEqual([[2], [1, 2], []])
      expect(await codeOf(() => db.of(1))).toBe('DAL_UNAVAILABLE')
      expect(await codeOf(() => db.each(() => {}))).toBe('DAL_UNAVAILABLE')
      // Prisma opens its file again.
      if (orm !== 'prisma' || engine !== 'sqlite') await failure(() => helpers.insert(db.clients.ds0, 3))
    })

    it('refuses other sources, other keys, and a client that ignores its URL', async () => {
      const { open, two, three } = await threeSources(made, orm, [
        'create table item (item_id int primary key, other int)',
      ])
      await open()
      const { ds0, ds1, ds2 } = three
      for (const sources of [{ ds0 }, three, { ds1, ds0 }, { ds0: ds1, ds1: ds0 }, { ds0, ds1: ds2 }])
        expect(await codeOf(() => open(sources))).toBe('DAL_LAYOUT_MISMATCH')
      expect(await codeOf(() => open(two, { tables: { item: { key: 'other' } } }))).toBe(
        'DAL_LAYOUT_MISMATCH',
      )
      const client = async () => (await openClient(orm, ds0)).client
      expect(await codeOf(() => open(two, { client }))).toBe('DAL_LAYOUT_MISMATCH')
    })

    it("stores an event in the outbox of the key's source", async () => {
      const { open, helpers, ids } = await threeSources(made, orm)
      const [db, topic] = [await open(), recordingTopic()]
      const outboxes = new Map(
        await db.each(async (client) => [
          client,
          await closing(openOutbox(client, { service: 'shop', topics: [topic] })),
        ]),
      )
      for (const id of [3, 7]) {
        const client = await db.of(id)
        await (client.$transaction ?? client.transaction).call(client, async (tx) => {
          await helpers.insert(tx, id)
          await outboxes.get(client).publish(tx, topic, id)
        })
      }
      await expect.poll(() => topic.events().sort()).toEqual([3, 7])
      expect(await ids()).toEqual([[3], [7], []])
    })

    // No ORM can prepare a transaction on SQLite.
    if (engine !== 'sqlite')
      it('commits in several sources or in none with tx.use', async () => {
        const { open, helpers, ids } = await threeSources(made, orm)
        const db = await open()
        const transactions = await closing(connect({ log: made.file(), databases: db.clients }))
        const write = async (tx) => {
          for (const id of [3, 7]) await helpers.insert(await tx.use(await db.of(id)), id)
        }
        const declined = transactions.run((tx) => write(tx).then(() => Promise.reject(new Error('declined'))))
        await expect(declined).rejects.toThrow('declined')
        expect(await ids()).toEqual([[], [], []])
        await transactions.run(write)
        expect(await ids()).toEqual([[3], [7], []])
      })

    if (engine !== 'sqlite')
      it('completes ten times as many transactions as a pool has connections, in either order of the sources', async () => {
        const { open, helpers, ids } = await threeSources(made, orm)
        const db = await open()
        const transactions = await closing(connect({ log: made.file(), databases: db.clients }))
        const [first, second] = (await keysBySource(db, range(300))).map((keys) => keys.slice(0, 100))
        const pairs = range(100).map((at) => (at % 2 ? [first[at], second[at]] : [second[at], first[at]]))
        const write = (pair) =>
          transactions.run(async (tx) => {
            for (const id of pair) await helpers.insert(await tx.use(await db.of(id)), id)
          })
        await Promise.all(pairs.map(write))
        expect(await ids()).toEqual([first, second, []])
      })

    it('a rebalance resumes after kill -9, and an outdated process cannot write during or after it', async () => {
      const note = `create table note (id int primary key, owner int not null, item_id int not null,
        foreign key (item_id) references item (item_id))`
      const tables = { ...TABLES, note: { key: 'owner' } }
      const { open, two, three, helpers, ids, query, column, command } = await threeSources(
        made,
        orm,
        [ITEM, note],
        tables,
      )
      const [stale, keys] = [await open(), range(3_000)]
      for (const [source, own] of (await keysBySource(stale, keys)).entries()) {
        await query(source, `insert into item values ${own.map((id) => `(${id})`)}`)
        await query(source, `insert into note values ${own.map((id) => `(${id}, ${id}, ${id})`)}`)
      }
      const kept = await stale.of(5_000)
      const expectRefused = async (code) => {
        expect(await codeOf(() => open(two))).toBe(code)
        if (engine === 'sqlite') return
        expect(await codeOf(() => stale.of(5_000))).toBe(code)
        expect(await codeOf(() => stale.each(() => {}))).toBe(code)
        expect(await codeOf(() => helpers.insert(kept, 5_000))).toBe(code)
      }
      if (engine === 'sqlite') {
        expect((await command(['rebalance', '--timeout-ms', '0'])).stderr).toContain(
          'has ds0 open with shards()',
        )
        await stale.close()
      }

      for (const killAt of [/copy +\[#/, /clean +\[/]) {
        expect(await command(['rebalance'], { killAt })).toMatchObject({ signal: 'SIGKILL' })
        await expectRefused('DAL_REBALANCING')
        expect(await codeOf(() => open(three))).toBe('DAL_REBALANCING')
        await expect(query(0, 'insert into item values (5000)')).rejects.toThrow('is being rebalanced')
      }
      expect(await command(['rebalance'])).toMatchObject({ code: 0 })
      await expectRefused('DAL_LAYOUT_MISMATCH')

      const db = await open(three)
      const wanted = await keysBySource(db, keys)
      expect(wanted[2].length).toBeGreaterThan(900)
      expect(await ids()).toEqual(wanted)
      for (const source of range(3))
        expect(await column(source, 'select id from note order by 1')).toEqual(wanted[source])
      await helpers.insert(await db.of(5_000), 5_000)
      expect(await command(['verify'])).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('item: 3001 rows, 0 misplaced'),
      })
    })
  })
}
