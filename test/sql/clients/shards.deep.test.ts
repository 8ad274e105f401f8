import { describe, expect, it } from 'vitest'
import { ownedClient } from '../../../src/sql/clients/internal.ts'
import { databases, failure } from '../../dal/databases.ts'
import { openClient } from './clients.mjs'
import { closing } from './databases.ts'
import { threeSources } from './shards.ts'
import { shardsContract } from './shards-contract.ts'
import { shardsSchemas } from './shards-schemas.ts'

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('%s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  // The gate runs Prisma on PostgreSQL.
  for (const orm of ['prisma', 'drizzle', 'typeorm'])
    if (orm !== 'prisma' || engine !== 'postgres') shardsContract(orm, engine, made)
  shardsSchemas(engine, made)
})

describe('shards() with a source that is down', () => {
  const made = databases('postgres')

  it.each(['prisma', 'drizzle', 'drizzlePostgresJs'])(
    'starts, and serves the other keys with %s',
    async (orm) => {
      const { open, two, helpers, query, ids } = await threeSources(made, orm)
      await (await open()).close()
      const allow = (isOn) =>
        query(0, `alter database ${new URL(two.ds1).pathname.slice(1)} allow_connections ${isOn}`)
      await allow(false)
      const db = await open()
      await helpers.insert(await db.of(3), 3)
      expect(await failure(() => db.of(7))).toMatchObject({ code: 'DAL_UNAVAILABLE' })
      expect(await failure(() => db.each((client) => helpers.insert(client, 4)))).toMatchObject({
        code: 'DAL_UNAVAILABLE',
      })
      await allow(true)
      await helpers.insert(await db.of(7), 7)
      expect(await ids()).toEqual([[3], [7], []])
    },
  )
})

describe('shards() of Prisma', () => {
  const made = databases('postgres')

  it('takes URLs with postgresql:// and ?schema=public', async () => {
    const { open, two, three, helpers, ids, command } = await threeSources(made, 'prisma')
    const respelled = (sources) =>
      Object.fromEntries(
        Object.entries(sources).map(([name, url]) => [
          name,
          `${url.replace(/^\w+/, 'postgresql')}?schema=public`,
        ]),
      )
    const db = await open(respelled(two))
    for (const id of [3, 7]) await helpers.insert(await db.of(id), id)
    expect(await ids()).toEqual([[3], [7], []])
    await db.close()
    expect(await command(['rebalance'], { sources: respelled(three) })).toMatchObject({ code: 0 })
  })

  it('keeps a batch atomic when some of its operations wait for the layout check, or fail it', async () => {
    const { two, ids } = await threeSources(made, 'prisma')
    const checks = []
    const { client } = await closing(openClient('prisma', two.ds0))
    const check = () => checks.shift()?.()
    const checked = ownedClient('test', client, { primary: check, replica: check }).client
    const batch = (itemIds, ...next) => {
      checks.splice(0, checks.length, ...next)
      return checked.$transaction(itemIds.map((itemId) => checked.item.create({ data: { itemId } })))
    }
    const waits = () => new Promise((resolve) => setImmediate(resolve))
    await expect(batch([1, 2, 2], undefined, waits)).rejects.toMatchObject({ code: 'P2002' })
    await expect(batch([3, 4], undefined, () => Promise.reject(new Error('moved')))).rejects.toThrow('moved')
    expect(await batch([5, 6], waits)).toEqual([{ itemId: 5 }, { itemId: 6 }])
    expect((await ids())[0]).toEqual([5, 6])
  })
})
