// How the time limit of a message, a call or a step applies to the transactions that it starts.
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { mqClientError } from '../../src/mq/errors.ts'
import { nodeUnrefTimers } from '../../src/platform/host/index.ts'
import { ApplicationPool } from '../../src/sql/pool/application-pool.ts'
import { connect, openInbox, stepHandler } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { closing } from '../sql/clients/databases.ts'
import { gate } from './manual-timeout.ts'
import { openPgPool } from './pools.ts'

const LIMIT_MS = 1_500
const headersOf = (operation) => ({ 'fenbu-step': `${operation} 1 order` })
const deliver = (guarded, operation, signal?) =>
  stepHandler(guarded)({}, { messageId: 'm', headers: headersOf(operation), signal })

async function openShop(max) {
  const { url } = await sharedPostgres()
  const pool = await openPgPool({ connectionString: url, max })
  const inbox = await closing(openInbox(pool))
  const transactions = await closing(connect({ log: url, databases: { pool } }))
  await transactions.idempotent('first', pool, async () => {})(0, { messageId: 'm' })

  /** Holds a connection until the returned function is called. */
  const occupy = async () => {
    const begun = gate()
    const ending = gate()
    const hold = () => {
      begun.open()
      return ending.opened
    }
    const ended = inbox.idempotent('holder', hold)(0, { messageId: 'm' })
    onTestFinished(ending.open)
    await begun.opened
    return () => Promise.all([ending.open(), ended])
  }
  return { url, pool, inbox, transactions, occupy }
}

/** Sends one message, and resolves with 'handled' or the handler's error. */
async function outcomeOf(handle, handlerTimeoutMs = LIMIT_MS) {
  const topic = (await closing(connectApp('embedded:'))).topic('orders')
  let resolve: (outcome: unknown) => void
  const outcome = new Promise((settle) => {
    resolve = settle
  })
  await topic.subscribe(
    'c',
    (message, context) => handle(message, context).then(() => resolve('handled'), resolve),
    { handlerTimeoutMs },
  )
  await topic.publish(1, { headers: headersOf('action') })
  return outcome
}

function spyOn(object, method) {
  const spy = vi.spyOn(object, method)
  onTestFinished(() => spy.mockRestore())
  return spy
}

function poolWarnings() {
  const { mock } = spyOn(process, 'emitWarning').mockImplementation(() => {})
  return () => mock.calls.filter(([, options]) => options?.type === 'FenbuPool').map(([text]) => text)
}

describe('a wait for admission', () => {
  it('does not count towards the time limit of a handler or a workflow step', async () => {
    const { url, pool, inbox, transactions, occupy } = await openShop(1)
    const workflows = await closing(openWorkflows(await openPgPool({ connectionString: url })))
    const work = async () => 'handled'
    let started = 0
    const counted =
      (handle) =>
      (...values) => {
        started++
        return handle(...values)
      }
    const order = workflows.define('order', (flow) =>
      flow.step('write', counted(inbox.guarded(work)), { timeoutMs: LIMIT_MS, retry: { attempts: 1 } }),
    )
    const handlers = [
      inbox.idempotent('a', work),
      transactions.idempotent('b', pool, work),
      stepHandler(inbox.guarded(work)),
    ]

    const end = await occupy()
    await order.start('1', null)
    const outcomes = Promise.all([order.result('1'), ...handlers.map((handle) => outcomeOf(counted(handle)))])
    await expect.poll(() => started).toBe(4)

    // The length of the wait is the input.
    await sleep(LIMIT_MS + 200)
    await end()
    expect(await outcomes).toEqual(Array(4).fill('handled'))
  })

  it('counts while the handler holds a connection, and the timeout names the pool', async () => {
    const { inbox, occupy } = await openShop(4)
    const end = await occupy()
    const inner = inbox.idempotent('inner', async () => {})
    const around = (handle, name) => inbox.idempotent(name, (message, _, context) => handle(message, context))
    expect(await outcomeOf(['a', 'b', 'c'].reduce(around, inner))).toMatchObject({
      code: 'MQ_HANDLER_TIMEOUT',
      message: expect.stringMatching(/waiting for the pool of .*size 4.*raise its size.*declarePoolReserve/),
    })
    await end()
  })

  it('causes one warning when callers give up', async () => {
    const { pool, inbox, occupy } = await openShop(1)
    const warnings = poolWarnings()
    const end = await occupy()
    const giveUp = new AbortController()
    const waiting = Promise.allSettled(
      [1, 2].map(() =>
        deliver(
          inbox.guarded(async () => {}),
          'action',
          giveUp.signal,
        ),
      ),
    )

    await expect.poll(() => ApplicationPool.of(pool).admission.waiting.size).toBe(2)
    giveUp.abort()
    await waiting
    await end()
    expect(warnings()).toEqual([expect.stringMatching(/gave up: raise its size.*declarePoolReserve/)])
  })

  it('causes no warning when a consumer loses its broker', async () => {
    const { pool, inbox, occupy } = await openShop(1)
    const { admission } = ApplicationPool.of(pool)
    const warnings = poolWarnings()
    const end = await occupy()
    const lost = new AbortController()
    const waiting = inbox.idempotent('c', async () => {})(0, { messageId: 'm', signal: lost.signal })
    await expect.poll(() => admission.waiting.size).toBe(1)

    lost.abort(mqClientError('MQ_CONNECTION_LOST', 'the broker restarts'))
    await expect(waiting).rejects.toMatchObject({ code: 'MQ_CONNECTION_LOST' })
    await end()
    expect(warnings()).toEqual([])
  })
})

