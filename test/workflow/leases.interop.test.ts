// A live worker renews its leases although the application's connections are of no use. The MySQL cases use sharedMariaDb.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { Kysely, sql } from 'kysely'
import { expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect } from '../../src/dal/index.ts'
import { testWorkflows } from '../../src/testing/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { generatePrisma, load, openClient } from '../sql/clients/clients.mjs'
import { closing, leaseOptions, openShop, restrictedUrl } from '../sql/clients/databases.ts'
import { openDatabase } from './faults/databases.ts'
import { latch, memoryDatabase, recordWarnings } from './setup.ts'

const leaseMs = 600
/** These take a second each while the table has a row. */
const SLOW = { postgres: 'select pg_sleep(1)::text from item', mysql: 'select sleep(1) from item' }
const QUERIES = 300

/** Resolves when the only run has been written twice more. */
async function renewals(query) {
  const revision = async () =>
    JSON.parse((await query('select record from fenbu_workflow'))[0].record).revision
  const before = await revision()
  await expect.poll(revision, { interval: 50 }).toBeGreaterThan(before + 1)
}

/** Like `openClient`, also for the dialect of `fenbu/dal`, and for settings that the shared clients lack. */
async function openNamed(name, url) {
  if (name === 'dal') {
    const client = new Kysely({ dialect: dalDialect(url) })
    return { client, raw: (db, text) => sql.raw(text).execute(db), close: () => client.destroy() }
  }
  if (name === 'typeorm with replicas') {
    const replication = { master: { url }, slaves: [{ url }] }
    const client = await new (load('typeorm').DataSource)({
      type: 'mysql',
      driver: load('mysql2'),
      replication,
    }).initialize()
    return { client, close: () => client.destroy() }
  }
  if (name === 'sequelize with replicas') {
    const { hostname: host, port, username, password, pathname, protocol } = new URL(url)
    const write = { host, port, username, password, database: pathname.slice(1) }
    const replication = { write, read: [{ ...write }] }
    const client = new (load('sequelize').Sequelize)({
      dialect: protocol.slice(0, -1),
      logging: false,
      replication,
    })
    return { client, close: () => client.close() }
  }
  return openClient(name, url)
}

const onBoth = (...names) => names.flatMap((name) => ['postgres', 'mysql'].map((dialect) => [name, dialect]))

it.each([
  ...onBoth('driver', 'prisma', 'dal'),
  ['knex', 'postgres'],
  ['sequelize', 'mysql'],
  ['typeorm', 'postgres'],
  ['drizzle', 'mysql'],
  ['drizzlePostgresJs', 'postgres'],
  ['kysely', 'mysql'],
  ...repeatsInDeepRun(
    ['knex', 'mysql'],
    ['sequelize', 'postgres'],
    ['typeorm', 'mysql'],
    ['drizzle', 'postgres'],
    ['drizzlePostgresJs4', 'postgres'],
    ['kysely', 'postgres'],
  ),
])('with %s on %s, a job that fills the pool keeps its lease', async (name, dialect) => {
  recordWarnings()
  const { url, query } = await openShop('driver', dialect)
  const { client, raw } = await closing(openNamed(name, url))
  await query('insert into item values (1)')
  const workflows = await closing(openWorkflows(client, { leaseMs, ...(await leaseOptions(name, url)) }))

  const begun = latch()
  let ended = 0
  const slow = () => (name === 'sequelize' ? client.query(SLOW[dialect]) : raw(client, SLOW[dialect]))
  const job = workflows.define('export', async () => {
    const queries = Array.from({ length: QUERIES }, () => slow().then(() => ended++))
    begun.resolve()
    await Promise.all(queries)
  })
  await job.start(1)
  await begun
  await renewals(query)
  expect(ended).toBeLessThan(QUERIES - 20)

  await query('delete from item')
  await job.result(1)
  expect(ended).toBe(QUERIES)
})

it.each(['postgres', 'mysql'])(
  'on %s, a worker renews and finishes a run while the application holds every connection',
  async (dialect) => {
    recordWarnings()
    const { url, query } = await openShop('driver', dialect)
    const { client } = await closing(openDatabase(url, 1))
    const workflows = await closing(openWorkflows(client, { leaseMs }))
    const [held, ended] = [latch(), latch()]
    const child = workflows.handle('elsewhere')
    const job = workflows.define('export', async (flow) => {
      await flow.step('hold', async () => {
        held.resolve(await (client.getConnection?.() ?? client.connect()))
        await ended
      })
      await flow.call('child', child)
    })

    await job.start(1)
    const connection = await held
    await renewals(query)
    ended.resolve()

    // A child is stored in a transaction with its parent.
    await expect.poll(() => query('select id from fenbu_workflow')).toHaveLength(2)
    connection.release()
    expect((await job.status(1)).operations).toMatchObject([{ state: 'completed', failures: 0 }, {}])
  },
)

