import { AsyncLocalStorage } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { ConflictException, HttpException } from '@nestjs/common'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { FenbuError } from '../../src/platform/base/index.ts'
import { openInbox } from '../../src/transaction/index.ts'
import { isFenbuError } from '../../src/workflow/index.ts'
import { isAnswer } from '../../src/workflow/worker/failures.ts'
import {
  codeOf,
  DAY_MS,
  Declined,
  HOUR_MS,
  latch,
  memoryDatabase,
  open,
  recordWarnings,
  runOnce,
} from './setup.ts'

describe('a failing step', () => {
  it('keeps the cause of its error, also when the function passes the error on', async () => {
    const refused = new TypeError('fetch failed', { cause: new Error('connect ECONNREFUSED 127.0.0.1:1') })
    const { error, operations } = await runOnce((flow) => flow.step('ship', () => Promise.reject(refused)))

    const stored = {
      name: 'TypeError',
      message: 'fetch failed',
      cause: 'Error: connect ECONNREFUSED 127.0.0.1:1',
    }
    expect([error, operations[0].error]).toEqual([stored, stored])
  })

  it('is retried with one key, and compensated before the function sees its error', async () => {
    const events = []
    const action = ({ metadata }) => {
      events.push(metadata['fenbu-step'])
      throw Object.assign(new TypeError('fetch failed'), { code: 'ECONNRESET' })
    }
    const compensate = (result, { metadata }) => events.push([result, metadata['fenbu-step']])
    const status = await runOnce((flow) =>
      flow.step('扣 款', action, { compensate }).catch((error) => {
        events.push('caught')
        throw error
      }),
    )

    expect(events[0]).toMatch(/^action 1 [\w-]{36}\/%E6%89%A3%20%E6%AC%BE$/)
    expect(events).toEqual([
      ...Array(5).fill(events[0]),
      [undefined, events[0].replace('action', 'cancel')],
      'caught',
    ])
    expect(status).toMatchObject({ state: 'failed', error: { name: 'TypeError', code: 'ECONNRESET' } })
    expect(status.endedAt - status.startedAt).toBeGreaterThanOrEqual((1_000 + 2_000 + 4_000 + 8_000) / 2)
  })

  it.each([
    [Declined('no', { left: 1n }), 1, { code: 'SHOP_DECLINED', data: { left: 1n } }],
    [Declined('no', { retry() {} }), 1, { message: 'no (its data cannot be stored)' }],
    [new ConflictException('sold out'), 1, { code: 'RPC_HTTP_EXCEPTION', data: { status: 409 } }],
    [new HttpException('slow down', 429), 5, { data: { status: 429 } }],
    ['a text', 5, { message: 'a text' }],
    [undefined, 5, { message: 'undefined' }],
  ])('that throws %s makes %i attempts', async (thrown, failures, error) => {
    const status = await runOnce((flow) => flow.step('charge', () => Promise.reject(thrown)))
    expect(status).toMatchObject({ state: 'failed', error, operations: [{ failures }] })
  })

  it("is retried after any of fenbu's own errors but an HTTP answer", () => {
    const codes = readFileSync('docs/reference/errors.md', 'utf8').match(/(?<=^\| `)[A-Z_]+(?=`)/gm)
    expect(codes.filter((code) => isAnswer(new FenbuError(code, 'unknown', '')))).toEqual([
      'RPC_HTTP_EXCEPTION',
    ])
  })

  it('has its signal aborted at the timeout, and is compensated only when its action has ended', async () => {
    const workflows = await open()
    const events = []
    const ended = latch()
    const action = ({ signal }) => ended.then(() => events.push(signal.reason.code))
    const options = { timeoutMs: 1_000, retry: { attempts: 1 }, compensate: () => events.push('compensated') }
    const order = workflows.define('order', (flow) => flow.step('slow', action, options))

    await order.start(1)
    await expect.poll(async () => (await order.status(1)).operations[0]?.state).toBe('failed')
    ended.resolve()
    expect([await codeOf(order.result(1)), ...events]).toEqual([
      'WORKFLOW_TIMEOUT',
      'WORKFLOW_TIMEOUT',
      'compensated',
    ])
  })

  it('is compensated even if its action never ends', async () => {
    const options = { timeoutMs: 1, retry: { attempts: 1 }, compensate() {} }
    const status = await runOnce((flow) => flow.step('hung', latch, options), { leaseMs: 100 })
    expect(status).toMatchObject({ state: 'failed', operations: [{ compensation: 'done' }] })
  })
})

