import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { describe, expect, it, onTestFinished } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openMysqlPool, openPgPool } from './pools.ts'
import { DECLINED, insert, NOTHING, openItems } from './proxy-contract.ts'

/** A module of a package of `test/interop`, which are installed together. */
async function load(name: string) {
  await thirdPartyPackage('kysely')
  return createRequire(new URL('../interop/package.json', import.meta.url))(name)
}

/** A pool that hands out the lent connection, in the shapes of both drivers. */
function poolOf(lent) {
  return Object.assign(new EventEmitter(), {
    connect: (callback) => (callback ? callback(null, lent, lent.release) : Promise.resolve(lent)),
    getConnection: (callback) => callback(null, lent.connection),
    end: (callback) => callback?.(),
  })
}

// Each returns a function that inserts an item in a transaction of the ORM, and then runs `then` within that transaction.

async function drizzle(lent, syntax) {
  const { drizzle } = await load(syntax === 'pg' ? 'drizzle-orm/node-postgres' : 'drizzle-orm/mysql2')
  const core = await load(`drizzle-orm/${syntax}-core`)
  const item =
    syntax === 'pg'
      ? core.pgTable('item', { id: core.integer() })
      : core.mysqlTable('item', { id: core.int() })
  const db = drizzle({ client: lent })
  return (id, then) =>
    db.transaction(
      (inner) => inner.transaction(async (nested) => nested.insert(item).values({ id }).then(then)),
      {
        isolationLevel: 'read committed',
      },
    )
}

async function knex(lent, syntax) {
  const db = (await load('knex'))({ client: syntax === 'pg' ? 'pg' : 'mysql2' })
  const options = { connection: syntax === 'pg' ? lent : lent.connection, isolationLevel: 'read committed' }
  return (id, then) => db.transaction((inner) => inner('item').insert({ id }).then(then), options)
}

async function typeorm(lent, syntax) {
  const { DataSource, EntitySchema } = await load('typeorm')
  const Item = new EntitySchema({ name: 'item', columns: { id: { type: 'int', primary: true } } })
  // TypeORM calls it with `new` for PostgreSQL.
  function createPool() {
    return poolOf(lent)
  }
  const source = await new DataSource({
    type: syntax === 'pg' ? 'postgres' : 'mysql',
    driver: { Pool: createPool, createPool },
    entities: [Item],
    database: 'unused',
  }).initialize()
  // `save` begins a transaction by itself.
  return async (id, then) =>
    then
      ? source.transaction('READ COMMITTED', (manager) => manager.save(Item, { id }).then(then))
      : source.manager.save(Item, { id })
}

async function kysely(lent, syntax) {
  const { Kysely, MysqlDialect, PostgresDialect } = await load('kysely')
  const db = new Kysely({
    dialect: new (syntax === 'pg' ? PostgresDialect : MysqlDialect)({ pool: poolOf(lent) }),
  })
  return (id, then) =>
    db.transaction().execute((inner) => inner.insertInto('item').values({ id }).execute().then(then))
}

/** The adapter alone, driven as Prisma's transaction manager does: a generated client needs a download. */
async function prisma(lent) {
  const { PrismaPg } = await load('@prisma/adapter-pg')
  const { Pool } = await load('pg')
  const adapter = await new PrismaPg(Object.assign(new Pool(), { connect: async () => lent })).connect()
  return async (id, then) => {
    const inner = await adapter.startTransaction('READ COMMITTED')
    const send = (sql) => inner.executeRaw({ sql, args: [], argTypes: [] })
    await send(insert(id))
      .then(then)
      .then(
        () => send('COMMIT').then(() => inner.commit()),
        (error) => send('ROLLBACK').then(() => inner.rollback().then(() => Promise.reject(error))),
      )
  }
}

describe.each([
  ['pg', openPgPool, { drizzle, knex, typeorm, kysely, prisma }],
  ['mysql', openMysqlPool, { drizzle, knex, typeorm, kysely }],
])('on a lent %s connection', (syntax, open, orms) => {
  it.each(Object.entries(orms))('transactions of %s commit only with the outer one', async (_, bind) => {
    const { run, committed } = await openItems(await open())
    const work = async (lent) => {
      const save = await bind(lent, syntax)
      await save(1)
      await expect(save(2, () => Promise.reject(DECLINED))).rejects.toBe(DECLINED)
      await save(3, async () => {})
    }
    await expect(run((lent) => work(lent).then(() => Promise.reject(DECLINED)))).rejects.toBe(DECLINED)
    expect(await committed()).toEqual(NOTHING)
    await run(work)
    expect(await committed()).toEqual({ ids: [1, 3], transactions: 1 })
  })
})

it('cursors and streams of pg read within the transaction', async () => {
  const [Cursor, QueryStream, { Kysely, PostgresDialect }] = await Promise.all(
    ['pg-cursor', 'pg-query-stream', 'kysely'].map(load),
  )
  const { run } = await openItems(await openPgPool())
  await run(async (client) => {
    void client.query(insert(1))
    const cursor = client.query(new Cursor('table item'))
    expect(await cursor.read(10)).toEqual([{ id: 1 }])
    await cursor.close()
    expect(await client.query(new QueryStream('table item')).toArray()).toEqual([{ id: 1 }])
    await expect(client.query(new QueryStream('discard all')).toArray()).rejects.toThrow('would end')
    await expect(client.query(new Cursor('discard all')).read(1)).rejects.toThrow('would end')
  })

  const pool = await openPgPool()
  const handle = new Kysely({ dialect: new PostgresDialect({ pool, cursor: Cursor }) })
  const ids = await (await openItems(pool, { handle })).run(async (db) => {
    await db
      .insertInto('item')
      .values([{ id: 1 }, { id: 2 }, { id: 3 }])
      .execute()
    const seen = []
    for await (const { id } of db.selectFrom('item').selectAll().stream(1)) if (seen.push(id) === 2) break
    return seen
  })
  expect(ids).toEqual([1, 2])
})

it("a transaction commits under OpenTelemetry's instrumentation of pg with SQL comments", async () => {
  const { PgInstrumentation } = await load('@opentelemetry/instrumentation-pg')
  const exporter = new InMemorySpanExporter()
  const instrumentation = new PgInstrumentation({ addSqlCommenterCommentToQueries: true })
  instrumentation.setTracerProvider(
    new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }),
  )
  onTestFinished(() => instrumentation.disable())
  const { connectionString } = (await openPgPool()).options
  const pool = new (await load('pg')).Pool({ connectionString })
  onTestFinished(() => pool.end())
  const { run, committed } = await openItems(pool)
  await run((client) => client.query(`begin; ${insert(1)}; commit`))
  expect(await committed()).toEqual({ ids: [1], transactions: 1 })
  expect(JSON.stringify(exporter.getFinishedSpans().map(({ attributes }) => attributes))).toContain(
    'commit prepared',
  )
})
