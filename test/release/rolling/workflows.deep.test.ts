import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { sharedPostgres } from '../../interop/shared-engines.ts'
import { closing, openShop } from '../../sql/clients/databases.ts'
import { HOUR_MS, latch, MINUTE_MS } from '../../workflow/setup.ts'
import { SYNC_LIMITS } from '../stored-state.js'
import { BOTH_WAYS, load, VERSIONS } from './versions.ts'

const [released, current] = await Promise.all(
  VERSIONS.map(async (version) => ({
    ...(await load(version, 'fenbu/transaction')),
    ...(await load(version, 'fenbu/workflow')),
  })),
)

it.each(BOTH_WAYS)(
  'a run that a %s worker has begun is finished by a %s one, which repeats no step',
  async (first, second) => {
    const pool = new pg.Pool({ connectionString: (await sharedPostgres()).url })
    onTestFinished(() => pool.end())
    async function worker(version) {
      const workflows = await (await load(version, 'fenbu/workflow')).openWorkflows(pool)
      onTestFinished(() => workflows.close())
      const order = workflows.define('order', async (flow, item) => [
        item,
        await flow.step('reserve', () => version),
        await flow.waitFor('paid'),
        await flow.step('ship', () => version),
      ])
      return { workflows, order }
    }

    const before = await worker(first)
    await before.order.start('order-1', '键盘')
    await expect.poll(() => before.order.status('order-1')).toMatchObject({ state: 'waiting' })
    await before.workflows.close()

    const { order } = await worker(second)
    await order.signal('order-1', 'paid', 199n)
    expect(await order.result('order-1')).toEqual(['键盘', first, 199n, second])
  },
)

it('a released process reads the error of a run with its httpStatus, and keeps that status', async () => {
  const pool = new pg.Pool({ connectionString: (await sharedPostgres()).url })
  onTestFinished(() => pool.end())
  const NoOrder = (await load('current', 'fenbu/rpc')).defineError('SHOP_NO_ORDER', { httpStatus: 404 })
  async function worker({ openWorkflows }) {
    const workflows = await closing(openWorkflows(pool, { pollMs: 20 }))
    const order = workflows.define('order', async (flow) => {
      const error = await flow
        .step('find', () => Promise.reject(NoOrder('no such order')))
        .catch((each) => each)
      await flow.waitFor('seen')
      await flow.waitFor('end')
      throw error
    })
    return { workflows, order }
  }

  const before = await worker(current)
  await before.order.start(1)
  await expect.poll(() => before.order.status(1)).toMatchObject({ state: 'waiting' })
  await before.workflows.close()

  // The released worker replays the failed step, and writes the record again.
  const earlier = await worker(released)
  await earlier.order.signal(1, 'seen', true)
  await expect.poll(async () => (await earlier.order.status(1)).operations).toHaveLength(3)
  await earlier.workflows.close()

  const { order } = await worker(current)
  await order.signal(1, 'end', true)
  await expect(order.result(1)).rejects.toMatchObject({ code: 'SHOP_NO_ORDER', httpStatus: 404 })
  const reader = (await closing(released.openWorkflows(pool, { concurrency: 0 }))).define('order', () => {})
  await expect(reader.result(1)).rejects.toMatchObject({ code: 'SHOP_NO_ORDER', message: 'no such order' })
})

