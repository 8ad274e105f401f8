// These tests use sharedMariaDb, so the deep run repeats this file on MySQL.
import { Kysely, MysqlDialect } from 'kysely'
import mysql from 'mysql2/promise'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { WakeUps } from '../../src/workflow/worker/wake-ups.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { openClient } from './clients/clients.mjs'
import { closing, leaseOptions, openDatabase, openShop, recordingTopic } from './clients/databases.ts'
import { startFaultyProxy } from './clients/faulty-proxy.ts'

it.each([
  ['driver', { steps: 8, transaction: 12, message: 8 }],
  ...repeatsInDeepRun(
    ['drizzle', { steps: 8, transaction: 12, message: 8 }],
    ['typeorm', { steps: 8, transaction: 12, message: 8 }],
    ['knex', { steps: 8, transaction: 12, message: 8 }],
    ['sequelize', { steps: 8, transaction: 12, message: 8 }],
    ['kysely', { steps: 12, transaction: 15, message: 8 }],
    ['prisma', { steps: 24, transaction: 26, message: 10 }],
  ),
])('%s sends these numbers of statements: %o', async (name, expected) => {
  const { url, query } = await openShop('driver', 'mysql')
  const proxy = await startFaultyProxy(url, query)
  const { client, insert, close } = await openClient(name, proxy.url)
  onTestFinished(close)

  // On a slow machine, a quick poll would fall into every round.
  const active = vi.spyOn(WakeUps.prototype, 'active').mockImplementation(() => {})
  onTestFinished(() => active.mockRestore())

  const inbox = await openInbox(client)
  await inbox.close()
  const workflows = await closing(
    openWorkflows(client, { pollMs: 60_000, ...(await leaseOptions(name, url)) }),
  )
  const ofSteps = workflows.define('steps', async (flow) => {
    for (const step of ['a', 'b']) await flow.step(step, () => 1)
  })
  const ofTransaction = workflows.define('transaction', (flow, id) =>
    flow.transaction('a', async (tx) => void (await insert(tx, id))),
  )
  const run = (workflow) => (id) => workflow.start(`${id}`, id).then(() => workflow.result(`${id}`))
  const handle = inbox.idempotent('delivery', (id, tx) => insert(tx, id))

  // The least of several counts leaves out the background tasks and the first use of a connection.
  let id = 0
  const countOf = async (work) => {
    const counts = []
    for (let round = 0; round < 8; round++) {
      const before = proxy.requests()
      await work(++id)
      counts.push(proxy.requests() - before)
    }
    return Math.min(...counts)
  }
  expect({
    steps: await countOf(run(ofSteps)),
    transaction: await countOf(run(ofTransaction)),
    message: await countOf((id) => handle(id, { messageId: `${id}` })),
  }).toEqual(expected)
})

it('a write commits on a connection whose autocommit the application has turned off later', async () => {
  const { url, query } = await openDatabase('mysql')
  const pool = mysql.createPool({ uri: url, connectionLimit: 1 })
  onTestFinished(() => pool.end())
  const job = (await closing(openWorkflows(pool, { concurrency: 0 }))).handle('job')

  await pool.query('set autocommit = 0')
  await job.start('a')
  expect(await query('select id from fenbu_workflow')).toHaveLength(1)
})

it("a write leaves its isolation level to none of the application's transactions", async () => {
  const { url, query } = await openShop('driver', 'mysql')
  const pool = mysql.createPool({ uri: url, connectionLimit: 1 })
  onTestFinished(() => pool.end())
  await pool.query('set session transaction isolation level read committed')
  const job = (await closing(openWorkflows(pool, { concurrency: 0 }))).handle('job')
  await job.start('a')

  const tx = await pool.getConnection()
  await tx.query('begin')
  await tx.query('select * from item')
  await query('insert into item values (1)')
  const [rows] = await tx.query('select * from item')
  await tx.query('rollback')
  tx.release()
  expect(rows).toHaveLength(1)
})

it("opening a relay and a worker puts no failed statement into an ORM's log", async () => {
  const { url } = await openShop('driver', 'mysql')
  const failed = []
  const log = ({ level, query }) => void (level === 'error' && failed.push(query.sql))
  const db = new Kysely({ dialect: new MysqlDialect({ pool: mysql.createPool(url).pool }), log })
  onTestFinished(() => db.destroy())
  const openAndClose = async () => {
    await (await openOutbox(db, { service: 'shop', topics: [recordingTopic()] })).close()
    await (await openWorkflows(db)).close()
  }

  // The first start finds out that the tables are missing.
  await openAndClose()
  failed.length = 0
  await openAndClose()
  expect(failed).toEqual([])
})

it('a worker with more definitions than one poll statement reads finds the runs of the last one', async () => {
  const pool = mysql.createPool((await openShop('driver', 'mysql')).url)
  onTestFinished(() => pool.end())
  const [starter, worker] = [
    await closing(openWorkflows(pool, { concurrency: 0, pollMs: 20 })),
    await closing(openWorkflows(pool, { pollMs: 20 })),
  ]
  for (let at = 0; at < 120; at++) worker.define(`job${at}`, () => at)
  const last = starter.define('job119', () => -1)
  await last.start('a')
  expect(await last.result('a')).toBe(119)
})
