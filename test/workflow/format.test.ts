import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { defineWorkflow } from '../../src/workflow/index.ts'
import { defineAlbum } from './fixtures/album.mjs'
import { orderWith } from './fixtures/order.mjs'
import { definePurchase } from './fixtures/purchase.mjs'
import { codeOf, HOUR_MS, MINUTE_MS, memoryDatabase, open, recordWarnings } from './setup.ts'

/** Inserts the rows of a fixture that has only the columns of the first version of the table. */
function insertRows(db, file) {
  const columns =
    'name, id, version, format, state, outcome, queue, due_ms, owner, stamp, takeovers, mutex, record'
  const text = readFileSync(new URL(`fixtures/${file}`, import.meta.url), 'utf8')
  db.exec(text.replaceAll('fenbu_workflow values', `fenbu_workflow (${columns}) values`))
}

it('runs of format 1 continue with their results, their step keys and their closed signals', async () => {
  recordWarnings()
  const db = memoryDatabase()
  db.exec(readFileSync(new URL('fixtures/runs-1.sql', import.meta.url), 'utf8'))
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())

  const keys = {}
  const call = (id, key) => {
    keys[id] = key
    return 'new'
  }
  const order = workflows.define('order', orderWith(call))
  expect(await codeOf(order.signal('waiting', 'coupon', true))).toBe('WORKFLOW_TOO_LATE')
  for (const [id, reserved] of Object.entries({
    completed: 'old',
    waiting: 'old',
    retrying: 'new',
    running: 'new',
  })) {
    await order.signal(id, 'paid', true)
    expect(await order.result(id)).toEqual([new Date(5), reserved, new Map([['pieces', 2n]]), true])
  }
  expect(await codeOf(order.result('stuck'))).toBe('WORKFLOW_CANCELLED')

  expect(await codeOf(order.restart('stuck'))).toBe('WORKFLOW_NOT_RESTARTABLE')

  const stepOf = (id) =>
    `1 ${JSON.parse(db.prepare('select record from fenbu_workflow where id = ?').get(id).record).uid}/%E9%A2%84%E7%95%99`
  expect(keys).toEqual({
    retrying: `action ${stepOf('retrying')}`,
    running: `action ${stepOf('running')}`,
    stuck: `cancel ${stepOf('stuck')}`,
  })
})

it('failures of version 2 are reported unless they were declared, and their runs can continue', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())
  insertRows(db, 'failures-2.sql')

  const mail = workflows.define('mail', (flow) => flow.step('send', () => 'sent'))
  await workflows.advance(5 * MINUTE_MS)
  expect(workflows.problems).toEqual(['the run "bug" of "mail" has failed: Error: typo'])

  await mail.restart('bug')
  expect([await mail.result('bug'), await mail.result('stuck')]).toEqual(['sent', 'sent'])
})

it('a stored failure keeps all its causes for the operator, and the first for the caller', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  insertRows(db, 'failures-3.sql')

  const mail = workflows.define('mail', (flow) => flow.step('send', () => 'sent'))
  expect((await mail.status('deep')).error.causes).toBe('Error: fetch failed; caused by Error: refused')
  await expect(mail.result('deep')).rejects.toMatchObject({
    message: 'not sent',
    cause: 'Error: fetch failed',
  })
})

it('a stored failure keeps the httpStatus of its declared error', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  db.exec(readFileSync(new URL('fixtures/failures-4.sql', import.meta.url), 'utf8'))

  const failed = workflows.handle('order').result(1)
  await expect(failed).rejects.toMatchObject({ code: 'SHOP_NO_ORDER', httpStatus: 404 })
})

it('runs of format 2 continue with their children, their first input and their signal keys', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())
  insertRows(db, 'runs-2.sql')

  const { album, resize } = defineAlbum(workflows)
  await album.start(1)
  await album.signal(1, 'file', 'a', { key: 'a' })
  const { operations, signals } = await album.status(1)
  expect(signals).toMatchObject([{ key: 'b' }])
  await resize.signal(operations[1].children.ids[0], 'done', 'late')
  expect(await album.result(1)).toEqual(['a', 'late', 'quick', 'b'])
})

