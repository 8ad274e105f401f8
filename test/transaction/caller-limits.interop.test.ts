// How the time limit of a message, a call or a step applies to the transactions that it starts.
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { mqClientError } from '../../src/mq/errors.ts'
import { nodeClock, nodeUnrefTimers } from '../../src/platform/engines/index.ts'
import { ApplicationPool } from '../../src/platform/sql/pool/application-pool.ts'
import { admitted, waitingHolder } from '../../src/platform/sql/pool/holders.ts'
import { connect, openInbox, stepHandler } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { closing } from '../platform/orm/databases.ts'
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
async function outcomeOf(handle) {
  const topic = (await closing(connectApp('embedded:'))).topic('orders')
  let resolve: (outcome: unknown) => void
  const outcome = new Promise((settle) => {
    resolve = settle
  })
  await topic.subscribe(
    'c',
    (message, context) => handle(message, context).then(() => resolve('handled'), resolve),
    { handlerTimeoutMs: LIMIT_MS },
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
    const outcomes = Promise.all([order.result('1'), ...handlers.map(counted).map(outcomeOf)])
    await expect.poll(() => started).toBe(4)

    // The length of the wait is the input.
    await sleep(LIMIT_MS + 200)
    await end()
    expect(await outcomes).toEqual(Array(4).fill('handled'))
  })

  it('counts while the handler holds a connection, and the timeout names the pool', async () => {
    const { inbox } = await openShop(1)
    const inner = inbox.idempotent('inner', async () => {})
    expect(
      await outcomeOf(inbox.idempotent('outer', (message, _, context) => inner(message, context))),
    ).toMatchObject({
      code: 'MQ_HANDLER_TIMEOUT',
      message: expect.stringMatching(/waiting for the pool of .*size 1.*raise its size.*declarePoolReserve/),
    })
  })

  it('causes one warning after a long stall, and one when a caller gives up', async () => {
    const { inbox, occupy } = await openShop(1)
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

    const laterMs = nodeClock.monotonicMs() + 20_000
    const clock = spyOn(nodeClock, 'monotonicMs').mockReturnValue(laterMs)
    await expect.poll(warnings).toHaveLength(1)
    clock.mockRestore()
    giveUp.abort()
    await waiting
    await end()
    expect(warnings()).toEqual([
      expect.stringMatching(/size 1.*declarePoolReserve.*a pool of its own/),
      expect.stringMatching(/gave up: raise its size.*declarePoolReserve/),
    ])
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

  it.each([
    [false, 1_000],
    [true, undefined],
  ])('with outlivesCaller %s has the time limit %s for a loan', async (outlivesCaller, expected) => {
    const { pool } = await openShop(1)
    const limitOf = async () => waitingHolder().timeLimit?.timeoutMs
    const limits = { timeoutMs: 1_000, outlivesCaller }
    expect(await admitted(ApplicationPool.of(pool), 'pool', limitOf, limits)).toBe(expected)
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

it('warns once when nesting has raised the reserve to half of the pool', async () => {
  const { pool, transactions } = await openShop(8)
  const warnings = poolWarnings()
  const nest = (depth) =>
    transactions.run({ independent: true }, (tx) => tx.use(pool).then(() => depth > 1 && nest(depth - 1)))

  await nest(3)
  expect(warnings()).toEqual([])
  await nest(6)
  expect(warnings()).toEqual([
    expect.stringMatching(/pool of pool \(size 8\).*needed 4 .*raise its size.*declarePoolReserve/),
  ])
})
