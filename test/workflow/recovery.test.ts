import { describe, expect, it, vi } from 'vitest'
import { defineError } from '../../src/rpc/index.ts'
import {
  codeOf,
  DAY_MS,
  Declined,
  HOUR_MS,
  MINUTE_MS,
  memoryDatabase,
  open,
  recordLog,
  runOnce,
} from './setup.ts'

const STUCK = { retry: { exhausted: 'stuck' } }
const NEVER = '0 0 29 2 *'
const typo = () => Promise.reject(new Error('typo'))

describe("exhausted: 'stuck'", () => {
  it.each([
    ['step', STUCK, {}],
    ['transaction', { retry: { attempts: 5 } }, STUCK],
  ])(
    'keeps the run of a failing %s until the fix, with a growing backoff',
    async (kind, ofOperation, ofDefinition) => {
      recordLog()
      const workflows = await open()
      const refunds = []
      let mail = typo
      const fulfil = async (flow) => {
        await flow.step('charge', () => {}, { compensate: () => refunds.push(flow.id) })
        return flow[kind]('mail', () => mail(), ofOperation)
      }
      const order = workflows.define('order', fulfil, ofDefinition)
      for (const id of ['kept', 'cancelled']) await order.start(id)
      await workflows.advance(10 * MINUTE_MS)
      await order.cancel('cancelled')
      await workflows.advance(0)

      expect(workflows.problems).toEqual([
        expect.stringMatching(/"kept".*WORKFLOW_RETRIES_EXHAUSTED.*"mail".*typo/),
      ])
      expect((await order.status('kept')).operations[1].failures).toBeLessThan(20)
      mail = () => 'sent'
      await workflows.advance(10 * MINUTE_MS)
      expect([await order.result('kept'), refunds, workflows.problems]).toEqual(['sent', ['cancelled'], []])
    },
  )

  it('lets a declared error, and a step that chooses to fail, reach the function', async () => {
    const workflows = await open()
    const fulfil = async (flow) => [
      await codeOf(flow.step('charge', () => Promise.reject(Declined('no')), { retry: { attempts: 1 } })),
      await flow.step('mail', typo, { retry: { exhausted: 'fail' } }).catch(() => 'caught'),
    ]
    const order = workflows.define('order', fulfil, STUCK)
    await order.start(1)
    await workflows.advance(MINUTE_MS)
    expect((await order.status(1)).result).toEqual(['SHOP_DECLINED', 'caught'])
    expect(() => workflows.define('other', fulfil, { retry: { exhausted: 'wait' } })).toThrow(
      'retry.exhausted',
    )
  })
})

describe('restart', () => {
  it('continues at the failed step, with fresh attempts, the same key and the same signals', async () => {
    const workflows = await open()
    const keys = []
    let charges = 0
    const order = workflows.define('order', async (flow) => {
      await flow.step('charge', () => ++charges)
      await flow.step('mail', ({ metadata }) => keys.push(metadata['fenbu-step']) < 10 && typo())
      return flow.waitFor('address')
    })
    recordLog()
    await order.start(1)
    await order.signal(1, 'address', '上海')
    await workflows.advance(MINUTE_MS)
    await order.restart(1)
    await workflows.advance(MINUTE_MS)

    expect([await order.result(1), charges, keys.length, new Set(keys).size, workflows.problems]).toEqual([
      '上海',
      1,
      10,
      1,
      [],
    ])
  })

  it('refuses a run that has not failed, or has compensated its step after a declared error', async () => {
    const workflows = await open()
    const order = workflows.define('order', async (flow) => {
      if (flow.id === 'compensated')
        await flow.step('charge', () => Promise.reject(Declined('no')), { compensate() {} })
      if (flow.id !== 'completed') await flow.waitFor('paid')
    })
    const ids = ['compensated', 'completed', 'cancelled', 'unfinished']
    for (const id of ids) await order.start(id)
    await order.cancel('cancelled')
    await workflows.advance(MINUTE_MS)

    for (const id of ids)
      await expect(order.restart(id)).rejects.toMatchObject({
        code: 'WORKFLOW_NOT_RESTARTABLE',
        message: expect.stringMatching(`because .*${id}`),
      })
    expect(await codeOf(order.restart('unknown'))).toBe('WORKFLOW_NOT_FOUND')
  })
})