it('a stored child and a stored tick that have failed after a restart can be restarted again', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())
  insertRows(db, 'restarts-3.sql')

  const parents = []
  for (const { name, id } of db.prepare('select name, id from fenbu_workflow order by name').all()) {
    const runs = workflows.define(name, () => Promise.reject(new Error('still down')))
    await runs.restart(id)
    parents.push((await runs.status(id)).parent)
  }
  await workflows.advance(0)
  expect(parents).toEqual([{ name: 'digest', id: '1' }, undefined])
  expect(workflows.problems).toEqual(Array(2).fill(expect.stringContaining('still down')))
})

it('runs of format 3 keep their places and their order, and the row of the rate its last permit', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())
  insertRows(db, 'runs-3.sql')

  const limits = { perKey: { key: (account) => account, limit: 1 }, perSecond: 0.001 }
  const sync = workflows.define('sync', (flow) => flow.waitFor('end'), limits)
  const waits = () => Promise.all(['a1', 'a2', 'b1'].map(async (id) => (await sync.status(id)).waitsFor))
  await workflows.advance(MINUTE_MS)
  expect(await waits()).toEqual([undefined, 'perKey', 'perSecond'])

  await sync.signal('a1', 'end', true)
  await workflows.advance(20 * MINUTE_MS)
  expect(await waits()).toEqual([undefined, 'perSecond', undefined])
})

it('stored runs keep their priorities and their delays', async () => {
  const db = memoryDatabase()
  const workflows = await open(db, { concurrency: 1 })
  await workflows.advance(Date.parse('2090-01-01') + MINUTE_MS - Date.now())
  db.exec(readFileSync(new URL('fixtures/priorities-1.sql', import.meta.url), 'utf8'))

  const begun = []
  workflows.define('job', (flow) => void begun.push(flow.id))
  await workflows.advance(MINUTE_MS)
  expect(begun).toEqual(['high', 'default', 'low'])
  await workflows.advance(HOUR_MS)
  expect(begun.slice(3)).toEqual(['delayed'])
})

it('the stored digests of an input and a signal still match their repeats', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  db.exec(readFileSync(new URL('fixtures/digests-1.sql', import.meta.url), 'utf8'))

  const schema = z.object({ seat: z.string(), ref: z.number().default(Math.random) })
  const order = workflows.handle(defineWorkflow('order', { input: schema, signals: { paid: schema } }))
  await order.start(1, { seat: 'A7' })
  await order.signal(1, 'paid', { seat: 'A7' })
  expect(await codeOf(order.start(1, { seat: 'A8' }))).toBe('WORKFLOW_ID_REUSED')
})

it('runs of format 4 keep their deadlines, their onAbort and their order', async () => {
  const db = memoryDatabase()
  const workflows = await open(db)
  await workflows.advance(Date.parse('2090-01-01') - Date.now())
  db.exec(readFileSync(new URL('fixtures/runs-4.sql', import.meta.url), 'utf8'))

  const released = []
  const purchase = definePurchase(workflows, released)
  await workflows.advance(MINUTE_MS)
  await purchase.signal('paid', 'shipped', true)
  await workflows.advance(MINUTE_MS)
  const waits = await Promise.all(['z', 'y'].map(async (id) => (await purchase.status(id)).waitsFor))
  expect([waits, released]).toEqual([[undefined, 'perKey'], []])

  await workflows.advance(HOUR_MS)
  expect([(await purchase.status('paid')).state, released.toSorted()]).toEqual(['completed', ['y', 'z']])
  expect(await codeOf(purchase.restart('declined'))).toBe('WORKFLOW_NOT_RESTARTABLE')
})
