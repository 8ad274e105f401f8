import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { CoordinatorRecord } from '../../src/protocols/atomic-commit/index.ts'
import { NODE_WORLD, type TransactionWorld } from '../../src/sql/world.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { SimpleDatabase } from './simple-database.ts'
import { SimpleDecisions } from './simple-decisions.ts'

const WAIT = { timeout: 30_000 }

interface Shop {
  readonly orders: SimpleDatabase
  readonly stock: SimpleDatabase
  readonly decisions: SimpleDecisions
  /** One more process that uses them. */
  start(leaseMs?: number, commitTimeoutMs?: number, world?: TransactionWorld): Promise<Transactions>
}

function openShop(): Shop {
  const [orders, stock] = [new SimpleDatabase('orders'), new SimpleDatabase('stock')]
  const decisions = new SimpleDecisions()
  return {
    orders,
    stock,
    decisions,
    async start(leaseMs = 100, commitTimeoutMs = 60_000, world = NODE_WORLD) {
      const databases = new Map([orders, stock].map((database) => [database.handle, database]))
      const times = { timeoutMs: 60_000, lockTimeoutMs: 1_000, commitTimeoutMs, leaseMs }
      const options = { log: '', databases: {}, topics: new Map(), ...times }
      const transactions = new Transactions(decisions, databases, options, world)
      onTestFinished(() => transactions.close())
      return transactions.open()
    },
  }
}

async function buy(transactions: Transactions, { orders, stock }: Shop, item: string): Promise<void> {
  await transactions.run(async (tx) => {
    ;(await tx.use(orders.handle)).note(item)
    ;(await tx.use(stock.handle)).note(item)
  })
}

const isCommit = (records: readonly CoordinatorRecord[]): boolean =>
  records.some(({ type }) => type === 'commit')

