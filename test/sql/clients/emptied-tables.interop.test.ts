import { randomUUID } from 'node:crypto'
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { sharded } from '../../../src/dal/index.ts'
import { RECHECK_MS } from '../../../src/dal/sharding/layout/layout-record.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { connect, openInbox, openOutbox, openSqlite } from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { openClient } from './clients.mjs'
import { closing, openDatabase, recordingTopic } from './databases.ts'

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

const TABLES = {
  postgres: `select tablename as name from pg_tables where schemaname = 'public' order by 1 desc`,
  mysql: 'select table_name as name from information_schema.tables where table_schema = database()',
  sqlite: `select name from sqlite_schema where type = 'table' order by rowid desc`,
}

async function emptiable(dialect) {
  const database = await openDatabase(dialect)
  const empty = async () => {
    for (const { name } of await database.query(TABLES[dialect])) await database.query(`delete from ${name}`)
  }
  return { ...database, empty }
}

const driverOf = (url) => closing(Promise.resolve(openClient('driver', url)))

/** Each opens a module, and returns it with a function that uses its tables once. */
const MODULES = {
  async outbox([{ url }]) {
    const [{ client, transaction }, topic] = [await driverOf(url), recordingTopic(true)]
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const use = async (id) => {
      await transaction((tx) => outbox.publish(tx, topic, id, { key: 'k' }))
      await expect.poll(topic.events).toContain(id)
    }
    return [outbox, use]
  },
  async inbox([{ url }]) {
    const inbox = await closing(openInbox((await driverOf(url)).client))
    const use = async (messageId) => {
      let runs = 0
      const handle = inbox.idempotent('consumer', async () => void runs++)
      for (const _ of [1, 2]) await handle(1, { messageId })
      expect(runs).toBe(1)
    }
    return [inbox, use]
  },
  async workflow([{ url }]) {
    const workflows = await closing(openWorkflows((await driverOf(url)).client))
    const double = workflows.define('double', (flow, n) => flow.step('double', () => 2 * n))
    const use = async (id) => {
      await double.start(id, 21)
      expect(await double.result(id)).toBe(42)
    }
    return [workflows, use]
  },
  async id([{ url }]) {
    const sources = await closing(Promise.resolve(connectIds(url)))
    // A generator that outlives the emptying stops with `ID_SOURCE_REWOUND`, so each use has its own.
    return [sources, async (name) => expect(Number(await sources.strict(name).take())).toBe(1)]
  },
  async session([{ url }]) {
    const sessions = await closing(connectSessions(url, { namespace: 'shop' }))
    return [sessions, async (user) => expect(await sessions.destroyAllOf(user)).toBe(0)]
  },
  async transaction([first, second, log]) {
    const open = async ({ url, query }) => {
      await query('create table if not exists item (id varchar(40) primary key)')
      return url.startsWith('sqlite') ? await closing(openSqlite(url)) : (await driverOf(url)).client
    }
    const databases = { first: await open(first), second: await open(second) }
    const transactions = await closing(connect({ log: log.url, databases }))
    const use = async (id) => {
      await transactions.run(async (tx) => {
        for (const database of Object.values(databases))
          await (await tx.use(database)).query(`insert into item values ('${id}')`)
      })
      for (const { query } of [first, second])
        await expect.poll(() => query('select id from item')).toEqual([{ id }])
    }
    return [transactions, use]
  },
}

describe.each(['postgres', 'mysql', 'sqlite'])('after all tables were emptied on %s', (dialect) => {
  it.each(Object.keys(MODULES))('%s works in a running process and in a new one', async (name) => {
    const logDialect = dialect === 'sqlite' ? dialect : 'postgres'
    const dialects = name === 'transaction' ? [dialect, dialect, logDialect] : [dialect]
    const databases = await Promise.all(dialects.map(emptiable))
    const empty = (some = databases) => Promise.all(some.map((database) => database.empty()))

    const [running, use] = await MODULES[name](databases)
    await use(randomUUID())
    // The decision log has the lease of the running coordinator, which is no initial row.
    await empty(databases.slice(0, 2))
    await use(randomUUID())
    await running.close()

    await empty()
    const [, useAgain] = await MODULES[name](databases)
    await useAgain(randomUUID())
    if (name === 'transaction' && dialect !== 'postgres')
      expect(await databases[0].query('select id from fenbu_identity')).toHaveLength(1)
  })

  it('the DAL records its layout again, unless only some sources have lost it', async () => {
    const [first, second] = [await emptiable(dialect), await emptiable(dialect)]
    const open = () => {
      const sources = { ds0: first.url, ds1: second.url }
      const db = new Kysely({ dialect: sharded({ sources, tables: { kind: 'broadcast' } }) })
      onTestFinished(() => db.destroy())
      return db
    }
    const read = (db) => db.selectFrom('kind').selectAll().execute()
    const layouts = () => second.query('select layout from fenbu_layout')

    const running = open()
    await running.schema
      .createTable('kind')
      .addColumn('id', 'integer', (id) => id.primaryKey())
      .execute()
    const recorded = await layouts()
    await Promise.all([first.empty(), second.empty()])
    // The running process notices at its next check. No read may fail until then.
    while ((await layouts()).length === 0) expect(await read(running)).toEqual([])
    expect(await layouts()).toEqual(recorded)

    await Promise.all([first.empty(), second.empty()])
    await first.query('insert into kind values (1)')
    await expect(read(open())).rejects.toThrow('kind is newly configured as broadcast')
    await second.query('insert into kind values (1)')
    const started = open()
    expect(await read(started)).toEqual([{ id: 1 }])

    // The running process accepts the new one's record at its next check.
    const nowMs = performance.now.bind(performance)
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs() + RECHECK_MS)
    expect(await read(running).finally(() => clock.mockRestore())).toEqual([{ id: 1 }])

    await first.empty()
    await expect
      .poll(() => read(started).catch(({ message }) => message))
      .toContain('ds0 has no recorded layout')
  })
})
