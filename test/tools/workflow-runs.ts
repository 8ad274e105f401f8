// Runs of workflows in the states that an operator meets.
import Libsql from 'libsql'
import mysql from 'mysql2/promise'
import { onTestFinished } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, openDatabase, restrictedUrl } from '../sql/clients/databases.ts'
import { codeOf, Declined, open, recordLog } from '../workflow/setup.ts'

/**
 * A database with runs of `fulfil` whose ids name their states: `stuck` (at the compensation of `charge`), `overdue`, `unread`,
 * `waiting` and `completed`. No worker is running, except within `work`.
 */
export async function openRuns(dialect: string, input: unknown = { sku: 'HHKB' }) {
  recordLog()
  const shop = await openPrivateDatabase(dialect)
  const client = await openDriver(shop.url)
  /** The steps whose compensations fail, and those that were compensated. */
  const broken = new Set(['reserve', 'charge'])
  const undone = []

  async function fulfilOrder(flow) {
    for (const name of ['reserve', 'charge']) {
      const compensate = () =>
        broken.has(name) ? Promise.reject(new Error('the bank is down')) : undone.push(name)
      await flow.step(name, () => ({ receipt: name, token: 'hunter2' }), { compensate })
    }
    const payment = await flow.waitFor('paid')
    if (payment === false) throw Declined('unpaid', { password: 'hunter2' })
    return payment
  }

  /** Executes everything that is due. */
  async function work() {
    const worker = await open(client)
    worker.define('fulfil', fulfilOrder)
    // A function cannot be stored, so this run becomes stuck at its step.
    worker.define('label', (flow) => flow.step('print', () => () => {}))
    // Each handle rounds the database's time by itself, so a run that another has just started can be due a
    // millisecond or two from now.
    await worker.advance(5)
    await worker.close()
  }

  const starter = await closing(openWorkflows(client, { concurrency: 0 }))
  const fulfil = starter.define('fulfil', fulfilOrder)
  const label = starter.define('label', async () => {})
  const removed = starter.define('fulfil', fulfilOrder, { version: 2 })
  for (const id of ['stuck', 'unread', 'waiting', 'completed']) await fulfil.start(id, input)
  await removed.start('overdue', input)
  await fulfil.signal('unread', 'coupon', { secret: 'hunter2' })
  for (const id of ['stuck', 'unread', 'completed']) await fulfil.signal(id, 'paid', id !== 'stuck')
  await work()

  // The commands use the real clock. These times keep its progress from changing any state.
  await shop.query(`update fenbu_workflow set due_ms = due_ms - 3600000 where id = 'overdue'`)
  await shop.query(`update fenbu_workflow set due_ms = due_ms + 3600000 where id = 'stuck'`)
  return { ...shop, fulfil, label, removed, work, broken, undone }
}

/** A database in which a typo has failed the runs `A-1`, `A-2` and `refunded` of `notify`, and a tick of `report`. `declined` has a declared error. */
export async function openFailures(dialect: string) {
  recordLog()
  const { url } = await openPrivateDatabase(dialect)
  const workflows = await open(await openDriver(url), { pollMs: 50 })
  let isFixed = false
  const mail = () => isFixed || Promise.reject(new Error('costumer is not defined'))

  const notify = workflows.define('notify', async (flow) => {
    if (flow.id === 'declined') throw Declined('sold out')
    if (flow.id === 'refunded') await flow.step('charge', () => {}, { compensate() {} })
    await flow.step('mail', mail, { retry: { attempts: 1, exhausted: 'fail' } })
  })
  const report = workflows.schedule('report', '0 0 29 2 *', mail, { version: 2, catchUpMs: 0 })
  for (const id of ['A-1', 'A-2', 'refunded', 'declined'])
    await notify.start(id).then(() => codeOf(notify.result(id)))
  await codeOf(report.result(await report.trigger()))
  isFixed = true
  return { url, notify, report }
}

/**
 * The client of a plain driver. The commands run in this process, and `openClient` loads another copy of `libsql` than they do.
 * Two copies of SQLite in one process do not see each other's locks, so one would delete the WAL that the other still writes.
 */
export async function openDriver(url: string) {
  if (!url.startsWith('sqlite:')) return (await closing(openClient('driver', url))).client
  const db = new Libsql(url.slice('sqlite:'.length))
  db.exec('pragma busy_timeout = 5000')
  return closing(db)
}

/** A database in which a new role has no privileges. MariaDB grants everyone all of them on those whose names begin with `test_`. */
export async function openPrivateDatabase(dialect: string) {
  const shared = await openDatabase(dialect)
  if (dialect !== 'mysql') return shared

  const name = `private_${new URL(shared.url).pathname.slice(1)}`
  await shared.query(`create database ${name}`)
  const url = Object.assign(new URL(shared.url), { pathname: name }).href
  const pool = mysql.createPool(url)
  onTestFinished(async () => {
    await pool.end()
    await shared.query(`drop database ${name}`)
  })
  return { url, query: async (text) => (await pool.query(text))[0] }
}

/** The URL of a new role that has only the privilege `select`. SQLite has no roles. */
export async function readerUrl(dialect: string, database): Promise<string> {
  const query = (text) => database.query(text.replace('select, insert, update, delete', 'select'))
  return restrictedUrl(dialect, { url: database.url, query })
}
