import { expect, it, vi } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { closing, openShop } from '../platform/orm/databases.ts'
import { defineAlbum } from '../workflow/fixtures/album.mjs'
import { codeOf, HOUR_MS, latch, open, recordWarnings } from '../workflow/setup.ts'
import { buildRelease, importFrom, LATEST_RELEASE } from './released-build.js'

const released = await importFrom(await buildRelease('d5e4cd65'), 'fenbu/testing')
const withLongErrors = await importFrom(await buildRelease('89c729c9'), 'fenbu/workflow')
const previous = await importFrom(await buildRelease(LATEST_RELEASE), 'fenbu/workflow')

it.each(['postgres', 'mysql', 'sqlite'])(
  'on %s, 0.3.0 shares the runs of format 1, and leaves those of format 2 alone',
  async (dialect) => {
    recordWarnings()
    const { client, query } = await openShop('driver', dialect)
    const order = async (flow) => {
      await flow.step('import', ({ progress }) => {
        if (progress === undefined) return
        progress(1)
        throw new Error('down')
      })
      return flow.waitFor('paid')
    }
    const current = await open(client, { retentionMs: HOUR_MS })
    const { album, resize } = defineAlbum(current)
    await album.start(1)
    for (const key of ['a', 'b']) await album.signal(1, 'file', key, { key })
    await current.define('order', order, { concurrency: 1, retry: { delayMs: HOUR_MS } }).start(1)
    await current.advance(0)
    await current.close()
    await resize.signal((await album.status(1)).operations[1].children.ids[0], 'done', 'late')

    // Its sweep deletes only the child whose outcome the parent has stored.
    const old = await closing(released.testWorkflows(client))
    const stub = vi.fn()
    const oldAlbum = old.define('album', stub)
    old.define('resize', stub)
    const oldOrder = old.define('order', order)
    await old.advance(2 * HOUR_MS)
    expect(stub).not.toHaveBeenCalled()
    expect(await query('select id from fenbu_workflow where format = 2')).toHaveLength(3)
    for (const call of [
      () => oldAlbum.cancel(1),
      () => oldAlbum.signal(1, 'file', 1),
      () => oldAlbum.status(1),
    ])
      expect(await codeOf(call())).toBe('WORKFLOW_RECORD_UNREADABLE')
    await old.close()
    await oldOrder.signal(1, 'paid', 5)

    const upgraded = await open(client)
    await upgraded.advance(3 * HOUR_MS)
    expect(await upgraded.define('order', order).result(1)).toBe(5)
    expect(await defineAlbum(upgraded).album.result(1)).toEqual(['a', 'late', 'quick', 'b'])
  },
)

it.each(['postgres', 'mysql', 'sqlite'])(
  'on %s, 0.4.0 continues a parent with shortened errors, and executes a restarted child',
  async (dialect) => {
    recordWarnings()
    const { client, query } = await openShop('driver', dialect)
    const worker = (openWith) => closing(openWith(client, { pollMs: 20 }))
    const send = vi.fn().mockRejectedValue(Object.assign(new Error('down'), { data: 'x'.repeat(15_000) }))
    const mail = (await worker(withLongErrors.openWorkflows)).define('mail', () => send())
    const batch = async (flow) => {
      const outcomes = await flow.all('mails', mail, Array(20).fill('Ada'))
      await flow.waitFor('go')
      return flow.step('count', () => outcomes.filter(({ error }) => error.message.startsWith('down')).length)
    }

    const old = await worker(withLongErrors.openWorkflows)
    const digest = old.define('digest', batch)
    await digest.start(1)
    await expect.poll(async () => (await digest.status(1)).problem?.code).toBe('WORKFLOW_TOO_LARGE')
    await old.close()

    const current = await worker(openWorkflows)
    current.define('digest', batch)
    await expect.poll(async () => (await digest.status(1)).operations.length).toBe(2)
    await current.close()
    await digest.signal(1, 'go', true)
    expect(await (await worker(withLongErrors.openWorkflows)).define('digest', batch).result(1)).toBe(20)

    send.mockResolvedValue('sent')
    const [id] = (await digest.status(1)).operations[0].children.ids
    await current.handle('mail').restart(id)
    expect(await mail.result(id)).toBe('sent')
    expect((await current.handle('mail').status(id)).parent).toEqual({ name: 'digest', id: '1' })
    expect(await query(`select id from fenbu_workflow where due_ms = ${Number.MAX_SAFE_INTEGER}`)).toEqual([])
  },
)

it.each(['postgres', 'mysql'])(
  'on %s, the previous release and this version execute one batch together',
  async (dialect) => {
    const { client, insert, ids } = await openShop('driver', dialect)
    const begun = [latch(), latch()]
    const batches = []
    for (const [index, openWith] of [previous.openWorkflows, openWorkflows].entries()) {
      const workflows = await closing(openWith(client, { pollMs: 20, concurrency: 2 }))
      const item = workflows.define('item', async (flow, id) => {
        await flow.step('wait for both', () => begun[index].resolve() ?? Promise.all(begun))
        await flow.sleep('change workers', 1)
        await flow.transaction('insert', async (tx) => void (await insert(tx, id)))
      })
      batches.push(workflows.define('batch', (flow, items) => flow.all('items', item, items)))
    }

    const items = [...Array(40).keys()]
    await batches[0].start(1, items)
    expect(await batches[1].result(1)).toEqual(items.map(() => ({ state: 'completed' })))
    expect(await ids()).toEqual(items)
  },
)

it.each(['postgres', 'mysql', 'sqlite'])(
  'on %s, the previous release leaves parked and throttled runs alone, and reads their results',
  async (dialect) => {
    recordWarnings()
    const { client, query } = await openShop('driver', dialect)
    const limits = { perKey: { key: (account) => account, limit: 1 }, perSecond: 0.001 }
    const wait = (flow) => flow.waitFor('end')
    const before = await open(client)
    const sync = before.define('sync', wait, limits)
    await sync.startAll(['a1', 'a2', 'b1'].map((id) => [id, id[0]]))
    await before.advance(1)
    await before.close()
    const rows = () => query('select * from fenbu_workflow order by name, id')
    const stored = await rows()

    const { testWorkflows } = await importFrom(await buildRelease(LATEST_RELEASE), 'fenbu/testing')
    const old = await closing(testWorkflows(client))
    const stub = vi.fn()
    const oldSync = old.define('sync', stub)
    await old.advance(HOUR_MS)
    expect(await codeOf(oldSync.cancel('a2'))).toBe('WORKFLOW_RECORD_UNREADABLE')
    expect([stub.mock.calls, old.problems, await rows()]).toEqual([[], [], stored])

    const after = await open(client)
    after.define('sync', wait, limits)
    for (const id of ['a1', 'a2', 'b1']) await sync.signal(id, 'end', id)
    await after.advance(2 * HOUR_MS)
    expect(await oldSync.result('a2')).toBe('a2')
  },
)