it.each([
  ...onBoth('driver'),
  ['prisma', 'mysql'],
  ['drizzlePostgresJs', 'postgres'],
  ['kysely', 'postgres'],
  ['sequelize with replicas', 'postgres'],
  ['typeorm with replicas', 'mysql'],
  ...repeatsInDeepRun(...onBoth('knex', 'dal'), ['prisma', 'postgres'], ['kysely', 'mysql']),
])('with %s on %s, a worker renews after all its connections have become silent', async (name, dialect) => {
  recordWarnings()
  const { url, query } = await openShop('driver', dialect)
  const relay = await startRelay(url)
  const { client } = await closing(openNamed(name, relay.url))
  const workflows = await closing(
    openWorkflows(client, { leaseMs: 3_000, ...(await leaseOptions(name, relay.url)) }),
  )
  onTestFinished(relay.resetSilent)

  const [begun, ended] = [latch(), latch()]
  const job = workflows.define('export', (flow) => flow.step('upload', () => begun.resolve() ?? ended))
  await job.start(1)
  await begun

  // The pool opens all its connections, each of which would have to time out.
  await Promise.all(Array.from({ length: 10 }, () => job.status(1)))
  await renewals(query)
  relay.silenceOpen()
  await renewals(query)

  ended.resolve('uploaded')
  await expect.poll(() => query(`select id from fenbu_workflow where outcome = 'completed'`)).toHaveLength(1)
})

/** Opens a client whose hook names each new connection. */
const HOOKED = {
  driver(url, hook) {
    const client = new (load('pg').Pool)({ connectionString: url, max: 1 })
      .on('error', () => {})
      .on('connect', hook)
    return { client, close: () => client.end() }
  },
  prisma(url, onConnect) {
    const adapter = new (load('@prisma/adapter-pg').PrismaPg)({ connectionString: url, max: 1, onConnect })
    const client = new (load(generatePrisma('postgres')).PrismaClient)({ adapter })
    return { client, close: () => client.$disconnect() }
  },
  knex(url, hook) {
    const afterCreate = (connection, done) => hook(connection).then(() => done(), done)
    const client = load('knex')({ client: 'pg', connection: url, pool: { min: 1, max: 1, afterCreate } })
    return { client, close: () => client.destroy() }
  },
  sequelize(url, afterConnect) {
    const client = new (load('sequelize').Sequelize)(url, {
      logging: false,
      pool: { max: 1 },
      hooks: { afterConnect },
    })
    return { client, close: () => client.close() }
  },
}

it.each(Object.keys(HOOKED))(
  'with %s, the first definition opens one connection through the hooks, which is replaced when it ends, and closed',
  async (name) => {
    const { url, query } = await openShop('driver', 'postgres')
    const { client } = await closing(
      HOOKED[name](url, (connection) => connection.query(`set application_name = 'hooked'`)),
    )
    const pids = async () =>
      (
        await query(
          `select pid from pg_stat_activity where datname = current_database() and application_name = 'hooked'`,
        )
      ).map(({ pid }) => pid)

    const starter = await closing(openWorkflows(client, { concurrency: 0 }))
    await starter.define('export', () => {}).start(1)
    const workflows = await closing(openWorkflows(client))
    await expect.poll(pids).toHaveLength(1)
    const [pooled] = await pids()
    const own = async () => (await pids()).filter((pid) => pid !== pooled)

    workflows.define('export', () => {})
    workflows.define('import', () => {})
    await expect.poll(own).toHaveLength(1)
    const [first] = await own()
    await query(`select pg_terminate_backend(${first})`)
    await expect.poll(own).toEqual([expect.toSatisfy((pid) => pid !== first)])

    await workflows.close()
    await expect.poll(own).toEqual([])
  },
)

it("the worker's connection passes the listeners of a pool of mysql2", async () => {
  const { url } = await openShop('driver', 'mysql')
  const { client } = await closing(openDatabase(url, 1))
  const connections = []
  client.on('connection', (connection) => connections.push(connection))
  ;(await closing(openWorkflows(client))).define('export', () => {})
  await expect.poll(() => connections.length).toBe(2)
})

