import { beforeAll, describe, expect, it } from 'vitest'
import { rebalance } from '../../../src/dal/internal.ts'
import { databases, failure } from '../../dal/databases.ts'
import { startRelay } from '../../dal/relay.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { generatePrisma, load } from './clients.mjs'
import { ITEM, TABLES, threeSources } from './shards.ts'
import { shardsContract } from './shards-contract.ts'

shardsContract('prisma', 'postgres', databases('postgres'))

describe('shards() on PostgreSQL', () => {
  const made = databases('postgres')
  beforeAll(() => thirdPartyPackage('drizzle-orm').then(() => {}))

  it("survives the loss of an idle and of a busy connection of Drizzle's own pool", async () => {
    const { drizzle } = load('drizzle-orm/node-postgres')
    const { open, two, query } = await threeSources(made, 'drizzle')
    const db = await open(two, { client: (url) => drizzle(url) })
    const { $client: pool } = db.clients.ds1
    const terminate = (connection) =>
      Promise.all([
        new Promise((resolve) => connection.on('end', resolve)),
        query(1, `select pg_terminate_backend(${connection.processID})`),
      ])
    const [idle, busy] = [await pool.connect(), await pool.connect()]
    idle.release()
    // Without a listener, each of these is an uncaught exception, which fails the run.
    await terminate(idle)
    await terminate(busy)
    await expect(busy.query('select 1')).rejects.toThrow('not queryable')
    busy.release()
    expect(await db.each(async (client) => (await client.execute('select 1')).rowCount)).toEqual([1, 1])
  })

  it('refuses a client whose models name another schema than the source has', async () => {
    const { PrismaPg } = load('@prisma/adapter-pg')
    const { DataSource, EntitySchema } = load('typeorm')
    const { drizzle } = load('drizzle-orm/node-postgres')
    const { pgSchema, integer } = load('drizzle-orm/pg-core')
    const { PrismaClient } = load(generatePrisma('postgres'))
    const { open, two } = await threeSources(made, 'prisma', [
      ITEM,
      'create schema shop',
      'create table shop.item (like item)',
    ])
    const sources = { ds0: `${two.ds0}?schema=shop&options=-csearch_path%3Dshop` }
    const columns = { item_id: { type: 'int', primary: true } }
    const clients = [
      (url, schema) => new PrismaClient({ adapter: new PrismaPg({ connectionString: url }, { schema }) }),
      (url, schema = 'public') =>
        new DataSource({
          type: 'postgres',
          url,
          entities: [new EntitySchema({ name: 'item', schema, columns })],
        }).initialize(),
      (url, schema = 'other') =>
        drizzle(url, { schema: { item: pgSchema(schema).table('item', { item_id: integer() }) } }),
    ]
    for (const client of clients) {
      expect(await failure(() => open(sources, { client: (url) => client(url) }))).toMatchObject({
        code: 'DAL_LAYOUT_MISMATCH',
        message: expect.stringContaining('.item, but its URL selects shop'),
      })
      await (await open(sources, { client: (url) => client(url, 'shop') })).close()
    }
  })

  it('refuses every path of a kept client with replicas after a rebalance', async () => {
    const { PrismaPg } = load('@prisma/adapter-pg')
    const { PrismaClient } = load(generatePrisma('postgres'))
    const { DataSource } = load('typeorm')
    const { drizzle } = load('drizzle-orm/node-postgres')
    const { withReplicas } = load('drizzle-orm/pg-core')
    const { open, two, three, ids } = await threeSources(made, 'prisma')

    /** Like Prisma's extension for read replicas, it hands out two other clients, and answers reads itself. */
    const prismaWithReplica = (connectionString) => {
      const [primary, replica] = [0, 1].map(
        () => new PrismaClient({ adapter: new PrismaPg({ connectionString }) }),
      )
      const $disconnect = () => Promise.all([primary.$disconnect(), replica.$disconnect()])
      return primary.$extends({
        client: { $primary: () => primary, $replica: () => replica, $disconnect },
        query: { item: { findMany: ({ args }) => replica.item.findMany(args) } },
      })
    }
    const keep = async (client) => (await open(two, { client })).clients.ds0
    const prisma = await keep(prismaWithReplica)
    const drizzled = await keep((url) => withReplicas(drizzle(url), [drizzle(url)]))
    const typeorm = await keep((url) =>
      new DataSource({ type: 'postgres', replication: { master: { url }, slaves: [{ url }] } }).initialize(),
    )
    const reads = [
      () => prisma.item.findMany(),
      () => prisma.$replica().item.findMany(),
      () => drizzled.$replicas[0].execute('select 1'),
      () => {
        const runner = typeorm.createQueryRunner('slave')
        return runner.query('select 1').finally(() => runner.release())
      },
    ]
    for (const read of reads) await read()

    await rebalance({ sources: three, tables: TABLES })
    for (const use of [() => prisma.$primary().item.create({ data: { itemId: 3 } }), ...reads]) {
      const error = await failure(use)
      expect(error.code ?? error.cause.code).toBe('DAL_LAYOUT_MISMATCH')
    }
    expect(await ids()).toEqual([[], [], []])
  })

  it('fails an each whose work has lasted until after a rebalance, because it has missed a source', async () => {
    const { open, three } = await threeSources(made, 'drizzle')
    const db = await open()
    const late = db.each((_, source) => source === 'ds0' && rebalance({ sources: three, tables: TABLES }))
    await expect(late).rejects.toMatchObject({
      code: 'DAL_EACH_FAILED',
      cause: { code: 'DAL_LAYOUT_MISMATCH' },
    })
  })

  it('starts with the client of a source that is slow to connect', async () => {
    const { open, two, helpers, ids } = await threeSources(made, 'typeorm')
    await (await open()).close()
    const relay = await startRelay(made, two.ds1)
    relay.delay(5_000)
    const db = await open({ ...two, ds1: relay.url }, { connectTimeoutMs: 600_000 })
    relay.delay(0)
    await helpers.insert(db.clients.ds1, 7)
    expect(await ids()).toEqual([[], [7], []])
  })

  it.each(['refuse', 'silence'])(
    'starts without a source (%s), and opens its client when it is back',
    async (fault) => {
      const { open, two, helpers, ids } = await threeSources(made, 'typeorm')
      await (await open()).close()
      const relay = await startRelay(made, two.ds1)
      relay[fault]()
      const db = await open({ ...two, ds1: relay.url }, { connectTimeoutMs: 3_000 })
      await helpers.insert(await db.of(3), 3)
      expect(() => db.clients.ds1).toThrow('could not be opened')

      relay.restore()
      await expect.poll(() => db.of(7).then(Boolean)).toBe(true)
      await helpers.insert(db.clients.ds1, 7)
      expect(await ids()).toEqual([[3], [7], []])

      // The statement never ends, so the pool of the client does not either.
      if (fault === 'refuse') return
      const dropped = relay.dropped('')
      relay.silence()
      db.each((client) => client.query('select 1')).catch(() => {})
      await dropped
      await db.close()
    },
  )

  it('a rebalance takes a restored check constraint for equal, but not another one', async () => {
    const check = (last) => `check (item_id between 1 and 9 and word in ('a', '${last}'))`
    const { open, three, query } = await threeSources(made, 'drizzle', [
      `create table item (item_id int, word varchar(9), constraint valid ${check('b')})`,
    ])
    await (await open()).close()
    const replace = (text) => query(0, `alter table item drop constraint valid, add constraint valid ${text}`)
    const dryRun = () => rebalance({ sources: three, tables: TABLES }, { dryRun: true })
    const [{ dumped }] = await query(
      0,
      `select pg_get_constraintdef(oid) as dumped from pg_constraint where conname = 'valid'`,
    )
    await replace(dumped)
    expect(await dryRun()).toMatchObject({ hasChanged: true })
    await replace(check('c'))
    await expect(dryRun()).rejects.toThrow('the schemas of ds0 and ds1 differ')
  })
})
