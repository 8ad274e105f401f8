// Lets a release write runs of workflows. Part of write-fixtures.js.
import Sqlite from 'libsql'
import { defineAlbum } from '../workflow/fixtures/album.mjs'
import { dumpSql, openSql } from './engine-dump.js'
import {
  bookingContract,
  defineExport,
  defineMail,
  definePayment,
  definePurchase,
  defineQuery,
  defineRender,
  HOURLY,
} from './queued-runs.js'
import { importFrom } from './released-build.js'
import { FAR_FUTURE_MS, orderWorkflow, SYNC_LIMITS } from './stored-state.js'

const HOUR_MS = 3_600_000
/** A run of a fixture must not expire. */
const RETENTION_MS = 99 * 365 * 86_400_000

/** Leaves a child that has failed again after a restart, and a failed tick for an earlier time. Both errors have two causes. */
export async function writeFailedRuns(release, directory) {
  const { testWorkflows } = await importFrom(release, 'fenbu/testing')
  const db = new Sqlite(`${directory}/workflows.db`)
  const workflows = await testWorkflows(db, { retentionMs: RETENTION_MS })
  const fail = () => {
    throw new Error('not sent', { cause: new Error('fetch failed', { cause: new Error('refused') }) })
  }

  const mail = workflows.define('mail', fail)
  const digest = workflows.define('digest', (flow) => flow.all('mails', mail, ['Ada']))
  await digest.start(1)
  await workflows.advance(0)
  const [childId] = (await digest.status(1)).operations[0].children.ids
  await mail.restart(childId)

  const report = workflows.schedule('report', '0 0 29 2 *', fail, { catchUpMs: 0 })
  const tickId = await report.trigger({ at: new Date('2020-01-01') })
  await workflows.advance(0)

  await workflows.close()
  db.exec('pragma wal_checkpoint(truncate)')
  db.close()
  return { childId, tickId }
}

/**
 * Leaves runs in each state, with the clock at `FAR_FUTURE_MS`: orders that are completed, waiting, sleeping, cancelled and
 * not yet begun, the parent and children of `defineAlbum`, and runs that hold or wait for a place or a permit.
 */
export async function writeRuns(release, url) {
  const { testWorkflows } = await importFrom(release, 'fenbu/testing')
  const { client, close } = openSql(url)
  const workflows = await testWorkflows(client, { retentionMs: RETENTION_MS })
  await workflows.advance(FAR_FUTURE_MS - Date.now())

  const order = workflows.define('order', orderWorkflow('released'))
  for (const id of ['completed', 'waiting', 'sleeping', 'cancelled'])
    await order.start(id, new Map([['键盘', 2n]]))
  for (const id of ['completed', 'sleeping']) await order.signal(id, 'paid', 199n)
  await workflows.advance(0)
  await order.cancel('cancelled')

  const { album } = defineAlbum(workflows)
  await album.start(1)
  for (const key of ['a', 'b']) await album.signal(1, 'file', key, { key })

  const sync = workflows.define('sync', (flow) => flow.waitFor('end'), SYNC_LIMITS)
  await sync.startAll(['a1', 'a2', 'b1'].map((id) => [id, id[0]]))
  await workflows.advance(1)

  await workflows.close()
  await order.start('new', new Map([['键盘', 2n]]))
  await close()
}

/** Leaves the runs of queued-runs.js and the ticks of three schedules, as a worker does that is killed at `FAR_FUTURE_MS`. */
export async function writeQueuedRuns(release, url) {
  const { testWorkflows } = await importFrom(release, 'fenbu/testing')
  const { defineWorkflow } = await importFrom(release, 'fenbu/workflow')
  const { defineError } = await importFrom(release, 'fenbu/rpc')
  const { client, close } = openSql(url)
  const workflows = await testWorkflows(client, { retentionMs: RETENTION_MS })

  // Each schedule has two ticks. The first one of `audit` is unfinished, so its second one is skipped.
  await workflows.advance(FAR_FUTURE_MS - HOUR_MS - 10_000 - Date.now())
  const [cron, zone] = HOURLY
  for (const name of ['report', 'moved']) workflows.schedule(name, cron, () => {}, zone)
  workflows.schedule('audit', cron, (flow) => flow.waitFor('end'), zone)
  await workflows.advance(HOUR_MS + 10_000)

  await startLimitedRuns(workflows)
  await startRunsWithDeadlines(workflows)
  await startFailingRuns(workflows, defineError('SHOP_NO_ORDER', { httpStatus: 404 }))

  const resultOf = (rows, count, command) => Object.assign(rows, { count, command })
  const results = { orders: resultOf([{ id: 7 }], 1, 'SELECT'), updates: [resultOf([], 3, 'UPDATE')] }
  await defineQuery(workflows, () => results).start(1)
  await workflows.advance(1)

  // No worker knows these two workflows.
  const booking = workflows.handle(bookingContract(defineWorkflow))
  await booking.start(1, { seat: 'A7' })
  await booking.signal(1, 'paid', { seat: 'A7' })
  const job = workflows.handle('job')
  await job.start('delayed', undefined, { delayMs: HOUR_MS / 2 })
  await job.start('delayed high', undefined, { delayMs: HOUR_MS / 4, priority: 5 })
  for (const [id, priority] of Object.entries({ low: -1, second: 0, third: 0, high: 5 }))
    await job.start(id, undefined, { priority })

  // The first run keeps its lease and the worker's only slot.
  let finish
  const finished = new Promise((resolve) => (finish = resolve))
  await new Promise((begin, fail) => {
    const render = defineRender(workflows, (id) => begin(id) ?? finished)
    render.startAll(['running', 'admitted'].map((id) => [id, id])).catch(fail)
  })
  const dump = dumpSql(url)

  finish()
  await workflows.close()
  await close()
  return { dump }
}

/** The first run of each workflow takes the place or the permit. The ids of the others are not in the order of their starts. */
async function startLimitedRuns(workflows) {
  const [exports, mail] = [defineExport(workflows), defineMail(workflows)]
  for (const [id, priority] of Object.entries({ first: 0, z: 0, y: 0, urgent: 3 })) {
    await exports.start(id, '账户', { priority })
    await mail.start(id, undefined, { priority })
    await workflows.advance(1)
  }
}

async function startRunsWithDeadlines(workflows) {
  const purchase = definePurchase(workflows, 'purchase')
  for (const id of ['unpaid', 'cleared', 'declined'])
    await purchase.start(id, id, { deadline: new Date(FAR_FUTURE_MS + HOUR_MS / 2) })
  await purchase.signal('cleared', 'paid', true)

  // This worker cancels the run, but lacks the definition with its `onAbort`.
  await workflows
    .handle('reservation')
    .start('expired', 'expired', { deadline: new Date(FAR_FUTURE_MS + 2_000) })
  await workflows.advance(3_000)
}

async function startFailingRuns(workflows, NoOrder) {
  const down = () => Promise.reject(new Error('the bank is down'))
  const find = () => Promise.reject(NoOrder('no such order', { id: 7 }))
  const payment = definePayment(workflows, { find, charge: down, release: down })
  for (const id of ['declared', 'caught', 'retrying', 'stuck', 'compensating']) await payment.start(id)
  await workflows.advance(1)
}
