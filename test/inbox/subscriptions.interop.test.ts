// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { readFileSync } from 'node:fs'
import { describe, expect, it, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect, openInbox, stepHandler } from '../../src/transaction/index.ts'
import { closing, openShop } from '../sql/clients/databases.ts'
import { statementsOf } from '../sql/earlier-tables.ts'
import { fenbu } from '../tools/cli/command-line.ts'

const fixture = (name) => readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8')
const outcomeOf = (work) =>
  work.then(
    () => 'done',
    (error) => error.code ?? error,
  )
const OLD_BARRIER = (key) =>
  `create table fenbu_barrier (gid ${key}, branch ${key}, op ${key}, made_ms bigint not null default 4102444800000, primary key (gid, branch, op))`

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it('a row without a subscription stays a duplicate after the upgrade of its table', async () => {
    const { client, query } = await openShop('driver', dialect)
    await query(OLD_BARRIER(dialect === 'mysql' ? 'varbinary(800)' : 'text'))
    await query(fixture('message-rows-2.sql'))
    const open = () => closing(openInbox(client, { createTables: false }))
    await expect(open()).rejects.toMatchObject({ code: 'ENGINE_TABLE_MISSING' })
    const { stdout } = await fenbu('schema', 'sql', dialect, '--for', 'inbox', '--from', '0.6.0')
    for (const text of statementsOf(stdout)) await query(text)
    const inbox = await open()
    expect(await query('select * from fenbu_request')).toEqual([])
    await query(fixture('message-rows-3.sql'))
    const work = vi.fn(async () => {})
    const handle = (messageId, subscription) =>
      outcomeOf(inbox.idempotent('billing', work)({ total: 100 }, { messageId, subscription }))

    expect(await handle('stored', 'any')).toBe('done')
    expect(await handle('subscribed', 'placed:billing')).toBe('done')
    expect(await handle('subscribed', undefined)).toBe('done')
    expect(await handle('subscribed', 'placed:points')).toBe('TX_KEY_REUSED')
    const cancel = (total) =>
      stepHandler(inbox.guarded(work))({ total }, { headers: { 'fenbu-step': 'cancel 1 saga/1/1' } })
    expect([await outcomeOf(cancel(100)), await outcomeOf(cancel(1))]).toEqual(['done', 'TX_STEP_TWICE'])
    expect(work).not.toHaveBeenCalled()
  })

  it('a second message of a step fails, and a duplicate or a late action does not', async () => {
    const { client, insert, ids } = await openShop('driver', dialect)
    const inbox = await closing(openInbox(client))
    const handle = stepHandler(inbox.guarded((tx, id) => insert(tx, id)))
    const send = (step, id, subscription = 'stock') =>
      outcomeOf(handle(id, { headers: { 'fenbu-step': `${step} g` }, subscription }))

    for (const [step, id] of [
      ['action 1', 1],
      ['confirm 1', 2],
      ['cancel 1', 3],
    ]) {
      expect([await send(step, id), await send(step, id)]).toEqual(['done', 'done'])
      expect([await send(step, 9), await send(step, id, 'mail')]).toEqual(['TX_STEP_TWICE', 'TX_STEP_TWICE'])
    }
    expect([await send('cancel 2', 8), await send('action 2', 9, 'other')]).toEqual(['done', 'done'])
    expect(await ids()).toEqual([1, 2, 3])
  })
})

it('a step handler tells two routes with the same body apart', async () => {
  const inbox = await closing(openInbox((await openShop('driver', 'sqlite')).client))
  const post = (url) =>
    outcomeOf(
      stepHandler(inbox.guarded(async () => {}))({ id: 1 }, { headers: { 'fenbu-step': 'action 1 g' }, url }),
    )
  expect([await post('/stock'), await post('/stock'), await post('/coupon')]).toEqual([
    'done',
    'done',
    'TX_STEP_TWICE',
  ])
})