it('workers of both versions share a backlog, and the released one continues restarted, stuck and triggered runs', async () => {
  const pool = new pg.Pool({ connectionString: (await sharedPostgres()).url })
  onTestFinished(() => pool.end())
  await pool.query('create table effect (id text, version text)')
  let isFixed = false
  async function worker(version) {
    const workflows = await (await load(version, 'fenbu/workflow')).openWorkflows(pool, {
      concurrency: 2,
      pollMs: 20,
    })
    onTestFinished(() => workflows.close())
    const order = workflows.define('order', async (flow) => {
      await flow.transaction('place', (tx) =>
        tx.query('insert into effect values ($1, $2)', [flow.id, version]),
      )
      await flow.sleep('pause', 10)
      const retry = {
        attempts: 1,
        exhausted: flow.id === 'stuck' ? 'stuck' : 'fail',
      }
      return flow.step('mail', () => (isFixed ? version : Promise.reject(new Error('typo'))), { retry })
    })
    return { workflows, order, report: workflows.schedule('report', '0 0 29 2 *', () => {}) }
  }

  const current = await worker('current')
  const earlier = await worker('released')
  const ids = Array.from({ length: 40 }, (_, id) => id)
  await Promise.all(ids.map((id) => [current, earlier][id % 2].order.start(id)))
  await Promise.all(ids.map((id) => expect(earlier.order.result(id)).rejects.toThrow('typo')))
  await earlier.workflows.close()
  await current.order.start('stuck')
  await expect.poll(() => earlier.order.status('stuck')).toMatchObject({ state: 'stuck' })
  await current.workflows.close()

  isFixed = true
  const { order, report } = await worker('released')
  for (const id of ids) await current.order.restart(id)
  for (const id of [...ids, 'stuck']) expect(await order.result(id)).toBe('released')
  await report.result(await current.report.trigger())
  const { rows } = await pool.query(
    'select count(*) as effects, count(distinct version) as versions from effect',
  )
  expect(rows).toEqual([{ effects: '41', versions: '2' }])
})

