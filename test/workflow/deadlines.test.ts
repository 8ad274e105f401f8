import { once } from 'node:events'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { testWorkflows } from '../../src/testing/index.ts'
import { WorkflowOperator } from '../../src/workflow/internal.ts'
import { codeOf, DAY_MS, Declined, HOUR_MS, MINUTE_MS, memoryDatabase, open, recordLog } from './setup.ts'

const within = (ms) => ({ deadline: new Date(Date.now() + ms) })
const down = () => Promise.reject(new Error('down'))
const { signal } = new AbortController()

/** A workflow whose `onAbort` inserts the input into a table. */
async function purchases(run, options = {}, openWith = open) {
  recordLog()
  const db = memoryDatabase()
  db.exec('create table released (seat text)')
  const workflows = await openWith(db)
  onTestFinished(() => workflows.close())
  const onAbort = (seat, tx) => void tx.prepare('insert into released values (?)').run(seat)
  const purchase = workflows.define('purchase', run, { onAbort, ...options })
  const released = () =>
    db
      .prepare('select seat from released order by seat')
      .all()
      .map(({ seat }) => seat)
  return { db, workflows, purchase, released }
}

describe('a deadline', () => {
  it.each([
    ['waits for a signal', (flow) => flow.waitFor('paid')],
    ['sleeps', (flow) => flow.sleep('long', DAY_MS)],
    ['waits for a retry', (flow) => flow.step('pay', down, { retry: { delayMs: DAY_MS } })],
    ['is stuck', (flow) => flow.step('pay', down)],
    ['waits for a child', (flow) => flow.call('pay', { name: 'child', version: 1 })],
    ['has continued', (flow, seat) => (seat === 'A1' ? flow.continueWith('next') : flow.waitFor('paid'))],
  ])('cancels and compensates a run that %s', async (_, next) => {
    const compensate = vi.fn()
    const run = async (flow, seat) => {
      await flow.step('reserve', () => {}, { compensate })
      await next(flow, seat)
    }
    const { workflows, purchase, released } = await purchases(run, {}, testWorkflows)
    workflows.define('child', (flow) => flow.waitFor('never'))
    const options = within(15 * MINUTE_MS)
    await purchase.start(1, 'A1', options)
    await workflows.advance(14 * MINUTE_MS)
    expect([released(), (await purchase.status(1)).deadline]).toEqual([[], options.deadline])

    await workflows.advance(2 * MINUTE_MS)
    expect(await purchase.status(1)).toMatchObject({
      state: 'cancelled',
      isExpired: true,
      endedAt: options.deadline,
    })
    expect([released(), compensate.mock.calls.length, workflows.problems]).toEqual([['A1'], 1, []])
    await expect(purchase.result(1)).rejects.toThrow('cancelled at its deadline')
  })

  it.each([{ perKey: { key: () => 'all', limit: 1 } }, { perSecond: 0.001 }])(
    'cancels the runs that wait for %j',
    async (limit) => {
      const run = vi.fn((flow) => flow.waitFor('paid'))
      const { workflows, purchase, released } = await purchases(run, limit)
      await purchase.start('first', 'first')
      const seats = Array.from({ length: 200 }, (_, index) => `A${100 + index}`)
      await purchase.startAll(
        seats.map((seat) => [seat, seat]),
        within(MINUTE_MS),
      )
      await workflows.advance(2 * MINUTE_MS)
      expect([released(), run.mock.calls.length]).toEqual([seats, 1])
    },
  )

  it('puts a queued run ahead of the backlog, and never begins it', async () => {
    const events = []
    const workflows = await open(undefined, { concurrency: 1 })
    const starter = workflows.handle('job')
    await starter.startAll([[1], [2], [3]], within(HOUR_MS))
    await starter.start(4, undefined, within(MINUTE_MS))
    await workflows.advance(2 * MINUTE_MS)

    workflows.define('job', ({ id }) => void events.push(id), { onAbort: () => void events.push('aborted') })
    await workflows.advance(0)
    expect(events).toEqual(['aborted', '1', '2', '3'])
  })

  it('aborts a running step, and its compensation gets a signal that is not aborted', async () => {
    const aborted = []
    const { purchase, released } = await purchases((flow) =>
      flow.step('export', ({ signal }) => once(signal, 'abort').then(() => 'half'), {
        interruptible: true,
        compensate: () => void aborted.push(flow.signal.aborted),
      }),
    )
    await purchase.start(1, 'A1', within(500))
    expect([await codeOf(purchase.result(1)), aborted, released()]).toEqual([
      'WORKFLOW_CANCELLED',
      [false],
      ['A1'],
    ])
  })

  it('that has passed at the start begins no operation, and refuses signals', async () => {
    const run = vi.fn()
    const { db, purchase, released } = await purchases(run)
    await purchase.start(1, 'A1', within(-1_000))
    expect([await codeOf(purchase.result(1)), run.mock.calls, released()]).toEqual([
      'WORKFLOW_CANCELLED',
      [],
      ['A1'],
    ])

    const unattended = (await open(db, { concurrency: 0 })).handle('other')
    await unattended.start(1, undefined, within(-1_000))
    expect(await codeOf(unattended.signal(1, 'paid', true))).toBe('WORKFLOW_TOO_LATE')
  })

  it('no longer applies after clearDeadline, also in a replay', async () => {
    async function run(flow) {
      await flow.waitFor('paid')
      await flow.clearDeadline()
      await flow.sleep('delivery', DAY_MS)
      return 'delivered'
    }
    const { workflows, purchase, released } = await purchases(run, {}, testWorkflows)
    await purchase.startAll(
      [
        [1, 'A1'],
        [2, 'A2'],
      ],
      within(HOUR_MS),
    )
    for (const id of [1, 2]) await purchase.signal(id, 'paid', true)
    await workflows.advance(2 * HOUR_MS)
    expect((await purchase.status(1)).deadline).toBeUndefined()

    // Clearing the deadline does not deal with the payment.
    await purchase.cancel(2)
    await workflows.advance(DAY_MS)
    expect([await purchase.result(1), released()]).toEqual(['delivered', ['A2']])
    expect((await purchase.status(2)).signals).toMatchObject([{ isRead: false }])
  })

  it.each([
    ['a failed run', 'failed', (step) => step],
    ['a failed step', 'cancelled', (step) => step.catch(() => {})],
  ])('does not interrupt the compensation of %s', async (_, state, handled) => {
    const compensate = vi.fn(down)
    const { workflows, purchase, released } = await purchases(async (flow) => {
      const isRun = state === 'failed'
      await handled(flow.step('pay', () => (isRun ? 1 : Promise.reject(Declined('no'))), { compensate }))
      if (isRun) throw Declined('no')
      await flow.waitFor('never')
    })
    await purchase.start(1, 'A1', within(MINUTE_MS))
    await workflows.advance(HOUR_MS)
    expect(await purchase.status(1)).not.toHaveProperty('isExpired')

    compensate.mockResolvedValue()
    await workflows.advance(HOUR_MS)
    expect([(await purchase.status(1)).state, released()]).toEqual([state, ['A1']])
  })

  it('that has passed prevents a restart', async () => {
    const { workflows, purchase } = await purchases(down, { onAbort: undefined })
    await purchase.start(1, 'A1', within(MINUTE_MS))
    await workflows.advance(0)
    await purchase.restart(1)
    await workflows.advance(HOUR_MS)
    await expect(purchase.restart(1)).rejects.toThrow('its deadline has passed')
  })

  it.each([900_000, '2030-01-01', new Date(Number.NaN), null])('of %o is refused', async (deadline) => {
    const { purchase } = await purchases(() => {})
    expect(await codeOf(purchase.start(1, 'A1', { deadline }))).toBe('OPTION_INVALID')
    expect(await codeOf(purchase.startAll([[1, 'A1']], { deadline }))).toBe('OPTION_INVALID')
  })
})

