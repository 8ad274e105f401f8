// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { readFileSync } from 'node:fs'
import { describe, expect, it, vi } from 'vitest'
import { currentCall } from '../../src/rpc/index.ts'
import { openInbox } from '../../src/transaction/index.ts'
import { callFrom, MemoryRegistry, serve } from '../rpc/fixture.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, openShop, restrictedUrl } from '../sql/clients/databases.ts'
import { itRunsKeyedRequests } from '../sql/clients/keyed-contract.ts'

const BUY = { scope: 'ada', key: 'k', request: ['buy', 1] }

describe.each(['postgres', 'mysql', 'sqlite'])('inbox.keyed on %s', (dialect) => {
  itRunsKeyedRequests('driver', dialect)

  it('needs its table only once it is used', async () => {
    const { client, transaction, query } = await openShop('driver', dialect)
    await (await openInbox(client)).close()
    await query('drop table fenbu_request')
    const inbox = await closing(openInbox(client, { createTables: false }))
    const buy = () => transaction((tx) => inbox.keyed(tx, BUY, async () => 1))
    await expect(buy()).rejects.toMatchObject({
      code: 'ENGINE_TABLE_MISSING',
      message: expect.stringMatching(/fenbu_request.*fenbu schema migrate URL --for inbox/),
    })

    await closing(openInbox(client))
    expect(await buy()).toBe(1)
  })

  it('reads a stored result, and deletes the keys that are older than 30 days', async () => {
    const { client, transaction, query } = await openShop('driver', dialect)
    const inbox = await closing(openInbox(client))
    await query(readFileSync(new URL('fixtures/request-rows-1.sql', import.meta.url), 'utf8'))
    for (const days of [29, 31])
      await query(
        `insert into fenbu_request (scope, name, made_ms) values ('ada', '${days}', ${Date.now() - days * 86_400_000})`,
      )

    expect(await transaction((tx) => inbox.keyed(tx, { ...BUY, key: 'stored' }, expect.unreachable))).toEqual(
      { id: 7 },
    )
    const names = async () =>
      (await query('select name from fenbu_request order by name')).map(({ name }) => `${name}`)
    await expect.poll(names, { timeout: 10_000 }).toEqual(['29', 'stored'])
  })
})

it.each(['postgres', 'mysql'])(
  'a role that may not create the table of keys opens an inbox on %s',
  async (dialect) => {
    const shop = await openShop('driver', dialect)
    await (await openInbox(shop.client)).close()
    await shop.query('drop table fenbu_request')
    const { client, transaction } = await closing(
      Promise.resolve(openClient('driver', await restrictedUrl(dialect, shop))),
    )
    const inbox = await closing(openInbox(client))
    await expect(transaction((tx) => inbox.keyed(tx, BUY, async () => 1))).rejects.toMatchObject({
      code: 'ENGINE_TABLE_MISSING',
    })
  },
)

it('refuses bad input before the work, and a result that it cannot store before the commit', async () => {
  const { client, transaction, insert, ids } = await openShop('driver', 'sqlite')
  const inbox = await closing(openInbox(client))
  const work = vi.fn(async () => {})
  const changes = [
    ...[undefined, '', 7, 'x'.repeat(201), 'a\0'].flatMap((value) => [{ scope: value }, { key: value }]),
    { request: undefined },
    { request: () => {} },
    { retentionMs: 1 },
  ]
  for (const given of [undefined, 'k', ...changes.map((change) => ({ ...BUY, ...change }))])
    await expect(transaction((tx) => inbox.keyed(tx, given, work))).rejects.toMatchObject({
      code:
        given?.scope === BUY.scope && given.key !== BUY.key
          ? 'TX_KEY_INVALID'
          : expect.stringMatching(/^OPTION_/),
    })
  await expect(inbox.keyed(client, BUY, work)).rejects.toMatchObject({ code: 'TX_NOT_IN_TRANSACTION' })
  expect(work).not.toHaveBeenCalled()

  for (const result of [new Error('no data'), 'x'.repeat(1024 * 1024), JSON.parse('{"__proto__":1}')])
    await expect(
      transaction((tx) =>
        inbox.keyed(tx, BUY, async () => {
          await insert(tx, 1)
          return result
        }),
      ),
    ).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  expect(await ids()).toEqual([])
})

it('does not run a request again whose transaction has committed without a result', async () => {
  const { client, transaction } = await openShop('driver', 'sqlite')
  const inbox = await closing(openInbox(client))
  await transaction((tx) => inbox.keyed(tx, BUY, () => Promise.reject(new Error('halfway'))).catch(() => {}))
  await expect(transaction((tx) => inbox.keyed(tx, BUY, expect.unreachable))).rejects.toMatchObject({
    code: 'TX_ENDED_WITHIN',
  })
})

it('takes a retry whose fields have another order for a repeat, and refuses a cycle', async () => {
  const { client, transaction } = await openShop('driver', 'sqlite')
  const inbox = await closing(openInbox(client))
  const buy = (request, result) =>
    transaction((tx) => inbox.keyed(tx, { scope: 'ada', key: 'k', request }, async () => result))
  expect(await buy({ lines: [{ sku: 'tea', count: 1 }], note: '' }, 1)).toBe(1)
  expect(await buy({ note: '', lines: [{ count: 1, sku: 'tea' }] }, 2)).toBe(1)
  class Order {}
  expect(await buy(Object.assign(new Order(), { note: '', lines: [{ count: 1, sku: 'tea' }] }), 2)).toBe(1)

  const cycle = { lines: [] }
  cycle.lines.push(cycle)
  await expect(buy(cycle, 3)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})

it('answers the repeats of a remote call in place of the memory of its provider', async () => {
  const { client, transaction } = await openShop('driver', 'sqlite')
  const inbox = await closing(openInbox(client))
  let orders = 0
  const order = (key) => {
    const request = { scope: currentCall().metadata.user, key, request: 'buy' }
    return transaction((tx) => inbox.keyed(tx, request, async () => ++orders))
  }
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  const methods = { buy: () => order(currentCall().idempotencyKey), other: () => order(`own-${orders}`) }
  const provided = await server.provide('cart', methods)
  const consumer = callFrom(registry)
  const call = (method, metadata) => consumer.invoke('cart', method, [], { idempotencyKey: 'k', metadata })

  const clicks = ['1', '2'].map((id) => call('buy', { user: 'ada', 'request-id': id }))
  expect(await Promise.all(clicks)).toEqual([1, 1])
  expect([await call('buy', { user: 'bob' }), await call('buy', { user: 'ada' })]).toEqual([2, 1])
  expect(provided.deduplication.keys).toBe(0)

  // The inbox has another key, so the provider keeps that of the call.
  expect([await call('other', { user: 'ada' }), await call('other', { user: 'ada' })]).toEqual([3, 3])
})