it.each(['postgres', 'mysql'])(
  'on %s, workers of both versions execute one batch together',
  async (dialect) => {
    const { client, insert, ids } = await openShop('driver', dialect)
    const begun = [latch(), latch()]
    const batches = []
    for (const [index, openWith] of [released.openWorkflows, current.openWorkflows].entries()) {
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

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  async function workflowsOf(version, client, options = {}) {
    return closing((await load(version, 'fenbu/testing')).testWorkflows(client, options))
  }

  it.each(['released', 'current'])(
    'the runs that a %s worker has parked keep their places and their rate, and take released signals',
    async (first) => {
      const { client } = await openShop('driver', dialect)
      async function worker(version) {
        const workflows = await workflowsOf(version, client)
        return { workflows, sync: workflows.define('sync', (flow) => flow.waitFor('end'), SYNC_LIMITS) }
      }
      const ids = ['a1', 'a2', 'b1']
      const before = await worker(first)
      await before.sync.startAll(ids.map((id) => [id, id[0]]))
      await before.workflows.advance(1)
      await before.workflows.close()

      const { workflows, sync } = await worker('current')
      const earlier = (await workflowsOf('released', client)).handle('sync')
      const waits = () => Promise.all(ids.map(async (id) => (await sync.status(id)).waitsFor))
      await workflows.advance(MINUTE_MS)
      expect(await waits()).toEqual([undefined, 'perKey', 'perSecond'])

      for (const id of ids.slice(1)) await earlier.signal(id, 'end', id)
      await earlier.start('a3', 'a')
      await workflows.advance(MINUTE_MS)
      expect(await waits()).toEqual([undefined, 'perKey', 'perSecond'])

      for (const id of ['a1', 'a3']) await earlier.signal(id, 'end', id)
      await workflows.advance(2 * HOUR_MS)
      expect(await Promise.all([...ids, 'a3'].map((id) => earlier.result(id)))).toEqual([...ids, 'a3'])
      expect((await sync.status('a2')).endedAt < (await sync.status('a3')).endedAt).toBe(true)
    },
  )

  it.each(BOTH_WAYS)(
    'the runs that a %s process starts keep their priorities, delays and deadlines on a %s worker',
    async (first, second) => {
      const { client } = await openShop('driver', dialect)
      const starter = (await workflowsOf(first, client)).handle('job')
      await starter.start('delayed', 'delayed', { delayMs: HOUR_MS })
      await starter.start('expired', 'expired', {
        delayMs: HOUR_MS,
        deadline: new Date(Date.now() + HOUR_MS / 2),
      })
      await starter.start('ordinary', 'ordinary')
      await starter.start('urgent', 'urgent', { priority: 1 })

      const workflows = await workflowsOf(second, client, { concurrency: 1 })
      const [begun, aborted] = [new Set(), new Set()]
      workflows.define('job', (_, id) => void begun.add(id), { onAbort: (id) => void aborted.add(id) })
      await workflows.advance(MINUTE_MS)
      expect([...begun]).toEqual(['urgent', 'ordinary'])
      await workflows.advance(2 * HOUR_MS)
      expect([[...begun], [...aborted]]).toEqual([['urgent', 'ordinary', 'delayed'], ['expired']])
      expect(await starter.status('expired')).toMatchObject({ state: 'cancelled', isExpired: true })
    },
  )
})

it.each(['postgres', 'mysql'])(
  'on %s, workers of both versions keep the limit of a key together, and leave no run parked',
  async (dialect) => {
    const { another } = await openShop('driver', dialect)
    const active = new Map()
    async function sync(_, key) {
      active.set(key, (active.get(key) ?? 0) + 1)
      await new Promise(setImmediate)
      const seen = active.get(key)
      active.set(key, seen - 1)
      return seen
    }
    const handles = []
    for (const { openWorkflows } of [released, current]) {
      const workflows = await closing(openWorkflows((await another()).client, { pollMs: 20 }))
      handles.push(workflows.define('sync', sync, { perKey: { key: (key) => key, limit: 2 } }))
    }

    const ids = [...Array(120).keys()]
    await Promise.all(ids.map((id) => handles[id % 2].start(id, Math.floor(id / 6))))
    expect(Math.max(...(await Promise.all(ids.map((id) => handles[0].result(id)))))).toBeLessThanOrEqual(2)
  },
)

const ORDERS = 150

it('processes of both versions share an outbox, an inbox and workflows on MySQL', async () => {
  const shop = await openShop('driver', 'mysql')
  await shop.query('create table delivery (item_id int)')
  const sent = []

  async function start(fenbu, options) {
    const { client, transaction, insert, raw } = await shop.another()
    const inbox = await closing(fenbu.openInbox(client, options))
    const handle = inbox.idempotent('delivery', (id, tx) => raw(tx, `insert into delivery values (${id})`))
    // Each event reaches the inbox of every process, so all but one get a duplicate.
    const publish = async (id, { messageId }) => {
      sent.push(id)
      await Promise.all(processes.map((each) => each.handle(id, { messageId })))
    }
    const topic = { name: 'placed', ordered: true, publish }
    const outbox = await closing(
      fenbu.openOutbox(client, { topics: [topic], service: 'shop', pollMs: 20, ...options }),
    )
    const workflows = await closing(fenbu.openWorkflows(client, { pollMs: 20, concurrency: 2, ...options }))
    const order = workflows.define('order', async (flow, id) => {
      await flow.waitFor('paid')
      await flow.transaction('book', async (tx) => void (await insert(tx, id)))
    })
    const place = (id) =>
      transaction(async (tx) => {
        await outbox.publish(tx, topic, id, { key: `${id % 5}` })
        await order.start(id, id, { tx })
      })
    return { handle, order, place }
  }

  const processes = [
    await start(released, {}),
    await start(current, {}),
    await start(current, { sessionSettings: false }),
  ]
  const ids = Array.from({ length: ORDERS }, (_, id) => id)
  for (const id of ids) {
    await processes[id % 3].place(id)
    await processes[(id + 1) % 3].order.signal(id, 'paid', true)
  }
  await Promise.all(ids.map((id) => processes[(id + 2) % 3].order.result(id)))
  await expect.poll(() => shop.query('select 1 from fenbu_event')).toEqual([])

  const delivered = await shop.query('select item_id from delivery order by item_id')
  expect([await shop.ids(), delivered.map((row) => row.item_id)]).toEqual([ids, ids])
  const byKey = (list) => list.toSorted((a, b) => (a % 5) - (b % 5))
  expect(byKey([...new Set(sent)])).toEqual(byKey(ids))
})
