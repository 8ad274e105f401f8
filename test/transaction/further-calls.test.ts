import { expect, it, onTestFinished } from 'vitest'
import { createRpcClient } from '../../src/rpc/index.ts'
import { currentStep } from '../../src/transaction/index.ts'
import { MemoryRegistry, serve } from '../rpc/fixture.ts'
import { add, openFileBank } from './file-bank.ts'

/** A stock of 100 in another service, which is also reached through a gateway. */
async function openStock() {
  const { folder, left, right, start, balances } = await openFileBank()
  const buyer = await start({ databases: { left } })
  const seller = await start({ log: `sqlite:${folder}/other-log.db`, databases: { right } })
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  const client = createRpcClient({ registry, timeoutMs: 10_000 })
  onTestFinished(() => client.close())
  const stock = client.service('stock')
  const changeAll = async (amounts) => {
    for (const amount of amounts) await stock.with(currentStep()).change(amount)
  }
  await server.provide('stock', {
    change: seller.guarded(right, (tx, amount) => add(tx, right, amount)),
    price: async (sku) => sku.length,
  })
  await server.provide('gateway', { changeAll, changeRest: changeAll })
  const own = buyer.guarded(left, (tx, amount) => add(tx, left, amount))
  const routed = { left: own, right: seller.guarded(right, (tx, amount) => add(tx, right, amount)) }
  await server.provide('shards', { change: (shard, amount) => routed[shard](amount) })
  return {
    buyer,
    stock,
    balances,
    shards: client.service('shards'),
    gateway: client.service('gateway'),
    balance: async () => (await balances())[1],
  }
}

const SECOND_CALLS = {
  'with other arguments': ({ stock }, call) =>
    stock
      .with(call)
      .change(4)
      .then(() => stock.with(call).change(6)),
  'with the same arguments': async ({ stock }, call) => {
    for (const amount of [4, 4]) await stock.with(call).change(amount)
  },
  'at the same time': ({ stock }, call) => Promise.all([4, 6].map((by) => stock.with(call).change(by))),
  'of a service in between': ({ gateway }, call) => gateway.with(call).changeAll([4, 6]),
  'through two methods of a service in between': async ({ gateway }, call) => {
    await gateway.with(call).changeAll([4])
    await gateway.with(call).changeRest([6])
  },
  'through a service in between': async ({ gateway }, call) => {
    for (const amount of [4, 6]) await gateway.with(call).changeAll([amount])
  },
}

it.each(
  ['cancel', 'confirm'].flatMap((operation) => Object.keys(SECOND_CALLS).map((how) => [operation, how])),
)('a %s is stuck after a second call of a guarded method %s', async (operation, how) => {
  const shop = await openStock()
  const take = shop.buyer.step('take', {
    action: (_, call) => shop.stock.with(call).change(-10),
    cancel: async () => {},
    [operation]: (_, call) => SECOND_CALLS[how](shop, call),
  })
  const run = shop.buyer.run(async (tx) => {
    await tx.call(take, {})
    if (operation === 'cancel') throw new Error('declined')
  })
  await Promise.allSettled([run])
  await expect.poll(() => shop.buyer.problems).toEqual([expect.stringContaining('TX_STEP_TWICE')])
  await expect.poll(shop.balance).toBe(94)
})

it('an action that calls a guarded method twice fails, and is compensated', async () => {
  const shop = await openStock()
  const take = shop.buyer.step('take', {
    action: (_, call) => SECOND_CALLS['with other arguments'](shop, call),
    cancel: (_, call) => shop.stock.with(call).change(-4),
  })
  await expect(shop.buyer.run((tx) => tx.call(take, {}))).rejects.toMatchObject({ code: 'TX_STEP_TWICE' })
  await expect.poll(shop.balance).toBe(100)
})

it('a step may repeat a failed call, and call a method without a barrier as often as it likes', async () => {
  const { buyer, stock, balance } = await openStock()
  const change = (by) => async (_, call) => {
    await Promise.all(['tea', 'rice'].map((sku) => stock.with(call).price(sku)))
    await expect(stock.with(call).change(-1_000)).rejects.toThrow('stock.change failed')
    await stock.with(call).change(by)
  }
  const take = buyer.step('take', { action: change(-10), cancel: change(7) })
  const run = buyer.run((tx) => tx.call(take, {}).then(() => Promise.reject(new Error('declined'))))
  await expect(run).rejects.toThrow('declined')
  expect([await balance(), buyer.problems]).toEqual([97, []])
})

it('a step may call one method once for each database, also when it is retried', async () => {
  const { buyer, shards, balances } = await openStock()
  const changeBoth = (by) => async (_, call) => {
    for (const shard of ['left', 'right']) await shards.with(call).change(shard, by)
  }
  let cancels = 0
  const take = buyer.step('take', {
    action: changeBoth(-10),
    async cancel(_, call) {
      // At first the left database refuses, and the step continues with the right one.
      await shards
        .with(call)
        .change('left', cancels === 0 ? -1_000 : 7)
        .catch(() => {})
      await shards.with(call).change('right', 7)
      if (++cancels === 1) throw new Error('left has failed')
    },
  })
  const run = buyer.run((tx) => tx.call(take, {}).then(() => Promise.reject(new Error('declined'))))
  await expect(run).rejects.toThrow('declined')
  await expect.poll(() => cancels, { timeout: 10_000 }).toBe(2)
  expect(await balances()).toEqual([97, 97])
})

it('a call without a position is a repeat of one with any, also through a service in between', async () => {
  const { buyer, stock, gateway, balance } = await openStock()
  const metadata = { 'fenbu-step': 'cancel 1 saga/1/1' }
  await stock.with({ metadata: { 'fenbu-step': 'action 1 saga/1/1' } }).change(-10)
  await gateway.with({ metadata }).changeAll([10])
  await gateway.with({ metadata: { ...metadata, 'fenbu-step-call': '1' } }).changeAll([10])
  await stock.with({ metadata }).change(10)
  expect([await balance(), buyer.problems]).toEqual([100, []])
})
