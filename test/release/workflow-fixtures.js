// Lets a release write runs of workflows. Part of write-fixtures.js.
import Sqlite from 'libsql'
import { defineAlbum } from '../workflow/fixtures/album.mjs'
import { openSql } from './engine-dump.js'
import { importFrom } from './released-build.js'
import { FAR_FUTURE_MS, orderWorkflow, SYNC_LIMITS } from './stored-state.js'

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
