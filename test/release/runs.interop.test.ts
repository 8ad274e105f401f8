import { expect, it } from 'vitest'
import { defineAlbum } from '../workflow/fixtures/album.mjs'
import { codeOf, HOUR_MS, MINUTE_MS } from '../workflow/setup.ts'
import { releasesSince } from './released-build.js'
import { dumpsOf } from './restored-engine.ts'
import { workflowsWith } from './restored-workflows.ts'
import { orderWorkflow, SYNC_LIMITS } from './stored-state.js'

const since = (first) => dumpsOf('runs').filter(([release]) => releasesSince(first).includes(release))

it.each(dumpsOf('runs'))(
  'the runs that %s has stored in %s continue, and repeat no step',
  async (_, engine, { dump }) => {
    const workflows = await workflowsWith(engine, dump)
    const order = workflows.define('order', orderWorkflow('current'))
    const item = new Map([['键盘', 2n]])
    await workflows.advance(MINUTE_MS)
    expect(await order.result('completed')).toEqual([item, 'released', 199n, 'released'])
    expect(await codeOf(order.result('cancelled'))).toBe('WORKFLOW_CANCELLED')
    expect(await order.status('sleeping')).toMatchObject({ state: 'waiting', signals: [{ name: 'paid' }] })

    for (const id of ['waiting', 'new']) await order.signal(id, 'paid', 5n)
    await workflows.advance(HOUR_MS)
    expect(await order.result('waiting')).toEqual([item, 'released', 5n, 'current'])
    expect(await order.result('sleeping')).toEqual([item, 'released', 199n, 'current'])
    expect(await order.result('new')).toEqual([item, 'current', 5n, 'current'])
  },
)

it.each(since('89c729c9'))(
  'a parent that %s has stored in %s keeps its children and its signal keys',
  async (_, engine, { dump }) => {
    const workflows = await workflowsWith(engine, dump)
    const { album, resize } = defineAlbum(workflows)
    await album.signal(1, 'file', 'again', { key: 'a' })
    const { operations, signals } = await album.status(1)
    expect(signals).toMatchObject([{ key: 'b' }])

    await resize.signal(operations[1].children.ids[0], 'done', 'late')
    await workflows.advance(MINUTE_MS)
    expect(await album.result(1)).toEqual(['a', 'late', 'quick', 'b'])
  },
)

it.each(since('bc1d774e'))(
  'the runs that %s has parked in %s keep their places, and the rate its last permit',
  async (_, engine, { dump }) => {
    const workflows = await workflowsWith(engine, dump)
    const sync = workflows.define('sync', (flow) => flow.waitFor('end'), SYNC_LIMITS)
    const waits = () => Promise.all(['a1', 'a2', 'b1'].map(async (id) => (await sync.status(id)).waitsFor))
    await workflows.advance(MINUTE_MS)
    expect(await waits()).toEqual([undefined, 'perKey', 'perSecond'])

    await sync.signal('a1', 'end', true)
    await workflows.advance(20 * MINUTE_MS)
    expect(await waits()).toEqual([undefined, 'perSecond', undefined])
  },
)