describe('without the option exhausted', () => {
  const compensate = () => {}

  it.each([
    ['a compensated step', 'stuck', (flow) => flow.step('charge', () => {}, { compensate })],
    ['a compensated transaction', 'stuck', (flow) => flow.transaction('charge', () => {}, { compensate })],
    ['a start with onAbort', 'stuck', () => {}, { onAbort() {} }],
    ['a step without a compensation', 'failed', (flow) => flow.step('charge', () => {})],
    [
      'a failed step that was compensated',
      'failed',
      (flow) => flow.step('charge', typo, { compensate }).catch(() => {}),
    ],
  ])(
    'a step that uses up its attempts after %s makes the run %s, and it can continue',
    async (_, state, first, options) => {
      recordLog()
      const workflows = await open()
      const ship = vi.fn(typo)
      const run = async (flow) => {
        await first(flow)
        return flow.step('ship', () => ship())
      }
      const order = workflows.define('order', run, options)
      await order.start(1)
      await workflows.advance(MINUTE_MS)
      expect((await order.status(1)).state).toBe(state)

      ship.mockReturnValue('shipped')
      if (state === 'failed') await order.restart(1)
      await workflows.advance(HOUR_MS)
      expect(await order.result(1)).toBe('shipped')
    },
  )

  it('a first step fails and is compensated, and a restart repeats it with a new key, unless it follows a signal', async () => {
    recordLog()
    const workflows = await open()
    const [keys, undone, charge] = [new Set(), [], vi.fn(typo)]
    const order = workflows.define('order', async (flow) => {
      if (flow.id === 'paid') await flow.waitFor('paid')
      const action = ({ metadata }) => keys.add(metadata['fenbu-step']) && charge()
      return flow.step('charge', action, { compensate: () => undone.push(flow.id) })
    })
    await order.startAll([['first'], ['paid']])
    await order.signal('paid', 'paid', true)
    await workflows.advance(MINUTE_MS)

    charge.mockReturnValue('charged')
    await order.restart('first')
    expect(await codeOf(order.restart('paid'))).toBe('WORKFLOW_NOT_RESTARTABLE')
    expect([await order.result('first'), keys.size, undone.toSorted()]).toEqual([
      'charged',
      3,
      ['first', 'paid'],
    ])
  })
})

it('trigger runs a job once for a given time, and refuses a time in the future', async () => {
  const workflows = await open()
  const ticks = []
  const report = workflows.schedule('report', NEVER, (_, { at }) => ticks.push(at), { catchUpMs: 0 })
  const at = new Date('2020-01-01')
  for (const _ of [1, 2]) await report.result(await report.trigger({ at }))
  expect(ticks).toEqual([at])

  for (const options of [
    { at: new Date(Date.now() + HOUR_MS) },
    { at: new Date(Number.NaN) },
    { at: '2020' },
  ])
    expect(await codeOf(report.trigger(options))).toBe('OPTION_INVALID')
})

it('a handle starts the runs and ticks of another service, and executes none', async () => {
  const db = memoryDatabase()
  const shop = await open(db)
  shop.define('own', () => {})
  const order = shop.handle('order', { version: 2 })
  await order.start(1, 'HHKB')
  for (const other of [order, shop.handle('report')])
    expect(await codeOf(other.trigger())).toBe('WORKFLOW_NOT_FOUND')
  const tick = await shop.handle('report', { version: 3 }).trigger()
  await shop.advance(0)
  expect((await order.status(1)).state).toBe('queued')

  const warehouse = await open(db)
  warehouse.define('order', (_, item) => item, { version: 2 })
  const report = warehouse.schedule('report', NEVER, () => {}, { version: 3, catchUpMs: 0 })
  expect(await order.result(1)).toBe('HHKB')
  await report.result(tick)
  expect((await report.status(await shop.handle('report').trigger())).version).toBe(3)
})

