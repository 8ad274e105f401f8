import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRpcClient, currentCall, isFenbuError } from '../../src/rpc/index.ts'
import { NODE_WORLD, type TransactionWorld } from '../../src/sql/world.ts'
import { STUCK_CHANNEL, type Step } from '../../src/transaction/index.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { MemoryRegistry, serve } from '../rpc/fixture.ts'
import { gate } from './manual-timeout.ts'
import { SimpleDatabase } from './simple-database.ts'
import { SimpleDecisions } from './simple-decisions.ts'

const WAIT = { timeout: 30_000 }
/** Shortens all delays. */
const QUICK: TransactionWorld = {
  ...NODE_WORLD,
  timers: { after: (ms, action) => NODE_WORLD.timers.after(ms / 50, action) },
}

interface Line {
  readonly sku: string
}

/** One process of a shop, and its steps. */
interface Process {
  readonly transactions: Transactions
  /** A TCC step: reserves first, and is confirmed or cancelled later. */
  readonly reserve: Step<Line, string>
  /** Is done at once. */
  readonly charge: Step<Line, string>
}

class Shop {
  readonly decisions = new SimpleDecisions()
  readonly orders = new SimpleDatabase('orders')
  readonly stock = new SimpleDatabase('stock')
  /** What the functions of steps were called with, in whatever process. */
  readonly done: string[] = []
  /** Called before each function of a step, which throws what this throws. */
  onCall: (call: string) => void | Promise<void> = () => {}

  async start(): Promise<Process> {
    const databases = new Map([this.orders, this.stock].map((database) => [database.handle, database]))
    const times = { timeoutMs: 600_000, lockTimeoutMs: 1_000, commitTimeoutMs: 600_000, leaseMs: 100 }
    const options = { log: '', databases: {}, topics: new Map(), ...times }
    const transactions = new Transactions(this.decisions, databases, options, QUICK)
    onTestFinished(() => transactions.close())
    const does =
      (what: string) =>
      async ({ sku }: Line): Promise<string> => {
        await this.onCall(`${what} ${sku}`)
        this.done.push(`${what} ${sku}`)
        return `${what} was done`
      }
    const reserve = transactions.step('reserve', {
      action: does('reserve'),
      confirm: does('hand out'),
      cancel: does('put back'),
    })
    const charge = transactions.step('charge', { action: does('charge'), cancel: does('refund') })
    await transactions.open()
    return { transactions, reserve, charge }
  }
}