describe('a guarded step', () => {
  async function openStock() {
    const db = memoryDatabase()
    db.exec('create table moved (pieces int)')
    const inbox = await openInbox(db)
    onTestFinished(() => inbox.close())
    const move = inbox.guarded(async (tx, pieces) => void tx.exec(`insert into moved values (${pieces})`))
    return {
      move,
      moves: () =>
        db
          .prepare('select pieces from moved')
          .all()
          .map(({ pieces }) => pieces),
    }
  }

  it('whose reply is lost is compensated and repeated, and a remote defined error is not retried', async () => {
    const { move, moves } = await openStock()
    await using app = await connect('embedded:')
    await app.provide('stock', {
      take: () => move(-1),
      putBack: () => move(1),
      refuse: () => Promise.reject(Declined('no', 7)),
    })
    const stock = app.service('stock', { timeoutMs: 60_000 })

    const take = async (call) => {
      await stock.with(call).take()
      if (moves().length === 1) throw new Error('the reply was lost')
    }
    const status = await runOnce(async (flow) => {
      await flow.step('take', take, { compensate: (_, call) => stock.with(call).putBack() })
      const error = await flow.step('refuse', (call) => stock.with(call).refuse()).catch((thrown) => thrown)
      return isFenbuError(error, 'SHOP_DECLINED') && error.data
    })

    expect(status).toMatchObject({ result: 7, operations: [{ failures: 2 }, { failures: 1 }] })
    expect(moves()).toEqual([-1, 1, -1])
  })

  it.each(['remote', 'local'])(
    'with two %s guarded calls makes the run stuck, instead of dropping one of them',
    async (kind) => {
      const { move, moves } = await openStock()
      await using app = await connect('embedded:')
      await app.provide('stock', { move })
      const stock = app.service('stock', { timeoutMs: 60_000 })

      const takeBoth = async (call) => {
        for (const pieces of [-1, -2])
          await (kind === 'local'
            ? move(pieces)
            : stock
                .with(call)
                .move(pieces)
                .catch(() => {}))
      }
      const status = await runOnce((flow) => flow.step('take', takeBoth))
      expect([status.problem.message, moves()]).toEqual([expect.stringContaining('its own step'), [-1]])
    },
  )

  it('without a compensation makes the run stuck if its result is lost', async () => {
    const { move, moves } = await openStock()
    const status = await runOnce((flow) =>
      flow.step('take', () => move(-1).then(() => Promise.reject(new Error('lost')))),
    )
    expect([status.problem.code, moves()]).toEqual(['WORKFLOW_RESULT_LOST', [-1]])
  })

  it.each([
    [true, { problem: { code: 'WORKFLOW_STEP_EXPIRED' }, operations: [{ compensation: 'declared' }, {}] }],
    [false, { state: 'failed', operations: [{ compensation: 'done' }, {}] }],
  ])('is compensated after 30 days only if it has no barrier (guarded: %s)', async (guarded, expected) => {
    const run = async (flow) => {
      await flow.step('reserve', () => {}, { guarded, compensate() {} })
      await flow.sleep('trial', 30 * DAY_MS)
      throw Declined('no')
    }
    expect(await runOnce(run, {}, 30 * DAY_MS + HOUR_MS)).toMatchObject(expected)
  })
})

describe('a compensation', () => {
  it('that fails holds back the earlier ones, is reported, and is retried until it succeeds', async () => {
    recordWarnings()
    const workflows = await open()
    const undone = []
    let isDown = true
    const order = workflows.define('order', async (flow) => {
      await flow.step('a', () => 'a', { compensate: (result) => undone.push(result) })
      await flow.step('b', () => 'b', {
        compensate: (result) => (isDown ? Promise.reject(Declined('down')) : undone.push(result)),
      })
      await flow.step('c', () => 'c', { compensate: (result) => undone.push(result) })
      throw new Error('unpaid')
    })

    await order.start(1)
    await workflows.advance(HOUR_MS)
    expect([undone, workflows.problems]).toEqual([['c'], [expect.stringMatching(/step "b".*down/)]])
    expect(await codeOf(order.cancel(1))).toBe('WORKFLOW_TOO_LATE')

    isDown = false
    await workflows.advance(HOUR_MS)
    await expect(order.result(1)).rejects.toThrow('unpaid')
    expect([undone, workflows.problems]).toEqual([
      ['c', 'b', 'a'],
      [expect.stringContaining('has failed: Error: unpaid')],
    ])
  })

  it('covers the step that was running when the run was cancelled, and no later step begins', async () => {
    const workflows = await open()
    const events = []
    const order = workflows.define('order', async (flow) => {
      await flow.step('a', () => order.cancel(1).then(() => 'a'), {
        compensate: (result) => events.push(result),
      })
      await flow.step('b', () => events.push('b'), { compensate: () => events.push('undo b') })
    })

    await order.start(1)
    expect([await codeOf(order.result(1)), await codeOf(order.cancel(1)), events]).toEqual([
      'WORKFLOW_CANCELLED',
      'succeeded',
      ['a'],
    ])
  })

  it('sees the variables of the function after a cancellation, as it does after a failure', async () => {
    const workflows = await open()
    const undone = []
    const order = workflows.define('order', async (flow) => {
      const hold = await flow.step('reserve', () => 'hold', { compensate: () => undone.push(hold, payment) })
      const payment = await flow.waitFor('paid')
      await flow.sleep('cooling-off', DAY_MS)
    })

    await order.start(1)
    await order.signal(1, 'paid', 5)
    await workflows.advance(0)
    await order.cancel(1)
    await workflows.advance(0)
    expect(undone).toEqual(['hold', 5])
  })
})

it('a run starts in an empty async context, and its operations run in that of the function', async () => {
  const tenant = new AsyncLocalStorage()
  onTestFinished(() => tenant.disable())
  const read = () => tenant.getStore()
  const run = async (flow) => [
    await flow.step('outside', read),
    await tenant.run('a', () => flow.step('inside', read)),
    await tenant.run('b', () => flow.transaction('inside', read)),
  ]
  expect((await tenant.run('starter', () => runOnce(run))).result).toEqual([undefined, 'a', 'b'])
})
