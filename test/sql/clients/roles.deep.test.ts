import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/transaction/index.ts'
import { openClient } from './clients.mjs'
import { closing, openDatabase, openShop, recordingTopic } from './databases.ts'

it.each(['drizzle', 'typeorm', 'knex', 'kysely', 'prisma'])(
  'a handler that switches to the role of a tenant publishes and commits in two databases: %s',
  async (name) => {
    const shops = [await openShop(name, 'postgres'), await openShop(name, 'postgres')]
    const [service, tenant] = ['service', 'tenant'].map((role) => `${role}_${randomUUID().slice(0, 8)}`)
    await shops[0].query(`create role ${tenant}; create role ${service} login in role ${tenant}`)
    const orms = []
    for (const { url, query } of shops) {
      await query(`grant all on schema public to ${service}; grant all on item to ${tenant}`)
      const orm = await openClient(name, url.replace('postgres@', `${service}@`))
      onTestFinished(() => orm.close())
      orms.push(orm)
    }
    const topic = recordingTopic()
    const databases = { left: orms[0].client, right: orms[1].client }
    const transactions = await closing(
      connect({ log: (await openDatabase('sqlite')).url, databases, service: 'shop', topics: [topic] }),
    )

    const handler = transactions.idempotent('stock', databases.left, async (id, tx) => {
      for (const { client, raw, insert } of orms) {
        await raw(await tx.use(client), `set local role ${tenant}`)
        await tx.publish(topic, id)
        // Only the tenant itself, and not its member, passes the policy.
        await insert(await tx.use(client), id)
      }
    })
    for (const { query } of shops)
      await query(
        `alter table item enable row level security; create policy own on item using (current_user = '${tenant}')`,
      )
    await handler(1, { messageId: 'only' })

    for (const { ids } of shops) await expect.poll(ids).toEqual([1])
    await expect.poll(topic.events).toEqual([1, 1])
  },
)