describe('steps of a transaction', () => {
  it('are done in turn, and those that only reserved are confirmed once all are done', async () => {
    const shop = new Shop()
    const { transactions, reserve, charge } = await shop.start()
    const result = await transactions.run(async (tx) => {
      const reserved = await tx.call(reserve, { sku: 'tea' })
      return [reserved, await tx.call(charge, { sku: 'tea' })]
    })
    expect(result).toEqual(['reserve was done', 'charge was done'])
    expect(shop.done).toEqual(['reserve tea', 'charge tea', 'hand out tea'])
    await vi.waitFor(async () => expect(await shop.decisions.sagas.waiting()).toEqual([]), WAIT)
  })

  it('are undone, the last one first, if the function throws', async () => {
    const shop = new Shop()
    const { transactions, reserve, charge } = await shop.start()
    const soldOut = new Error('sold out')
    const run = transactions.run(async (tx) => {
      await tx.call(reserve, { sku: 'tea' })
      await tx.call(charge, { sku: 'tea' })
      throw soldOut
    })
    await expect(run).rejects.toBe(soldOut)
    expect(shop.done).toEqual(['reserve tea', 'charge tea', 'refund tea', 'put back tea'])
  })

  it('are undone also if one of them has failed and the function goes on, since it may have been done', async () => {
    const shop = new Shop()
    const { transactions, reserve, charge } = await shop.start()
    shop.onCall = (call) => {
      if (call === 'charge tea') throw new Error('no money')
    }
    const run = transactions.run(async (tx) => {
      await tx.call(reserve, { sku: 'tea' })
      await tx.call(charge, { sku: 'tea' }).catch(() => {})
    })
    await expect(run).rejects.toMatchObject({
      code: 'TX_ABORTED',
      outcome: 'not-executed',
      message: expect.stringContaining('no money'),
    })
    expect(shop.done).toEqual(['reserve tea', 'refund tea', 'put back tea'])
  })

  it('are undone if the function did not wait for them, and not before they have ended', async () => {
    const shop = new Shop()
    const { transactions, charge } = await shop.start()
    const [begun, paid] = [gate(), gate()]
    shop.onCall = async (call) => {
      if (call !== 'charge tea') return
      begun.open()
      await paid.opened
    }
    const run = transactions.run(async (tx) => {
      void tx.call(charge, { sku: 'tea' })
      await begun.opened
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    await new Promise(setImmediate)
    paid.open()
    await vi.waitFor(() => expect(shop.done).toEqual(['charge tea', 'refund tea']), WAIT)
  })

  it('do not begin if the transaction has ended while they were being logged', async () => {
    const shop = new Shop()
    const { transactions, charge } = await shop.start()
    const [writing, written] = [gate(), gate()]
    shop.decisions.sagas.onWrite = (method) => {
      writing.open()
      return method === 'add' ? written.opened : undefined
    }
    let called: Promise<unknown> | undefined
    const run = transactions.run(async (tx) => {
      called = tx.call(charge, { sku: 'tea' }).catch(({ code }) => code)
      await writing.opened
      throw new Error('sold out')
    })
    await expect(run).rejects.toThrow('sold out')
    written.open()
    expect(await called).toBe('TX_OVER')
    await vi.waitFor(() => expect(shop.done).toEqual(['refund tea']), WAIT)
  })

  it('begin only after they are logged', async () => {
    const shop = new Shop()
    const { transactions, charge } = await shop.start()
    shop.decisions.sagas.onWrite = (method) => {
      if (method === 'add') throw new Error('the log is away')
    }
    const run = transactions.run((tx) => tx.call(charge, { sku: 'tea' }))
    await expect(run).rejects.toThrow('the log is away')
    expect(shop.done).toEqual([])
  })

  it('are retried until they succeed, and each failure is published', async () => {
    const shop = new Shop()
    const { transactions, reserve } = await shop.start()
    const published: unknown[] = []
    const listener = (message: unknown): void => void published.push(message)
    subscribe(STUCK_CHANNEL, listener)
    onTestFinished(() => void unsubscribe(STUCK_CHANNEL, listener))
    let isAway = true
    shop.onCall = (call) => {
      if (call === 'hand out tea' && isAway) throw new Error('service is down')
    }
    const gid = await transactions.run(async (tx) => {
      await tx.call(reserve, { sku: 'tea' })
      return tx.gid
    })
    const problem = 'confirm of reserve: Error: service is down'
    expect(transactions.problems).toEqual([`steps of ${gid} wait: ${problem}`])
    expect(published).toEqual([{ gid, step: 'reserve', decision: 'confirm', attempt: 1, problem }])
    shop.decisions.sagas.nowMs += 60_000
    await vi.waitFor(() => expect(published).toHaveLength(2), WAIT)
    isAway = false
    shop.decisions.sagas.nowMs += 60_000
    await vi.waitFor(() => expect(shop.done).toEqual(['reserve tea', 'hand out tea']), WAIT)
    expect(transactions.problems).toEqual([])
  })

  it('are settled outside of the RPC call that ran them, whose deadline may have passed', async () => {
    const shop = new Shop()
    const { transactions, charge } = await shop.start()
    const calls: string[] = []
    shop.onCall = () => {
      try {
        calls.push(currentCall().method)
      } catch (error) {
        calls.push(isFenbuError(error) ? error.code : String(error))
      }
    }
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('shop', {
      buy: () =>
        transactions.run(async (tx) => {
          await tx.call(charge, { sku: 'tea' })
          throw new Error('sold out')
        }),
    })
    const client = createRpcClient({ registry, timeoutMs: 10_000 })
    onTestFinished(() => client.close())
    await expect(client.invoke('shop', 'buy', [])).rejects.toThrow('shop.buy failed')
    expect(shop.done).toEqual(['charge tea', 'refund tea'])
    expect(calls).toEqual(['buy', 'RPC_NO_CURRENT_CALL'])
  })

  it('are undone by another process if theirs is gone', async () => {
    const shop = new Shop()
    const gone = await shop.start()
    let hasWoken = (): void => {}
    const sleep = new Promise<void>((resolve) => {
      hasWoken = resolve
    })
    const run = gone.transactions.run(async (tx) => {
      await tx.call(gone.reserve, { sku: 'tea' })
      await sleep
    })
    const refused = expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    await vi.waitFor(() => expect(shop.done).toEqual(['reserve tea']), WAIT)
    shop.decisions.abandon()
    await shop.start()
    await vi.waitFor(() => expect(shop.done).toEqual(['reserve tea', 'put back tea']), WAIT)
    hasWoken()
    await refused
    expect(shop.done).toEqual(['reserve tea', 'put back tea'])
  })

  it('are not committed once another process has decided to compensate them', async () => {
    const shop = new Shop()
    const { transactions, charge } = await shop.start()
    const run = transactions.run(async (tx) => {
      await tx.call(charge, { sku: 'tea' })
      await shop.decisions.sagas.decide(tx.gid, 'cancel')
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
  })

  it.each([
    ['commits with a database', /is committed, .* steps \(reserve\): confirm them/],
    ['has only steps', /is rolled back, .* steps \(reserve, charge\): cancel them/],
    ['throws', /is rolled back, .* steps \(reserve, charge\): cancel them/],
  ])('are named if the log has lost them, and the transaction %s', async (how, text) => {
    const shop = new Shop()
    const { transactions, reserve, charge } = await shop.start()
    const run = transactions.run(async (tx) => {
      if (how !== 'has only steps') (await tx.use(shop.orders.handle)).note('tea')
      await tx.call(reserve, { sku: 'tea' })
      await tx.call(charge, { sku: 'tea' })
      await shop.decisions.sagas.forget(tx.gid)
      if (how === 'throws') throw new Error('sold out')
    })
    await expect(run).rejects.toMatchObject({
      code: 'TX_PART_FORGOTTEN',
      message: expect.stringMatching(text),
    })
  })

  it('are not reported as lost if a successor has settled them', async () => {
    const shop = new Shop()
    const { transactions, reserve } = await shop.start()
    const run = transactions.run(async (tx) => {
      ;(await tx.use(shop.orders.handle)).note('tea')
      await tx.call(reserve, { sku: 'tea' })
      shop.decisions.sagas.onWrite = () => {
        shop.decisions.leases.get('c1')!.epoch++
        return shop.decisions.sagas.forget(tx.gid)
      }
    })
    await expect(run).resolves.toBeUndefined()
  })

  it('share one decision with the databases of the transaction', async () => {
    const shop = new Shop()
    const { transactions, reserve } = await shop.start()
    const buy = (sku: string): Promise<void> =>
      transactions.run(async (tx) => {
        ;(await tx.use(shop.orders.handle)).note(sku)
        await tx.call(reserve, { sku })
      })
    await buy('tea')
    expect([shop.orders.notes, shop.done]).toEqual([['tea'], ['reserve tea', 'hand out tea']])
    shop.orders.onStatement = (statement) => {
      if (statement.startsWith('prepare')) throw Object.assign(new Error('no room'), { code: '53100' })
    }
    await expect(buy('milk')).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(shop.orders.notes).toEqual(['tea'])
    await vi.waitFor(() => expect(shop.done.slice(2)).toEqual(['reserve milk', 'put back milk']), WAIT)
  })

  it('refuse an input that JSON would change, before their action runs', async () => {
    const shop = new Shop()
    const { transactions, reserve } = await shop.start()
    for (const sku of [new Date(0), Number.NaN, Buffer.from('tea'), new Error('tea'), new Map(), 1n])
      await expect(transactions.run((tx) => tx.call(reserve, { sku }))).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
    expect(shop.done).toEqual([])
  })

  it('are those that the same object has defined, each under a name of its own', async () => {
    const shop = new Shop()
    const [{ transactions }, other] = [await shop.start(), await shop.start()]
    await expect(transactions.run((tx) => tx.call(other.reserve, { sku: 'tea' }))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
    const cancel = async (): Promise<void> => {}
    expect(() => transactions.step('reserve', { action: cancel, cancel })).toThrow('no other step')
  })
})
