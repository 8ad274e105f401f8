// Ten applications of the kinds with which workflow engines are usually introduced. The last two need a recipe.
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { testWorkflows } from '../../src/testing/index.ts'
import { codeOf, DAY_MS, Declined, latch, memoryDatabase } from './setup.ts'

async function open(options = {}, db = memoryDatabase()) {
  const workflows = await testWorkflows(db, options)
  onTestFinished(() => workflows.close())
  return workflows
}

it('a trip is undone in reverse order when its last booking is refused', async () => {
  const undone = []
  const trip = (await open()).define('trip', async (flow) => {
    for (const part of ['car', 'hotel'])
      await flow.step(part, () => part, { compensate: (booked) => undone.push(booked) })
    await flow.step('flight', () => Promise.reject(Declined('sold out')))
  })
  await trip.start(1)
  expect([await codeOf(trip.result(1)), undone]).toEqual(['SHOP_DECLINED', ['hotel', 'car']])
})

it('an expense is approved, or expires', async () => {
  const workflows = await open()
  const expense = workflows.define(
    'expense',
    async (flow) => (await flow.waitFor('decision', { timeoutMs: DAY_MS })) ?? 'expired',
  )
  for (const id of [1, 2]) await expense.start(id)
  await expense.signal(1, 'decision', 'approved')
  await workflows.advance(2 * DAY_MS)
  expect([await expense.result(1), await expense.result(2)]).toEqual(['approved', 'expired'])
})

it("a shop shows an order's stage, and the progress within it", async () => {
  const workflows = await open()
  const packed = latch()
  const order = workflows.define('order', async (flow) => {
    await flow.waitFor('payment')
    await flow.step('packing', ({ progress }) => {
      progress('2 of 3 items')
      return packed
    })
  })
  const stage = async () => (await order.status(1)).operations.at(-1)

  await order.start(1)
  await workflows.advance(0)
  expect(await stage()).toMatchObject({ name: 'payment' })
  await order.signal(1, 'payment', true)
  await expect.poll(stage).toMatchObject({ name: 'packing', progress: '2 of 3 items' })
  packed.resolve()
  await order.result(1)
})

it('a subscription counts each of many equal, concurrent and redelivered events once', async () => {
  const subscription = (await open()).define('subscription', async (flow, seats) => {
    const change = await flow.waitFor('change')
    return change === 'end' ? seats : flow.continueWith(seats + change)
  })
  await subscription.start('acme', 0)
  await Promise.all(
    Array.from({ length: 40 }, (_, index) => subscription.signal('acme', 'change', 1, { key: index % 20 })),
  )
  await subscription.signal('acme', 'change', 'end', { key: 'end' })
  expect(await subscription.result('acme')).toBe(20)
})

it('an album resizes its images in children, and publishes those that have succeeded', async () => {
  const workflows = await open({ concurrency: 1 })
  const resize = workflows.define('resize', (flow, file) =>
    flow.step('resize', () =>
      file.endsWith('.png') ? `small ${file}` : Promise.reject(Declined('no image')),
    ),
  )
  const publish = workflows.define('publish', (flow, files) => flow.step('publish', () => files.join()))
  const album = workflows.define('album', async (flow, files) => {
    const outcomes = await flow.all('resize', resize, files)
    return flow.call(
      'publish',
      publish,
      outcomes.flatMap(({ result }) => result ?? []),
    )
  })
  await album.start(1, ['a.png', 'b.txt', 'c.png'])
  expect(await album.result(1)).toBe('small a.png,small c.png')
})

it('monthly billing continues under its first id, with a new key for each charge', async () => {
  const workflows = await open()
  const charges = new Map()
  const billing = workflows.define('billing', async (flow, month) => {
    await flow.step('charge', ({ metadata }) => void charges.set(metadata['fenbu-step'], month))
    await flow.sleep('month', 30 * DAY_MS)
    return flow.continueWith(month + 1)
  })
  await billing.start('acme', 1)
  await workflows.advance(100 * DAY_MS)
  await billing.start('acme', 1)
  expect(await codeOf(billing.start('acme', 4))).toBe('WORKFLOW_ID_REUSED')
  await billing.cancel('acme')
  expect([await codeOf(billing.result('acme')), [...charges.values()]]).toEqual([
    'WORKFLOW_CANCELLED',
    [1, 2, 3, 4],
  ])
})

it('a long export reports its progress, and stops before its compensation when it is cancelled', async () => {
  const events = []
  const action = async ({ progress, signal }) => {
    progress({ rows: 500 })
    await once(signal, 'abort')
    events.push(signal.reason.code)
    signal.throwIfAborted()
  }
  const options = { interruptible: true, timeoutMs: DAY_MS, compensate: () => events.push('removed') }
  const report = (await open({ leaseMs: DAY_MS })).define('export', (flow) =>
    flow.step('write', action, options),
  )

  await report.start(1)
  await expect.poll(() => report.status(1)).toMatchObject({ operations: [{ progress: { rows: 500 } }] })
  await report.cancel(1)
  expect([await codeOf(report.result(1)), events]).toEqual([
    'WORKFLOW_CANCELLED',
    ['WORKFLOW_CANCELLED', 'removed'],
  ])
})

it('a scheduled digest reaches 1,200 users', async () => {
  const workflows = await open()
  const sent = new Set()
  const mail = workflows.define('mail', (flow, user) => flow.step('send', () => void sent.add(user)), {
    concurrency: 8,
  })
  const digest = workflows.schedule('digest', '0 0 29 2 *', async (flow) => {
    await flow.all('mail', mail, await flow.step('users', () => [...Array(1_200).keys()]))
  })
  await digest.result(await digest.trigger())
  expect(sent.size).toBe(1_200)
})

it('an agent collects more pages than one run holds, by leaving each in a child', async () => {
  const workflows = await open()
  const read = workflows.define('read', async (flow, link) => {
    const page = await flow.step('fetch', () => `${link + 1}`.padEnd(20_000))
    return flow.step('summarise', () => Number(page))
  })
  const agent = workflows.define('agent', async (flow) => {
    const notes = [0]
    while (notes.length <= 20) notes.push(await flow.call('read', read, notes.at(-1)))
    return notes.at(-1)
  })
  await agent.start(1)
  expect(await agent.result(1)).toBe(20)
})

it('each account has one job at a time, through one run that receives its jobs as signals', async () => {
  const workflows = await open({ concurrency: 2 })
  const slow = latch()
  const begun = new Set()
  const account = workflows.define('account', async (flow) => {
    const job = await flow.waitFor('job')
    await flow.step('sync', async () => {
      begun.add(job)
      if (job === 'a1') await slow
    })
    return flow.continueWith()
  })
  for (const job of ['a1', 'a2', 'a3', 'b1']) {
    await account.start(job[0])
    await account.signal(job[0], 'job', job, { key: job })
  }

  await expect.poll(() => begun).toEqual(new Set(['a1', 'b1']))
  slow.resolve()
  await workflows.advance(0)
  expect([...begun].slice(2)).toEqual(['a2', 'a3'])
})