describe('onAbort', () => {
  it('runs once for a failure, after the compensations, and not for a completed run', async () => {
    const seen = []
    const { workflows, purchase, released } = await purchases(
      async (flow, seat) => {
        if (seat === 'early') throw Declined('no')
        await flow.step('reserve', () => {}, { compensate: () => seen.push(released().includes(seat)) })
        if (seat === 'late') throw new Error('typo')
      },
      {},
      testWorkflows,
    )
    await purchase.startAll(['early', 'late', 'fine'].map((seat) => [seat, seat]))
    await workflows.advance(HOUR_MS)
    expect([released(), seen]).toEqual([['early', 'late'], [false]])
    await expect(purchase.restart('early')).rejects.toThrow('its onAbort has run')
  })

  it('runs for a parked run, an overdue run and a child that a process without the definition cancels', async () => {
    const { db, workflows, purchase, released } = await purchases((flow) => flow.waitFor('paid'), {
      perKey: { key: () => 1, limit: 1 },
    })
    const other = await open(db)
    const handle = other.handle('purchase')
    const parent = other.define('parent', (flow) => flow.call('buy', handle, 'child'))
    await purchase.start('holder', 'holder')
    await handle.start('parked', 'parked')
    await parent.start(1)
    await other.advance(0)
    await workflows.advance(1_000)
    await workflows.close()

    await handle.start('overdue', 'overdue')
    await other.advance(HOUR_MS)
    for (const id of ['parked', 'overdue', 'overdue']) await handle.cancel(id)
    await parent.cancel(1)
    await other.advance(HOUR_MS)

    const onAbort = (seat, tx) => void tx.prepare('insert into released values (?)').run(seat)
    other.define('purchase', (flow) => flow.waitFor('paid'), { onAbort })
    await other.advance(0)
    expect([released(), (await parent.status(1)).state]).toEqual([
      ['child', 'overdue', 'parked'],
      'cancelled',
    ])
  })

  it('rolls back and makes the run stuck if it fails, and is retried', async () => {
    const check = vi.fn(down)
    async function onAbort(seat, tx) {
      tx.prepare('insert into released values (?)').run(seat)
      await check()
    }
    const { workflows, purchase, released } = await purchases(() => Promise.reject(Declined('no')), {
      onAbort,
    })
    await purchase.start(1, 'A1')
    await workflows.advance(MINUTE_MS)
    expect([released(), (await purchase.status(1)).problem.message]).toEqual([
      [],
      expect.stringContaining('onAbort has failed'),
    ])

    check.mockResolvedValue()
    await workflows.advance(HOUR_MS)
    expect([released(), await codeOf(purchase.result(1))]).toEqual([['A1'], 'SHOP_DECLINED'])
  })

  it('stays owed if a deploy removes it, until an operator resolves the run', async () => {
    const { db, workflows, purchase } = await purchases((flow) => flow.waitFor('paid'))
    await purchase.start(1, 'A1')
    await workflows.close()
    await purchase.cancel(1)

    const later = await open(db)
    later.define('purchase', (flow) => flow.waitFor('paid'))
    await later.advance(MINUTE_MS)
    expect(later.problems).toEqual([expect.stringContaining('the definition no longer has one')])

    const operator = await WorkflowOperator.open(db, undefined)
    const key = { name: 'purchase', id: '1' }
    await operator.resolve(
      key,
      (await operator.previewResolve(key, undefined, signal)).key,
      undefined,
      signal,
    )
    expect(await purchase.status(1)).toMatchObject({ state: 'cancelled', onAbort: 'resolved' })
  })

  it('must be a function, and belongs to no schedule', async () => {
    const workflows = await open()
    expect(() => workflows.define('a', () => {}, { onAbort: 'release' })).toThrow('onAbort')
    expect(() => workflows.schedule('b', '0 0 * * *', () => {}, { onAbort() {} })).toThrow('onAbort')
  })
})