describe('transactions over several databases', () => {
  it('commit nowhere before the decision is written', async () => {
    const shop = openShop()
    const notes: string[] = []
    shop.decisions.onWrite = (records, when) => {
      if (isCommit(records)) notes.push(when, ...shop.orders.received, ...shop.stock.received)
    }
    await buy(await shop.start(), shop, 'tea')
    const prepared = ['begin', 'prepare', 'begin', 'prepare']
    expect(notes).toEqual(['before', ...prepared, 'after', ...prepared])
    expect(shop.orders.received).toEqual(['begin', 'prepare', 'commit prepared'])
    expect([shop.orders.notes, shop.stock.notes]).toEqual([['tea'], ['tea']])
  })

  it('need no prepare and no decision for a single database, nor for one that was only read', async () => {
    const shop = openShop()
    const transactions = await shop.start()
    const written: (readonly CoordinatorRecord[])[] = []
    shop.decisions.onWrite = (records) => void written.push(records)
    await transactions.run(async (tx) => (await tx.use(shop.orders.handle)).note('tea'))
    expect(shop.orders.received).toEqual(['begin', 'commit'])
    await transactions.run(async (tx) => {
      await tx.use(shop.orders.handle)
      await tx.use(shop.stock.handle)
    })
    expect(shop.stock.received).toEqual(['begin', 'commit'])
    expect(written.filter(isCommit)).toEqual([])
  })

  it('are committed in the end where the decision or the answer to it was lost', async () => {
    const shop = openShop()
    const transactions = await shop.start()
    const losses = ['before', 'after']
    shop.stock.onStatement = (statement, when) => {
      if (!statement.startsWith('commit prepared') || when !== losses[0]) return
      losses.shift()
      throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
    }
    await buy(transactions, shop, 'tea')
    await vi.waitFor(() => expect(shop.stock.notes).toEqual(['tea']), WAIT)
    await vi.waitFor(() => expect([...shop.decisions.leases.values()][0]!.commits.size).toBe(0), WAIT)
    expect(transactions.problems).toEqual([])
  })

  it('do not end early or late when the clock of the machine is set', async () => {
    const shop = openShop()
    let offMs = 0
    const clock = { ...NODE_WORLD.clock, wallMs: () => Date.now() + offMs }
    const transactions = await shop.start(60_000, 60_000, { ...NODE_WORLD, clock })
    for (const jumpMs of [86_400_000, -86_400_000]) {
      shop.stock.onStatement = () => {
        offMs = jumpMs
      }
      await buy(transactions, shop, 'tea')
    }
    expect([shop.orders.notes, shop.stock.notes]).toEqual([
      ['tea', 'tea'],
      ['tea', 'tea'],
    ])
  })

  it('are rolled back if a branch was prepared but its vote was lost', async () => {
    const shop = openShop()
    // No recovery scan runs.
    const transactions = await shop.start(60_000_000)
    shop.stock.onStatement = (statement, when) => {
      if (statement.startsWith('prepare') && when === 'after')
        throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
    }
    await expect(buy(transactions, shop, 'tea')).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await vi.waitFor(
      () => expect([shop.orders.prepared.size, shop.stock.prepared.size]).toEqual([0, 0]),
      WAIT,
    )
    expect([shop.orders.notes, shop.stock.notes]).toEqual([[], []])
  })

  it('are left alone by other processes as long as theirs lives', async () => {
    const shop = openShop()
    const [first] = [await shop.start(), await shop.start()]
    let looks = 0
    const looked = new Promise<void>((resolve) => {
      shop.stock.onStatement = (statement) => {
        if (statement.includes('pg_prepared_xacts') && shop.stock.prepared.size > 0 && ++looks === 8)
          resolve()
      }
    })
    shop.decisions.onWrite = (records) => (isCommit(records) ? looked : undefined)
    await buy(first, shop, 'tea')
    expect([shop.orders.notes, shop.stock.notes]).toEqual([['tea'], ['tea']])
  })

  it('commit nothing more once another process has taken over, however late they wake up', async () => {
    const shop = openShop()
    const slow = await shop.start(60_000)
    let hasWoken = (): void => {}
    const sleep = new Promise<void>((resolve) => {
      hasWoken = resolve
    })
    shop.decisions.onWrite = (records) => (isCommit(records) ? sleep : undefined)
    const buying = buy(slow, shop, 'tea')
    const refused = expect(buying).rejects.toMatchObject({
      code: 'TX_ABORTED',
      outcome: 'not-executed',
      message: expect.stringMatching(
        /\/1 .*another coordinator has taken over.* in orders, stock: retry the transaction/,
      ),
    })
    await vi.waitFor(
      () => expect([shop.orders.prepared.size, shop.stock.prepared.size]).toEqual([1, 1]),
      WAIT,
    )
    shop.decisions.abandon()
    const next = await shop.start()
    await vi.waitFor(
      () => expect([shop.orders.prepared.size, shop.stock.prepared.size]).toEqual([0, 0]),
      WAIT,
    )
    hasWoken()
    await refused
    expect([shop.orders.notes, shop.stock.notes]).toEqual([[], []])
    shop.decisions.onWrite = () => {}
    // Both go on; the slow one under another name.
    await buy(slow, shop, 'coffee')
    await buy(next, shop, 'milk')
    expect(shop.orders.notes).toEqual(['coffee', 'milk'])
  })

  it('leave connections for the application while many transactions of dead processes are recovered', async () => {
    const shop = openShop()
    const slow = await shop.start(60_000)
    let goOn = (): void => {}
    const isDone = new Promise<void>((resolve) => {
      goOn = resolve
    })
    shop.decisions.onWrite = (records) => (isCommit(records) ? isDone : undefined)
    const buying = Array.from({ length: 20 }, (_, i) => buy(slow, shop, `tea ${i}`).catch(({ code }) => code))
    await vi.waitFor(() => expect(shop.stock.prepared.size).toBe(20), WAIT)
    let [now, most] = [0, 0]
    shop.stock.onStatement = async (statement, when) => {
      if (!statement.startsWith('rollback prepared')) return
      now += when === 'before' ? 1 : -1
      most = Math.max(most, now)
      await new Promise(setImmediate)
    }
    shop.decisions.abandon()
    await shop.start()
    await vi.waitFor(() => expect(shop.stock.prepared.size).toBe(0), WAIT)
    expect(most).toBe(4)
    goOn()
    expect(new Set(await Promise.all(buying))).toEqual(new Set(['TX_ABORTED']))
  })

  it.each([
    ['the next attempt to write it is refused', 60_000],
    ['the lease cannot be kept', 100],
  ])(
    'are not reported as aborted if the lease was lost after they may have been decided: %s',
    async (_, leaseMs) => {
      const shop = openShop()
      const slow = await shop.start(leaseMs)
      let goOn = (): void => {}
      const commitSent = new Promise<void>((resolve) => {
        goOn = resolve
      })
      shop.stock.onStatement = (statement) =>
        statement.startsWith('commit prepared') ? commitSent : undefined
      shop.decisions.onWrite = async (records, when) => {
        if (!isCommit(records) || when === 'before') return
        // The decision is written, its answer is lost, and another process begins to carry it out.
        shop.decisions.onWrite = (again) => (isCommit(again) && leaseMs === 100 ? commitSent : undefined)
        shop.decisions.abandon()
        await shop.start()
        throw new Error('the log did not answer')
      }
      await expect(buy(slow, shop, 'tea')).rejects.toMatchObject({
        code: 'TX_OUTCOME_UNKNOWN',
        outcome: 'unknown',
      })
      await new Promise(setImmediate)
      expect(shop.stock.prepared.size).toBe(1)
      goOn()
      await vi.waitFor(() => expect([shop.orders.notes, shop.stock.notes]).toEqual([['tea'], ['tea']]), WAIT)
    },
  )

  it('do not keep close() waiting for a log that does not answer, nor their connections', async () => {
    const shop = openShop()
    const transactions = await shop.start(100, 200)
    shop.decisions.onWrite = () => {
      throw new Error('the log is away')
    }
    await transactions.run(async (tx) => (await tx.use(shop.orders.handle)).note('tea'))
    const refused = expect(buy(transactions, shop, 'coffee')).rejects.toThrow('the log is away')
    await vi.waitFor(() => expect(transactions.problems).toEqual([expect.stringContaining('away')]), WAIT)
    await expect(buy(transactions, shop, 'milk')).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await transactions.close()
    await refused
    expect([shop.orders.lent, shop.stock.lent]).toEqual([0, 0])
  })

  it('refuse databases that they were not given, and what comes after their end', async () => {
    const shop = openShop()
    const transactions = await shop.start()
    const other = new SimpleDatabase('other')
    await expect(transactions.run((tx) => tx.use(other.handle))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
    const left = await transactions.run(async (tx) => ({ use: () => tx.use(shop.orders.handle) }))
    await expect(left.use()).rejects.toMatchObject({ code: 'TX_OVER' })
    await transactions.close()
    await expect(buy(transactions, shop, 'tea')).rejects.toMatchObject({ code: 'TX_UNAVAILABLE' })
  })
})
