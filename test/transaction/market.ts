import { expect, it, onTestFinished } from 'vitest'
import { type Client, createRpcClient } from '../../src/rpc/index.ts'
import type { DatabaseHandle, Transaction, Transactions } from '../../src/transaction/index.ts'
import { MemoryRegistry, serve } from '../rpc/fixture.ts'

/** Two services, each with its own log. */
export interface Market {
  readonly buyer: Transactions
  readonly seller: Transactions
  /** The seller's database, with an account of 100 that cannot go below 0. */
  readonly database: DatabaseHandle
  add(tx: Transaction, amount: number): Promise<void>
  balance(): Promise<number>
}

interface StockService {
  take(amount: number): Promise<string>
  putBack(amount: number): Promise<void>
}

/** The seller as others call it. */
async function stockOf({ seller, database, add }: Market, inProcess = false): Promise<Client<StockService>> {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  await server.provide('stock', {
    take: seller.guarded(database, async (tx, amount: number) => {
      await add(tx, -amount)
      return `${amount} taken`
    }),
    putBack: seller.guarded(database, (tx, amount: number) => add(tx, amount)),
  })
  const client = createRpcClient({ registry, timeoutMs: 10_000, ...(inProcess && { server }) })
  onTestFinished(() => client.close())
  return client.service<StockService>('stock')
}

/** The contract of steps in the database of another service, for every dialect. */
export function itDoesStepsForOthers(open: () => Promise<Market>): void {
  it('takes effect with the transaction of the caller, or is compensated', async () => {
    const market = await open()
    const { buyer, balance } = market
    const stock = await stockOf(market)
    const take = buyer.step('take', {
      action: (amount: number, call) => stock.with(call).take(amount),
      cancel: (amount, call) => stock.with(call).putBack(amount),
    })
    expect(await buyer.run((tx) => tx.call(take, 10))).toBe('10 taken')
    expect(await balance()).toBe(90)
    const run = buyer.run(async (tx) => {
      await tx.call(take, 10)
      expect(await balance()).toBe(80)
      throw new Error('changed my mind')
    })
    await expect(run).rejects.toThrow('changed my mind')
    expect(await balance()).toBe(90)
    await expect(buyer.run((tx) => tx.call(take, 1_000))).rejects.toThrow('stock.take failed')
    expect(await balance()).toBe(90)
  })

  it('is distinguished from other steps when the service runs in the process of its callers', async () => {
    const market = await open()
    const stock = await stockOf(market, true)
    const take = market.buyer.step('take', {
      // Calls that arrive together are handled in one tick, and must not share a step.
      action: (amount: number, call) =>
        Promise.all([
          stock.with(call).take(amount),
          stock.with({ metadata: { 'fenbu-step': 'action 1 another/1/1' } }).take(1),
        ]),
      cancel: (amount, call) => stock.with(call).putBack(amount),
    })
    expect(await market.buyer.run((tx) => tx.call(take, 10))).toEqual(['10 taken', '1 taken'])
    expect(await market.balance()).toBe(89)
  })

  it('is done once, in whatever order and however often its calls arrive', async () => {
    const market = await open()
    const { balance } = market
    const stock = await stockOf(market)
    const as = (step: string): Client<StockService> => stock.with({ metadata: { 'fenbu-step': step } })
    await Promise.allSettled([as('action 1 a/1/1').take(10), as('action 1 a/1/1').take(10)])
    expect(await balance()).toBe(90)
    await Promise.all([as('cancel 1 a/1/1').putBack(10), as('cancel 1 a/1/1').putBack(10)])
    expect(await balance()).toBe(100)

    await expect(as('cancel 1 a/1/1').take(10)).rejects.toMatchObject({ code: 'TX_STEP_TWICE' })
    await as('cancel 2 a/1/1').putBack(10)
    await expect(as('action 2 a/1/1').take(10)).rejects.toMatchObject({ code: 'TX_STEP_OVER' })
    await expect(as('confirm 3 a/1/1').take(10)).rejects.toMatchObject({ code: 'TX_STEP_FORGOTTEN' })
    await expect(stock.take(10)).rejects.toMatchObject({ code: 'TX_NO_STEP' })
    expect(await balance()).toBe(100)
  })
}