describe.each(['cancel', 'confirm'])('a guarded %s whose caller gives up', (operation) => {
  /** Leaves a first attempt running until `ending` opens. Each attempt returns at once after that one. */
  async function abandon(guarded) {
    await deliver(
      guarded(async () => {}),
      'action',
    )
    const ending = gate()
    const giveUp = new AbortController()
    const work = vi.fn(async () => {}).mockImplementationOnce(() => ending.opened)
    const first = deliver(guarded(work), operation, giveUp.signal)
    await expect.poll(() => work).toHaveBeenCalled()
    giveUp.abort()
    return { first, ending, work, retry: (signal?) => deliver(guarded(work), operation, signal) }
  }

  it.each(['inbox', 'transactions'])(
    'commits, and its retries wait without a connection: %s',
    async (kind) => {
      const { pool, inbox, transactions } = await openShop(10)
      const { first, ending, work, retry } = await abandon((each) =>
        kind === 'inbox' ? inbox.guarded(each) : transactions.guarded(pool, each),
      )

      await expect(retry(AbortSignal.timeout(100))).rejects.toThrow('timeout')
      await expect.poll(() => pool.totalCount - pool.idleCount).toBe(1)
      await Promise.all([first, retry(), ending.open()])
      expect(work).toHaveBeenCalledTimes(1)
    },
  )

  it('is rolled back by an inbox 30 s later', async () => {
    const { inbox } = await openShop(10)
    const timers = spyOn(nodeUnrefTimers, 'after')
    const { first, work, retry } = await abandon((each) => inbox.guarded(each))

    const [, expire] = timers.mock.calls.findLast(([delayMs]) => delayMs === 30_000)
    expire()
    await expect(first).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await retry()
    expect(work).toHaveBeenCalledTimes(2)
  })
})

it('ignores the signal of an HTTP request that is passed to a stepHandler', async () => {
  const { inbox } = await openShop(10)
  const work = vi.fn(async () => {})
  await stepHandler(inbox.guarded(work))({}, { headers: headersOf('action'), signal: AbortSignal.abort() })
  expect(work).toHaveBeenCalledTimes(1)
})

describe('the time limit of an inbox transaction', () => {
  /** Returns the actions of the timers that the inbox has set for a delay. */
  function timersOf() {
    const { mock } = spyOn(nodeUnrefTimers, 'after')
    return (delayMs) =>
      mock.calls
        .filter(([ms, action]) => ms === delayMs && /timedOut/.test(action))
        .map(([, action]) => action)
  }

  /** A handler that writes a row and then never ends. */
  function hanging() {
    const begun = gate()
    const work = async (tx) => {
      await tx.query('insert into item values (1)')
      begun.open()
      await new Promise(() => {})
    }
    return { work, begun: begun.opened }
  }

  it.each([
    ['a message', (inbox, work) => inbox.idempotent('c', (_, tx) => work(tx))(0, { messageId: 'm' })],
    ['a guarded action', (inbox, work) => deliver(inbox.guarded(work), 'action')],
    [
      'a guarded cancel',
      async (inbox, work) => {
        await deliver(
          inbox.guarded(async () => {}),
          'action',
        )
        await deliver(inbox.guarded(work), 'cancel')
      },
    ],
  ])('rolls back %s without a limit after 60 s, and frees its connection', async (_, start) => {
    const { pool, inbox } = await openShop(1)
    await pool.query('create table item (id int)')
    const timers = timersOf()
    const { work, begun } = hanging()
    const outcome = start(inbox, work)
    await begun

    timers(60_000).at(-1)()
    await expect(outcome).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringMatching(/within 60000 ms.*handlerTimeoutMs/),
    })
    expect((await pool.query('select from item')).rowCount).toBe(0)
  })

  it('starts at the admission', async () => {
    const { pool, inbox, occupy } = await openShop(1)
    const end = await occupy()
    const timers = timersOf()
    const waiting = inbox.idempotent('c', async () => {})(0, { messageId: 'm' })
    await expect.poll(() => ApplicationPool.of(pool).admission.waiting.size).toBe(1)
    expect(timers(60_000)).toHaveLength(0)

    await Promise.all([end(), waiting])
    expect(timers(60_000)).toHaveLength(1)
  })

  it('is the handlerTimeoutMs of the consumer, if that is longer', async () => {
    const { inbox } = await openShop(1)
    const timers = timersOf()
    expect(
      await outcomeOf(
        inbox.idempotent('c', async () => {}),
        300_000,
      ),
    ).toBe('handled')
    expect([timers(60_000).length, timers(300_000).length]).toEqual([0, 1])
  })

  it('also ends a transaction that its message handler has not awaited', async () => {
    const { pool, inbox } = await openShop(1)
    await pool.query('create table item (id int)')
    const timers = timersOf()
    const { work, begun } = hanging()
    const handle = inbox.idempotent('c', (_, tx) => work(tx))
    let outcome: Promise<void>
    await outcomeOf(async (message, context) => {
      outcome = handle(message, context)
      await begun
    }, 30_000)

    timers(60_000).at(-1)()
    await expect(outcome).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect((await pool.query('select from item')).rowCount).toBe(0)
  })
})
