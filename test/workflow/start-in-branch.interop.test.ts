// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect } from '../../src/dal/index.ts'
import { connect, openInbox, openOutbox, openSqlite } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { closing, expectFailure, openDatabase, openShop, recordingTopic } from '../sql/clients/databases.ts'

const DECLINED = new Error('declined')

async function clientsOf(name, dialect) {
  if (name !== 'dal') {
    const shop = await openShop(name, dialect)
    return { ...shop, database: dialect === 'sqlite' ? await closing(openSqlite(shop.url)) : shop.client }
  }
  const { url } = await openDatabase(dialect)
  const client = new Kysely({ dialect: dalDialect(url) })
  onTestFinished(() => client.destroy())
  const nested = (db, work) => db.transaction().execute(work)
  return { client, database: client, nested }
}

async function open(name, dialect) {
  const { client, database, nested } = await clientsOf(name, dialect)
  const workflows = await closing(openWorkflows(client, { concurrency: 0 }))
  const log = await openDatabase('postgres')
  const transactions = await closing(connect({ log: log.url, databases: { database }, keys: { database } }))
  const purchase = workflows.handle('purchase')
  const started = async (...ids) => {
    const found = []
    for (const id of ids) if (await purchase.status(id)) found.push(id)
    return found
  }
  return { client, database, nested, transactions, purchase, started }
}

const onServers = (name) => [[name, 'mysql'], ...repeatsInDeepRun([name, 'postgres'])]

describe.each([
  ['driver', 'postgres'],
  ['driver', 'mysql'],
  ['driver', 'sqlite'],
  ...repeatsInDeepRun(['knex', 'sqlite']),
  ...['drizzle', 'kysely', 'dal', 'prisma'].flatMap(onServers),
  ...repeatsInDeepRun(...['typeorm', 'knex'].flatMap(onServers)),
])('the client of tx.use: %s on %s', (name, dialect) => {
  it('starts runs if and only if a transaction with a key, or a saga, commits', async () => {
    const { database, transactions, purchase, started } = await open(name, dialect)
    const step = transactions.step('pay', { async action() {}, async cancel() {} })
    const buy = (id, fails) => async (tx) => {
      if (id.startsWith('saga')) await tx.call(step, id)
      const options = { tx: await tx.use(database) }
      await Promise.all([1, 2].map(() => purchase.start(id, { seat: 7 }, options)))
      const pairs = [id, `${id}-all`].map((each) => [each, { seat: 7 }])
      await purchase.startAll(pairs, options)
      await expect(purchase.start(id, { seat: 8 }, options)).rejects.toMatchObject({
        code: 'WORKFLOW_ID_REUSED',
      })
      if (fails) throw DECLINED
    }

    await transactions.run({ key: 'a' }, buy('keyed', false))
    await transactions.run(buy('saga', false))
    await expect(transactions.run({ key: 'b' }, buy('failed', true))).rejects.toBe(DECLINED)
    await expect(transactions.run(buy('saga-failed', true))).rejects.toBe(DECLINED)

    const ids = ['keyed', 'saga', 'failed', 'saga-failed'].flatMap((id) => [id, `${id}-all`])
    expect(await started(...ids)).toEqual(ids.slice(0, 4))
  })

  it('starts no run after the end of the transaction', async () => {
    const { database, transactions, purchase, started } = await open(name, dialect)
    const stale = await transactions.run(async (tx) => ({ tx: await tx.use(database) }))
    await expectFailure(purchase.start('late', 1, stale), /TX_OVER|TX_NOT_IN_TRANSACTION/)
    expect(await started('late')).toEqual([])
  })

  it('serves the outbox and the inbox too', async () => {
    const { client, database, transactions } = await open(name, dialect)
    const topic = recordingTopic(true)
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const inbox = await closing(openInbox(client))
    const receive = (event, fails) =>
      transactions.run(async (tx) => {
        const branch = await tx.use(database)
        const delivery = { consumer: 'billing', messageId: 'm' }
        const isNew = await inbox.once(branch, delivery, () =>
          outbox.publish(branch, topic, event, { key: 'k' }),
        )
        if (fails) throw DECLINED
        return isNew
      })

    await expect(receive('rolled back', true)).rejects.toBe(DECLINED)
    expect([await receive('first', false), await receive('repeat', false)]).toEqual([true, false])
    await expect.poll(topic.events, { timeout: 10_000 }).toEqual(['first'])
  })

  if (name === 'dal')
    it('still starts a run in a transaction of the client itself', async () => {
      const { client, purchase, started } = await open(name, dialect)
      await client.transaction().execute((tx) => purchase.start('local', 1, { tx }))
      await expectFailure(purchase.start('outside', 1, { tx: client }), /TX_NOT_IN_TRANSACTION/)
      expect(await started('local', 'outside')).toEqual(['local'])
    })

  if (name !== 'driver' && dialect !== 'sqlite')
    it('starts a run in a nested transaction, which can roll back alone', async () => {
      const { database, nested, transactions, purchase, started } = await open(name, dialect)
      await transactions.run(async (tx) => {
        const branch = await tx.use(database)
        await nested(branch, (inner) => purchase.start('kept', 1, { tx: inner }))
        const undone = nested(branch, async (inner) => {
          await purchase.start('undone', 1, { tx: inner })
          throw DECLINED
        })
        await expect(undone).rejects.toBe(DECLINED)
      })
      expect(await started('kept', 'undone')).toEqual(['kept'])
    })
})

it('refuses the client of tx.use for another database of the transaction', async () => {
  const [own, other] = [await openShop('driver', 'postgres'), await openShop('driver', 'postgres')]
  await closing(openWorkflows(other.client, { concurrency: 0 }))
  const purchase = (await closing(openWorkflows(own.client, { concurrency: 0 }))).handle('purchase')
  const databases = { own: own.client, other: other.client }
  const transactions = await closing(connect({ log: own.url, databases }))
  const startIn = ({ client }) =>
    transactions.run(async (tx) => purchase.start(1, 1, { tx: await tx.use(client) }))

  await expectFailure(startIn(other), /TX_NOT_IN_TRANSACTION.*another database/)
  await startIn(own)
  expect([await other.query('select id from fenbu_workflow'), (await purchase.status(1)).id]).toEqual([
    [],
    '1',
  ])
})
