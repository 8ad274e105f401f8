// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { setImmediate } from 'node:timers/promises'
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect } from '../../src/dal/index.ts'
import { openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { closing, openDatabase, openShop, recordingTopic } from '../sql/clients/databases.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { openVirtualOutbox } from './virtual-outbox.ts'

const on = (...names) => names.flatMap((name) => ['postgres', 'mysql', 'sqlite'].map((each) => [name, each]))
const SHAPES = [
  ['no key', () => undefined],
  ['a key for each', String],
  ['one key', () => 'k'],
]

describe.each([
  ...on('driver'),
  ...repeatsInDeepRun(...on('prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'sequelize')),
])('the relay with %s on %s', (name, dialect) => {
  /** Stores events with these texts. `store` adds further ones. */
  async function leave(keyOf, texts, publish) {
    const shop = await openShop(name, dialect)
    const topic = { name: 'placed', ordered: keyOf(0) !== undefined, publish }
    const writer = await closing(openOutbox(shop.client, { service: 'shop', topics: [topic], relay: false }))
    let count = 0
    const store = (texts) =>
      shop.transaction(async (tx) => {
        for (const text of texts)
          await writer.publish(tx, topic, { at: count, text }, { key: keyOf(count++) })
      })
    await store(texts)
    return { ...shop, topic, store }
  }

  it.each(SHAPES)('ends a batch at 8 MiB, with %s', async (_, keyOf) => {
    const confirm = gate()
    onTestFinished(confirm.open)
    const sent = []
    const large = '键'.repeat(1_000_000)
    const { client, topic, query } = await leave(keyOf, Array(4).fill(large), ({ text }) => {
      sent.push(text === large)
      return confirm.opened
    })
    const { outbox } = await openVirtualOutbox(client, [topic])

    const flushed = outbox.flush()
    await expect.poll(() => sent.length).toBe(keyOf(0) === 'k' ? 1 : 3)
    expect((await query(`select 1 from fenbu_event where leases > 0`)).length).toBeLessThan(4)
    confirm.open()
    await flushed
    expect([sent, outbox.problems]).toEqual([Array(4).fill(true), []])
  })

  it.each(SHAPES.slice(0, 2))('sends more than 8 MiB at once with batchBytes, with %s', async (_, keyOf) => {
    const confirm = gate()
    onTestFinished(confirm.open)
    let pending = 0
    const { client, topic } = await leave(keyOf, Array(4).fill('x'.repeat(3_000_000)), () => {
      if (++pending === 4) confirm.open()
      return confirm.opened
    })
    const outbox = await closing(
      openOutbox(client, { service: 'shop', topics: [topic], batchBytes: 2 ** 24 }),
    )

    await outbox.flush()
    expect([pending, outbox.problems]).toEqual([4, []])
  })

  it.each(SHAPES)('ends a flush although every batch is full, with %s', async (_, keyOf) => {
    const sent = []
    let storing = Promise.resolve()
    const { client, topic, store } = await leave(keyOf, Array(20).fill('before'), async ({ text }) => {
      await setImmediate()
      if (sent.push(text) < 1_000) storing = storing.then(() => store(['later']))
      await storing
    })
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic], batchSize: 2 }))

    await outbox.flush()
    topic.publish = () => storing
    expect(sent.filter((text) => text === 'before')).toHaveLength(20)
    expect(sent.length).toBeLessThan(1_000)
    expect(outbox.problems).toEqual([])
  })
})

it('the relay, the inbox and workflows work with the dialect of fenbu/dal on MySQL', async () => {
  const db = new Kysely({ dialect: dalDialect((await openDatabase('mysql')).url) })
  onTestFinished(() => db.destroy())
  const topic = recordingTopic(true)
  const outbox = await closing(openOutbox(db, { service: 'shop', topics: [topic] }))
  await db.transaction().execute(async (tx) => {
    for (const event of ['一', '二']) await outbox.publish(tx, topic, event, { key: 'k' })
  })
  await outbox.flush()
  expect([topic.events(), outbox.problems]).toEqual([['一', '二'], []])

  const handled = []
  const handle = (await closing(openInbox(db))).idempotent('consumer', async (n) => void handled.push(n))
  for (const n of [1, 1]) await handle(n, { messageId: 'm' })
  const job = (await closing(openWorkflows(db))).define('job', (flow, n) =>
    flow.transaction('add', async () => n + 1),
  )
  await job.start('one', 1)
  expect([handled, await job.result('one')]).toEqual([[1], 2])
})
