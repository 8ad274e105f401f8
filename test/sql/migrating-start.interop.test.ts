// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import Libsql from 'libsql'
import { describe, expect, it } from 'vitest'
import { connect, openOutbox, openSqlite } from '../../src/transaction/index.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { openClient } from './clients/clients.mjs'
import { closing, openDatabase, recordingTopic, restrictedUrl } from './clients/databases.ts'
import { INSERT_EVENT, openEarlierDatabase } from './earlier-tables.ts'

const refusal = (reason: RegExp) => ({ code: 'ENGINE_TABLE_MISSING', message: expect.stringMatching(reason) })
const clientOf = async (url, name = 'driver') =>
  (await closing(Promise.resolve(openClient(name, url)))).client
const handleOf = (url) =>
  url.startsWith('sqlite:') ? closing(openSqlite(url, { driver: Libsql })) : clientOf(url)
const openLog = async () => (await openDatabase('sqlite')).url

/** Two databases of 0.6.0, each with a prepared branch that has stored an event. The lease of their dead coordinator still runs. */
async function leaveBranches(dialect) {
  const [log, first, second] = [
    await openLog(),
    await openEarlierDatabase(dialect),
    await openEarlierDatabase(dialect),
  ]
  for (const { query } of [first, second]) await query('create table item (item_id int primary key)')
  const words = [
    join(import.meta.dirname, 'dying-publisher.mjs'),
    INSERT_EVENT('left'),
    log,
    first.url,
    second.url,
  ]
  await expect(promisify(execFile)(process.execPath, words)).rejects.toMatchObject({ signal: 'SIGKILL' })

  async function expectRecovery() {
    const topic = recordingTopic()
    const databases = { migrated_a: await handleOf(first.url), migrated_b: await handleOf(second.url) }
    await closing(connect({ log, databases, service: 'shop', topics: [topic], leaseMs: 3_000 }))
    await expect.poll(topic.events, { timeout: 20_000 }).toEqual(['left', 'left'])
    for (const { query } of [first, second]) {
      expect(await query('select item_id from item')).toEqual([{ item_id: 1 }])
      expect(await query(`select last_error from fenbu_event where message_id = ''`)).toEqual([])
    }
  }
  return { first, expectRecovery }
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it('connect recovers the prepared branches of a dead coordinator, which block its own migration', async () => {
    await (await leaveBranches(dialect)).expectRecovery()
  })

  it('openOutbox migrates the table, and publishes its waiting event', async () => {
    const [{ url, query }, topic] = [await openEarlierDatabase(dialect), recordingTopic()]
    await query(INSERT_EVENT('waiting'))
    await closing(openOutbox(await clientOf(url), { service: 'shop', topics: [topic] }))
    await expect.poll(topic.events, { timeout: 20_000 }).toEqual(['waiting'])
    expect((await fenbu('schema', 'status', url, '--for', 'outbox')).stdout).toContain('fenbu_event\tcurrent')
  })

  it('connect with createTables: false is refused before it has opened the log', async () => {
    const [{ url }, log] = [await openEarlierDatabase(dialect), await openDatabase('sqlite')]
    const options = {
      log: log.url,
      databases: { shop: await handleOf(url) },
      service: 'shop',
      topics: [recordingTopic()],
    }
    await expect(connect({ ...options, createTables: false })).rejects.toMatchObject(
      refusal(/fenbu_event .* run: fenbu schema migrate URL --for transaction$/),
    )
    expect(await log.query('select name from sqlite_schema')).toEqual([])
  })
})

it('the prepared branch of an SQLite file commits after fenbu schema migrate has added the columns', async () => {
  const { first, expectRecovery } = await leaveBranches('sqlite')
  const guards = () =>
    first.query(`select name, sql from sqlite_schema where name like 'fenbu_guard_%' order by 1`)
  const before = await guards()
  expect(before).toContainEqual(
    expect.objectContaining({ name: expect.stringContaining('fenbu_guard_columns_') }),
  )
  expect((await fenbu('schema', 'migrate', first.url, '--for', 'outbox')).stdout).toContain(
    'fenbu_event\tupgraded',
  )
  expect(await first.query('select 1 from fenbu_prepared')).toHaveLength(1)
  await expectRecovery()
  expect(await guards()).toEqual(before)
})

describe.each(['postgres', 'mysql'])('on %s', (dialect) => {
  it.each(['prisma', 'drizzle', 'typeorm', 'kysely', 'knex'])('connect migrates through %s', async (name) => {
    const { url } = await openEarlierDatabase(dialect)
    const databases = { shop: await clientOf(url, name) }
    await closing(connect({ log: await openLog(), databases, service: 'shop', topics: [recordingTopic()] }))
    expect((await fenbu('schema', 'status', url, '--for', 'outbox')).stdout).toContain('fenbu_event\tcurrent')
  })

  it('openOutbox refuses a role that may not update, and accepts it with relay: false', async () => {
    const database = await openDatabase(dialect)
    await fenbu('schema', 'migrate', database.url, '--for', 'outbox')
    const url = await restrictedUrl(dialect, database)
    const { username, pathname } = new URL(url)
    await database.query(
      dialect === 'postgres'
        ? `revoke update, delete on all tables in schema public from ${username}`
        : `revoke update, delete on ${pathname.slice(1)}.* from ${username}@'127.0.0.1'`,
    )
    const [client, topics] = [await clientOf(url), [recordingTopic()]]
    await expect(openOutbox(client, { service: 'shop', topics })).rejects.toMatchObject(
      refusal(/grant update/),
    )
    await closing(openOutbox(client, { service: 'shop', topics, relay: false }))
  })
})
