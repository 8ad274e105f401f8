// A live worker renews its leases although the application's connections are of no use. The MySQL cases use sharedMariaDb.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { closing, openShop, restrictedUrl } from '../platform/orm/databases.ts'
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

/** Lets a job fill the pool, and returns the number of its queries that have ended before two renewals. */
async function fillPool(name, dialect, hasLeaseClient) {
  recordWarnings()
  const { client, another, query, raw } = await openShop(name, dialect)
  await query('insert into item values (1)')
  const leaseClient = hasLeaseClient ? (await another()).client : undefined
  const workflows = await closing(openWorkflows(client, { leaseMs, leaseClient }))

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
  const endedBefore = ended

  await query('delete from item')
  await job.result(1)
  expect(ended).toBe(QUERIES)
  return endedBefore
}

it.each([
  ['driver', 'postgres'],
  ['driver', 'mysql'],
  ['knex', 'postgres'],
  ['sequelize', 'mysql'],
  ['typeorm', 'postgres'],
  ['drizzle', 'mysql'],
  ...repeatsInDeepRun(
    ['knex', 'mysql'],
    ['sequelize', 'postgres'],
    ['typeorm', 'mysql'],
    ['drizzle', 'postgres'],
  ),
])("with %s on %s, a late renewal overtakes the job's own queries", async (name, dialect) => {
  expect(await fillPool(name, dialect, false)).toBeLessThan(QUERIES - 20)
})

it.each([
  ['prisma', 'postgres'],
  ['kysely', 'mysql'],
  ...repeatsInDeepRun(['prisma', 'mysql'], ['kysely', 'postgres']),
])('with %s on %s, leaseClient renews the lease of a job that fills the pool', async (name, dialect) => {
  expect(await fillPool(name, dialect, true)).toBeLessThan(QUERIES - 20)
})

it('leaseClient renews and finishes a run while the application holds every connection', async () => {
  recordWarnings()
  const { url, query } = await openShop('driver', 'postgres')
  const [{ client }, lease] = [await closing(openDatabase(url, 1)), await closing(openDatabase(url, 1))]
  const workflows = await closing(openWorkflows(client, { leaseMs, leaseClient: lease.client }))
  const [held, ended] = [latch(), latch()]
  const job = workflows.define('export', () =>
    client
      .connect()
      .then(held.resolve)
      .then(() => ended),
  )

  await job.start(1)
  const connection = await held
  await renewals(query)
  ended.resolve('exported')
  expect(await job.result(1)).toBe('exported')
  connection.release()
})

it.each(['postgres', 'mysql'])(
  'on %s, leaseClient renews after the open connections of both clients have become silent',
  async (dialect) => {
    recordWarnings()
    const { url, query } = await openShop('driver', dialect)
    const relay = await startRelay(url)
    const [main, lease] = [
      await closing(openDatabase(relay.url, 10)),
      await closing(openDatabase(relay.url, 2)),
    ]
    const workflows = await closing(openWorkflows(main.client, { leaseMs: 3_000, leaseClient: lease.client }))
    onTestFinished(relay.resetSilent)

    const [begun, ended] = [latch(), latch()]
    const job = workflows.define('export', (flow) => flow.step('upload', () => begun.resolve() ?? ended))
    await job.start(1)
    await begun
    await Promise.all(
      [main, lease].flatMap((each) => Array.from({ length: 10 }, () => each.query('select 1'))),
    )
    relay.silenceOpen()

    // Without leaseClient, each of the ten connections would take twice as long to time out as the one before.
    await renewals(query)
    ended.resolve('uploaded')
    expect(await job.result(1)).toBe('uploaded')
  },
)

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
