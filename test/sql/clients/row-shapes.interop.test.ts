import { createRequire } from 'node:module'
import mysql from 'mysql2/promise'
import { expect, it, onTestFinished } from 'vitest'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { closing, openDatabase, recordingTopic } from './databases.ts'

const load = createRequire(new URL('../../interop/package.json', import.meta.url))

async function drizzleOn(driver: string, client) {
  onTestFinished(() => client.end())
  await thirdPartyPackage('drizzle-orm')
  return load(`drizzle-orm/${driver}`).drizzle(client)
}

async function onPostgresJs(transformOf) {
  const postgres = await thirdPartyPackage('postgres')
  const { url } = await openDatabase('postgres')
  return drizzleOn('postgres-js', postgres(url, { transform: transformOf(postgres), onnotice() {} }))
}

async function onMysql(options: object) {
  return drizzleOn('mysql2', mysql.createPool({ uri: (await openDatabase('mysql')).url, ...options }))
}

it.each([
  ['postgres.camel', () => onPostgresJs(({ camel }) => camel)],
  ['a renaming of its own', () => onPostgresJs(() => ({ column: { from: (name) => `the ${name}` } }))],
  ['rowsAsArray', () => onMysql({ rowsAsArray: true })],
  ['nestTables', () => onMysql({ nestTables: true })],
])('the outbox and the inbox work on Drizzle with %s', async (_, open) => {
  const db = await open()
  const [plain, ordered] = [{ ...recordingTopic(), name: 'plain' }, recordingTopic(true)]
  const outbox = await closing(openOutbox(db, { service: 'shop', topics: [plain, ordered] }))
  const inbox = await closing(openInbox(db))
  const handle = inbox.idempotent('consumer', async (order_id, tx) => {
    await outbox.publish(tx, plain, { order_id })
    await outbox.publish(tx, ordered, { order_id }, { key: 'k' })
  })
  for (const id of [1, 1, 2]) await handle(id, { messageId: `m-${id}` })
  await expect(handle(3, { messageId: 'm-1' })).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
  await expect.poll(() => plain.sent.length + ordered.sent.length).toBe(4)
  expect(ordered.events()).toEqual([{ order_id: 1 }, { order_id: 2 }])
  expect(plain.events()).toEqual(expect.arrayContaining(ordered.events()))
  expect(outbox.problems).toEqual([])
})

it.each([
  ['parses', (value) => (value?.startsWith?.('{') ? JSON.parse(value) : value)],
  ['rewrites', (value) => value?.replace?.('order_id', 'orderId') ?? value],
])('the outbox refuses a client that %s the values of text columns', async (_, from) => {
  const db = await onPostgresJs(() => ({ value: { from } }))
  await expect(openOutbox(db, { service: 'shop', topics: [recordingTopic()] })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('transforms and type parsers'),
  })
})
