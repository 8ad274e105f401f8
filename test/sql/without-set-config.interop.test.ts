// A hardened PostgreSQL revokes `set_config`, so that injected SQL cannot change the settings of row-level security.
import { setImmediate } from 'node:timers/promises'
import { Kysely, sql } from 'kysely'
import { expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect, sharded } from '../../src/dal/index.ts'
import { openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { openDeliveries } from '../transaction/changed-schemas.ts'
import { openClient } from './clients/clients.mjs'
import { closing, openDatabase, recordingTopic, restrictedUrl } from './clients/databases.ts'

const LIMIT = `current_setting('idle_in_transaction_session_timeout')`

async function hardenedUrl(database) {
  await database.query('revoke execute on function set_config(text, text, boolean) from public')
  const url = await restrictedUrl('postgres', database)
  await database.query(`grant create on schema public to ${new URL(url).username}`)
  return url
}

it.each([
  'driver',
  'prisma',
  ...repeatsInDeepRun('kysely', 'drizzle', 'drizzlePostgresJs', 'typeorm', 'knex', 'sequelize'),
])('%s relays events, handles messages with an idle limit, and reads workflows', async (name) => {
  const database = await openDatabase('postgres')
  await database.query(`create table item (item_id int primary key, idle text default ${LIMIT})`)
  const orm = await openClient(name, await hardenedUrl(database))
  onTestFinished(() => orm.close())

  const topic = { ...recordingTopic(), checkOutboxEvent: () => setImmediate() }
  const outbox = await closing(openOutbox(orm.client, { service: 'shop', topics: [topic] }))
  const handle = (await closing(openInbox(orm.client))).idempotent('billing', async (_, tx) => {
    await orm.insert(tx, 1)
    await outbox.publish(tx, topic, 'plain')
    await outbox.publish(tx, topic, 'with headers', { headers: { tenant: 'a' } })
  })
  await (await openDeliveries())(handle, undefined, 'm', {}, { handlerTimeoutMs: 20_000 })
  await outbox.flush()
  expect([topic.events().sort(), outbox.problems]).toEqual([['plain', 'with headers'], []])
  const hasLimit = !['kysely', 'drizzlePostgresJs'].includes(name)
  const limited = expect.stringMatching(hasLimit ? /^(40|10)s$/ : /^0$/)
  expect(await database.query('select idle from item')).toEqual([{ idle: limited }])

  const workflows = await closing(openWorkflows(orm.client, { concurrency: 0 }))
  expect(await workflows.define('order', async () => {}).status('unknown')).toBeUndefined()
})

it('the DAL writes to several shards, and applies a lock timeout behind PgBouncer', async () => {
  const database = await openDatabase('postgres')
  const open = (dialect) => {
    const db = new Kysely({ dialect })
    onTestFinished(() => db.destroy())
    return db
  }
  const shardsAt = (main) =>
    open(sharded({ sources: { main }, tables: { item: { key: 'id', tablesPerSource: 2 } } }))
  await shardsAt(database.url)
    .schema.createTable('item')
    .addColumn('id', 'integer')
    .addColumn('idle', 'text')
    .execute()
  for (const table of ['item_0', 'item_1'])
    await database.query(`alter table ${table} alter idle set default ${LIMIT}`)
  const url = await hardenedUrl(database)

  const db = shardsAt(url)
  await db
    .insertInto('item')
    .values([1, 2, 3, 4].map((id) => ({ id })))
    .execute()
  expect(await db.selectFrom('item').select('idle').distinct().execute()).toEqual([{ idle: '30s' }])

  const bouncer = await startRealPgBouncer(url)
  onTestFinished(() => bouncer.stop())
  const pooled = open(dalDialect(bouncer.url, { lockTimeoutMs: 5_000 }))
  expect((await sql.raw(`select ${LIMIT} as idle`).execute(pooled)).rows).toEqual([{ idle: '30s' }])
})
