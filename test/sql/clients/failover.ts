// A failover is simulated by making the open connections of a pool read-only. New connections can write.
import { expect, vi } from 'vitest'
import { connect, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { insertEvent } from '../../outbox/event-rows.ts'
import { closing, openDatabase, openShop, recordingTopic } from './databases.ts'

const CONNECTIONS = 3
export const READ_ONLY = {
  postgres: 'set default_transaction_read_only = on',
  mysql: 'set session transaction read only',
}

async function demote({ transaction, raw }, dialect: string): Promise<void> {
  let end!: (value?: unknown) => void
  const allAreOpen = new Promise((resolve) => (end = resolve))
  let open = 0
  const hold = async (tx) => {
    await raw(tx, READ_ONLY[dialect])
    if (++open === CONNECTIONS) end()
    await allAreOpen
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, () => transaction(hold)))
}

/** Each failed attempt must remove one connection. */
async function retry(attempt: () => Promise<unknown>): Promise<void> {
  for (let failures = 0; failures < CONNECTIONS; failures++)
    if (
      await attempt().then(
        () => true,
        () => false,
      )
    )
      return
  await attempt()
}

const USES = {
  async inbox(shop, dialect) {
    const inbox = await closing(openInbox(shop.client))
    await demote(shop, dialect)
    await retry(() => inbox.idempotent('stock', (id, tx) => shop.insert(tx, id))(1, { messageId: 'm' }))
    expect(await shop.ids()).toEqual([1])
  },

  async run(shop, dialect) {
    const log = await openDatabase('sqlite')
    const transactions = await closing(connect({ log: log.url, databases: { shop: shop.client } }))
    await demote(shop, dialect)
    await retry(() => transactions.run(async (tx) => void (await shop.insert(await tx.use(shop.client), 1))))
    expect(await shop.ids()).toEqual([1])
  },

  async relay(shop, dialect) {
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(shop.client, { service: 'shop', topics: [topic] }))
    await demote(shop, dialect)
    await shop.query(insertEvent(topic.name))
    await vi.waitFor(async () => {
      await outbox.flush()
      expect(topic.events()).toEqual([1])
    }, 30_000)
  },
}

export async function recoversFromFailover(use: string, name: string, dialect: string): Promise<void> {
  await USES[use](await openShop(name, dialect), dialect)
}