it('MySQL finds the subscription of a row that is newer than the snapshot', async () => {
  const { client, transaction, raw } = await openShop('driver', 'mysql')
  const inbox = await closing(openInbox(client))
  const record = (tx, subscription) =>
    inbox.once(tx, { consumer: 'crm', messageId: 'm', subscription }, async () => {})
  const second = transaction(async (tx) => {
    await raw(tx, 'select * from item')
    await transaction((other) => record(other, 'points'))
    await record(tx, 'invoice')
  })
  await expect(second).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
})

it('connect upgrades the barrier table at its start, or fails there', async () => {
  const { client, url, query } = await openShop('driver', 'postgres')
  const options = { log: url, databases: { client } }
  await (await connect(options)).close()
  await query(OLD_BARRIER('text'))
  await expect(connect({ ...options, createTables: false })).rejects.toMatchObject({
    code: 'ENGINE_TABLE_MISSING',
    message: expect.stringContaining('fenbu_barrier'),
  })
  await closing(connect(options))
  expect(await query('select subscription, digest from fenbu_barrier')).toEqual([])
})

describe('two subscriptions with one consumer name', () => {
  const once = ({ inbox, transaction, work }, messageId, subscription) =>
    transaction((tx) => inbox.once(tx, { consumer: 'crm', messageId, subscription }, work))
  const HANDLERS = {
    idempotent: ({ inbox, work }) => inbox.idempotent('crm', work),
    'idempotent with a business key':
      ({ inbox, work }) =>
      (event) =>
        inbox.idempotent('crm', work)(event, { messageId: 'order:1' }),
    once: (shop) => (_, context) => once(shop, context.messageId),
    'transactions.idempotent': async ({ url, client, work }) =>
      (await closing(connect({ log: url, databases: { client } }))).idempotent('crm', client, work),
  }

  /** Publishes an event twice. `subscribe` gets the topic, a subscriber and its handler. */
  async function outcomesOf(
    create,
    subscribe = (topic, ...given) => topic.subscribe(...given),
    options = {},
  ) {
    const shop = await openShop('driver', 'postgres')
    const work = vi.fn(async () => {})
    const handle = await create({ ...shop, work, inbox: await closing(openInbox(shop.client)) })
    const topic = (await closing(connectApp('embedded:'))).topic('placed', options)
    const outcomes = []
    for (const name of ['points', 'invoice'])
      await subscribe(topic, name, async (...given) => outcomes.push(await outcomeOf(handle(...given))))
    for (const _ of [1, 2]) await topic.publish(1, { messageId: 'm', ...(options.ordered && { key: 'k' }) })

    await expect.poll(() => outcomes.length).toBe(4)
    expect(work).toHaveBeenCalledTimes(1)
    return outcomes.sort()
  }
  const ONE_IS_REFUSED = ['TX_KEY_REUSED', 'TX_KEY_REUSED', 'done', 'done']

  it.each(Object.keys(HANDLERS))('the second fails in %s', async (name) => {
    expect(await outcomesOf(HANDLERS[name])).toEqual(ONE_IS_REFUSED)
  })

  it('the second fails in a batch handler', async () => {
    const subscribe = (topic, name, handle) =>
      topic.subscribeBatches(name, async (events, contexts) => {
        for (const [at, event] of events.entries()) await handle(event, contexts[at])
      })
    expect(await outcomesOf(HANDLERS.once, subscribe)).toEqual(ONE_IS_REFUSED)
  })

  it('the name of an ordered subscription has no partition', async () => {
    const names = new Set()
    const create = (shop) => (event, context) => {
      names.add(context.subscription)
      return HANDLERS.idempotent(shop)(event, context)
    }
    expect(await outcomesOf(create, undefined, { ordered: true, partitions: 2 })).toEqual(ONE_IS_REFUSED)
    expect([...names].sort()).toEqual(['placed:invoice', 'placed:points'])
  })

  it('both are one if they pass the same subscription', async () => {
    const create = (shop) => (_, context) => once(shop, context.messageId, 'both')
    expect(await outcomesOf(create)).toEqual(['done', 'done', 'done', 'done'])
  })
})