describe('problems', () => {
  it('names an unexpected failure for an hour, and no declared error or cancellation', async () => {
    const workflows = await open()
    const Expired = defineError('SESSION_OF_CART_EXPIRED')
    const endings = {
      bug: (flow) => flow.step('mail', typo),
      declared: () => Promise.reject(Declined('no')),
      'declared in a step': (flow) => flow.step('charge', () => Promise.reject(Expired('no'))),
      cancelled: (flow) => flow.waitFor('paid'),
    }
    const order = workflows.define('order', (flow) => endings[flow.id](flow))
    for (const id of Object.keys(endings)) await order.start(id)
    await order.cancel('cancelled')

    await workflows.advance(59 * MINUTE_MS)
    expect(workflows.problems).toEqual(['the run "bug" of "order" has failed: Error: typo'])
    await workflows.advance(2 * MINUTE_MS)
    expect(workflows.problems).toEqual([])
  })

  it('names a failed tick for an earlier time, also after a later tick has succeeded', async () => {
    recordLog()
    const workflows = await open()
    let work = typo
    const report = workflows.schedule('report', NEVER, () => work(), { catchUpMs: 0 })
    const problemsAfter = async (started) => {
      await started
      await workflows.advance(MINUTE_MS)
      return workflows.problems.length
    }
    expect(await problemsAfter(report.trigger({ at: new Date('2020-01-01') }))).toBe(1)
    const id = await report.trigger()
    await workflows.advance(2 * HOUR_MS)
    work = () => {}
    expect(await problemsAfter(report.trigger())).toBe(0)

    work = typo
    expect(await problemsAfter(report.trigger({ at: new Date('2020-01-02') }))).toBe(1)
    expect(await problemsAfter(report.restart(id))).toBe(2)
  })

  it('names a schedule until a tick succeeds, also while later ticks are skipped or unfinished', async () => {
    recordLog()
    const workflows = await open()
    let work = typo
    workflows.schedule(
      'report',
      '0 * * * *',
      (flow) => flow.sleep('long', 5.5 * HOUR_MS).then(() => work()),
      { catchUpMs: 0 },
    )
    await workflows.advance(11 * HOUR_MS)
    expect(workflows.problems).toEqual([expect.stringMatching(/schedule "report".*typo/)])

    work = () => {}
    await workflows.advance(2 * HOUR_MS)
    expect(workflows.problems).toEqual([])
  })
})

it('a step that is too old to be compensated shows the option that allows it', async () => {
  const subscription = (guarded) => async (flow) => {
    await flow.step('grant', () => {}, { compensate() {}, guarded })
    await flow.sleep('month', 30 * DAY_MS)
    throw Declined('unpaid')
  }
  const after = (guarded) => runOnce(subscription(guarded), {}, 30 * DAY_MS + MINUTE_MS)
  expect((await after(true)).problem.message).toContain('{ compensate, guarded: false }')
  expect((await after(false)).state).toBe('failed')
})

it('a value that cannot be stored is named by its path', async () => {
  const order = (await open()).handle('order')
  const cycle = { lines: [{}] }
  cycle.lines[0].order = cycle
  const values = {
    '[1].reason is of the type Error': await Promise.allSettled([1, typo()]),
    'lines[0].order refers to an object that contains it': cycle,
    '[key 0].values()[0][0] is of the type Function': { 'on end': new Map([['a', new Set([() => {}])]]) },
    'body has the key __proto__': { body: JSON.parse('{"__proto__":1}') },
    'a getter or the toJSON of cart has thrown': { cart: { toJSON: () => null.total } },
    'it is of the type Symbol': Symbol(),
  }
  for (const [text, value] of Object.entries(values))
    await expect(order.start(1, value)).rejects.toThrow(`because ${text}`)
})