it('a worker whose own connection is refused reports that, and keeps working through the pool', async () => {
  recordWarnings()
  const shop = await openShop('driver', 'postgres')
  await (await openWorkflows(shop.client)).close()
  const url = await restrictedUrl('postgres', shop)
  const limit = (count) => shop.query(`alter role ${new URL(url).username} connection limit ${count}`)
  await limit(1)

  const workflows = await closing(openWorkflows((await closing(openDatabase(url, 1))).client, { leaseMs }))
  const ended = latch()
  const job = workflows.define('export', () => ended)
  await job.start(1)
  await expect.poll(() => workflows.problems.join()).toMatch(/no connection of its own.*too many connections/)
  await renewals(shop.query)
  ended.resolve('exported')
  expect(await job.result(1)).toBe('exported')

  await limit(2)
  await expect.poll(() => workflows.problems).toEqual([])
})

it.each([
  ['postgres', 'leaseClient: new pg.Pool('],
  ['mysql', 'leaseClient: mysql.createPool('],
])('on %s, Kysely needs leaseClient only in a process that executes runs', async (dialect, line) => {
  const { client } = await openShop('kysely', dialect)
  const workflows = await closing(openWorkflows(client))
  const refusal = expect.objectContaining({ code: 'OPTION_INVALID', message: expect.stringContaining(line) })
  expect(() => workflows.define('export', () => {})).toThrow(refusal)
  expect(() => workflows.schedule('report', '0 3 * * *', () => {})).toThrow(refusal)

  await workflows.handle('export').start(1)
  await (await closing(openWorkflows(client, { concurrency: 0 }))).define('export', () => {}).start(2)
  const job = (await closing(testWorkflows(client))).define('export', () => 'exported')
  expect([await job.result(1), await job.result(2)]).toEqual(['exported', 'exported'])
})

it('a leaseClient that could not renew the leases is refused', async () => {
  const { client } = await openShop('driver', 'postgres')
  const other = (await openShop('driver', 'postgres')).client
  await expect(openWorkflows(client, { leaseClient: other })).rejects.toMatchObject({
    code: 'ENGINE_TABLE_MISSING',
  })

  await closing(openWorkflows(other))
  await expect(openWorkflows(client, { leaseClient: other })).rejects.toThrow('the same database and schema')
  await expect(openWorkflows(client, { leaseClient: client })).rejects.toThrow('a pool of its own')
  await expect(openWorkflows(client, { leaseClient: 'postgres://a:secret@b' })).rejects.toThrow(
    /leaseClient: the client is a string;(?!.*secret)/,
  )
  await expect(openWorkflows(memoryDatabase(), { leaseClient: memoryDatabase() })).rejects.toThrow('SQLite')
})

it.each([
  ['postgres', startRealPostgres],
  ['mysql', startRealMariaDb],
])('on %s, a leaseClient of another server with the same names is refused', async (dialect, start) => {
  const shop = await openShop('kysely', dialect)
  const server = await start()
  onTestFinished(() => server.stop())
  const { pathname } = new URL(shop.url)
  await (await closing(openClient('driver', server.url))).client.query(`create database ${pathname.slice(1)}`)
  const copy = await closing(openClient('driver', Object.assign(new URL(server.url), { pathname }).href))
  await closing(openWorkflows(copy.client))

  await expect(openWorkflows(shop.client, { leaseClient: copy.client })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('leaseClient reaches another server'),
  })
})

it.each(['postgres', 'mysql'])('on %s, a leaseClient that may only read is refused', async (dialect) => {
  const shop = await openShop('driver', dialect)
  await closing(openWorkflows(shop.client))
  const url = await readingUrl(dialect, shop)
  const leaseClient = (await closing(openDatabase(url))).client
  await expect(openWorkflows(shop.client, { leaseClient })).rejects.toThrow(
    /leaseClient cannot update a run .*denied/,
  )
})

async function readingUrl(dialect, shop) {
  const url = await restrictedUrl(dialect, shop)
  const { username, pathname } = new URL(url)
  await shop.query(
    dialect === 'postgres'
      ? `revoke update on fenbu_workflow from ${username}`
      : `revoke update on ${pathname.slice(1)}.* from ${username}@'127.0.0.1'`,
  )
  return url
}

/** After `silenceOpen`, the open connections carry nothing and stay open, while new ones work. */
async function startRelay(url) {
  const links = []
  const silent = []
  const server = createServer((near) => {
    const far = connect(Number(new URL(url).port), '127.0.0.1')
    for (const socket of [near, far]) socket.on('error', () => {})
    near.pipe(far).pipe(near)
    links.push([near, far])
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())

  return {
    url: Object.assign(new URL(url), { port: server.address().port }).href,
    silenceOpen() {
      for (const [near, far] of links.splice(0)) {
        silent.push(near.unpipe(far).resume())
        far.unpipe(near).destroy()
      }
    },
    resetSilent() {
      for (const socket of silent) socket.destroy()
    },
  }
}
