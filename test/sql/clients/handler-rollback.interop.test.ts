import { once } from 'node:events'
import pg from 'pg'
import { describe, expect, it } from 'vitest'
import { connect, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../../effort.ts'
import { closing, expectFailure, openShop, recordingTopic } from './databases.ts'

const DELIVERY = { messageId: 'm' }
const ROLLED_BACK = /rolled its transaction back|already complete|rollback has been called/
const ROLL_BACK = {
  knex: (tx) => tx.rollback(),
  sequelize: (tx) => tx.rollback(),
  typeorm: (tx) => tx.queryRunner.rollbackTransaction(),
  driver: (tx) => tx.query('/* declined */ Rollback work'),
}

describe.each([
  ['knex', 'postgres'],
  ['knex', 'mysql'],
  ['sequelize', 'postgres'],
  ['typeorm', 'postgres'],
  ['driver', 'postgres'],
  ['driver', 'mysql'],
])('a handler that rolls its transaction back: %s on %s', (name, dialect) => {
  it('fails however it goes on, and its redelivery takes effect', async () => {
    const { client, insert, ids } = await openShop(name, dialect)
    const inbox = await closing(openInbox(client))
    const deliver = (next) =>
      inbox.idempotent('c', async (_, tx) => {
        await insert(tx, 1)
        await ROLL_BACK[name](tx)
        await next(tx)
      })({}, DELIVERY)
    await expect(deliver(() => Promise.reject(new Error('out of stock')))).rejects.toThrow('out of stock')
    await expect(deliver(() => {})).rejects.toThrow(ROLLED_BACK)
    await expectFailure(
      deliver((tx) => insert(tx, 2)),
      ROLLED_BACK,
    )
    await inbox.idempotent('c', (_, tx) => insert(tx, 3))({}, DELIVERY)
    expect(await ids()).toEqual([3])
  })
})

it.each([
  ['driver', 'postgres', 'commit'],
  ['driver', 'mysql', 'begin'],
  ['driver', 'mysql', 'create table other (id int)'],
  ['kysely', 'sqlite', 'commit'],
  ...repeatsInDeepRun(
    ...['kysely', 'knex', 'drizzle', 'typeorm', 'sequelize', 'prisma'].flatMap((name) => [
      [name, 'postgres', 'commit'],
      [name, 'mysql', 'commit'],
    ]),
    ['drizzlePostgresJs', 'postgres', 'commit'],
  ),
])('a handler of %s on %s is refused "%s", and its redelivery takes effect', async (name, dialect, text) => {
  const { client, insert, raw, ids } = await openShop(name, dialect)
  const inbox = await closing(openInbox(client))
  const committing = inbox.idempotent('c', (_, tx) => insert(tx, 1).then(() => raw(tx, text)))

  await expectFailure(committing({}, DELIVERY), /would commit the transaction early/)
  await inbox.idempotent('c', (_, tx) => insert(tx, 2))({}, DELIVERY)
  expect(await ids()).toEqual([2])
})

it.each([
  ['knex', (tx) => tx.commit()],
  ['sequelize', (tx) => tx.commit()],
  ['typeorm', (tx) => tx.queryRunner.commitTransaction()],
])('a handler that calls the commit method of %s leaves nothing behind', async (name, commit) => {
  const { client, insert, ids } = await openShop(name, 'postgres')
  const inbox = await closing(openInbox(client))
  const committing = inbox.idempotent('c', (_, tx) => insert(tx, 1).then(() => commit(tx)))

  await expectFailure(committing({}, DELIVERY), /would commit the transaction early/)
  await inbox.idempotent('c', (_, tx) => insert(tx, 2))({}, DELIVERY)
  expect(await ids()).toEqual([2])
})

it('a handler that commits a failed transaction of PostgreSQL fails', async () => {
  const { client, insert, ids } = await openShop('knex', 'postgres')
  const inbox = await closing(openInbox(client))
  const handler = inbox.idempotent('c', async (_, tx) => {
    await insert(tx, 1)
    await expectFailure(insert(tx, 1), /duplicate key/)
    await tx.commit()
  })
  await expect(handler({}, DELIVERY)).rejects.toThrow('would commit the transaction early')
  expect(await ids()).toEqual([])
})

it.each([
  ['postgres', (tx, text) => tx.query(new pg.Query(text))],
  ['mysql', (tx, text) => tx.connection.query(text)],
])(
  'a statement that reports by events belongs to the transaction of its handler on %s',
  async (dialect, send) => {
    const { client, ids } = await openShop('driver', dialect)
    const inbox = await closing(openInbox(client))
    const insert = async (tx, id) => once(send(tx, `insert into item values (${id})`), 'end')
    const kept = []
    await inbox.idempotent('c', async (_, tx) => {
      await Promise.all([insert(tx, 1), insert(tx, 2)])
      tx.release()
      kept.push(tx)
    })({}, DELIVERY)

    await expect(insert(kept[0], 3)).rejects.toMatchObject({ code: 'TX_OVER' })
    expect(await ids()).toEqual([1, 2])
  },
)

it('a handler can stream a prepared statement of mysql2 behind another statement', async () => {
  const { client, insert } = await openShop('driver', 'mysql')
  const inbox = await closing(openInbox(client))
  const rows = []
  await inbox.idempotent('c', async (_, tx) => {
    const inserted = insert(tx, 1)
    rows.push(...(await tx.connection.execute('select item_id from item').stream().toArray()))
    await inserted
  })({}, DELIVERY)
  expect(rows).toEqual([{ item_id: 1 }])
})

it('a Prisma extension that batches each operation moves nothing out of a transaction of fenbu', async () => {
  const { client: base, insert, ids, url } = await openShop('prisma', 'postgres')
  const $allOperations = async ({ args, query }) =>
    (await base.$transaction([base.$executeRaw`select set_config('app.tenant', 'a', true)`, query(args)]))[1]
  const [client, topic] = [base.$extends({ query: { $allOperations } }), recordingTopic()]
  const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
  const publish = (event, end) =>
    client.$transaction(async (tx) => {
      await outbox.publish(tx, topic, event)
      await end()
    })
  await expect(publish(1, () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  await publish(2, () => {})
  await outbox.flush()
  expect(topic.events()).toEqual([2])

  const forModels = base.$extends({ query: { $allModels: { $allOperations } } })
  const refusal = { code: 'OPTION_INVALID', message: expect.stringContaining('set_config') }
  for (const extended of [client, forModels]) {
    const inbox = await closing(openInbox(extended))
    await expect(inbox.idempotent('c', (_, tx) => insert(tx, 1))({}, DELIVERY)).rejects.toMatchObject(refusal)
  }
  const transactions = await closing(connect({ log: url, databases: { forModels } }))
  await expect(transactions.run(async (tx) => insert(await tx.use(forModels), 2))).rejects.toMatchObject(
    refusal,
  )
  expect(await ids()).toEqual([])
})

it('a batch of Prisma within a handler stays in its transaction', async () => {
  const { client, ids } = await openShop('prisma', 'postgres')
  const inbox = await closing(openInbox(client))
  const deliver = (end) =>
    inbox.idempotent('c', async (_, tx) => {
      await tx.$transaction([1, 2].map((itemId) => tx.item.create({ data: { itemId } })))
      await end()
    })({}, DELIVERY)
  await expect(deliver(() => Promise.reject(new Error('no stock')))).rejects.toThrow('no stock')
  expect(await ids()).toEqual([])
  await deliver(() => {})
  expect(await ids()).toEqual([1, 2])
})
