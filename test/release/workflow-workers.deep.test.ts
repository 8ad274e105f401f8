import { expect, it, vi } from 'vitest'
import { closing, openShop } from '../platform/orm/databases.ts'
import { defineAlbum } from '../workflow/fixtures/album.mjs'
import { codeOf, HOUR_MS, open, recordWarnings } from '../workflow/setup.ts'
import { buildRelease, importFrom } from './released-build.js'

const released = await importFrom(await buildRelease('d5e4cd65'), 'fenbu/testing')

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
