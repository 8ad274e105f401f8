// A deploy and its rollback on the tables of the last release, by an account that has only that release's documented privileges.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { promisify } from 'node:util'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { commandOf } from '../released-build.js'
import { load, PACKAGES } from './versions.ts'

const STAGE_ORDERS = 30
const KEYS = 3

const DIALECTS = {
  postgres: {
    start: sharedPostgres,
    poolOf: (url) => new pg.Pool({ connectionString: url }),
    connectionOf: (pool) => pool.connect(),
    rowsOf: (result) => result.rows,
    tables: "select tablename as name from pg_tables where schemaname = 'public'",
    createUser: (user) => `create role ${user} login password '${user}'`,
  },
  mysql: {
    start: sharedMariaDb,
    poolOf: (uri) => mysql.createPool({ uri, allowPublicKeyRetrieval: true }),
    connectionOf: (pool) => pool.getConnection(),
    rowsOf: ([rows]) => rows,
    tables: 'select table_name as name from information_schema.tables where table_schema = database()',
    createUser: (user) => `create user ${user} identified by '${user}'`,
  },
}

it.each(Object.keys(DIALECTS))('every order is delivered and booked once on %s', async (dialect) => {
  const { start, poolOf, connectionOf, rowsOf, tables, createUser } = DIALECTS[dialect]
  const { url } = await start()
  const owner = poolOf(url)
  onTestFinished(() => owner.end())
  const query = async (sql) => rowsOf(await owner.query(sql))
  const migrate = (version) =>
    promisify(execFile)(process.execPath, [
      commandOf(PACKAGES[version]),
      ...['schema', 'migrate', url, '--for', 'outbox,inbox,workflow'],
    ])

  await migrate('released')
  for (const table of ['deliveries', 'bookings']) await query(`create table ${table} (id int not null)`)
  const user = `shop_${randomUUID().slice(0, 8)}`
  await query(createUser(user))
  for (const { name } of await query(tables))
    await query(`grant select, insert, update, delete on ${name} to ${user}`)
  const account = Object.assign(new URL(url), { username: user, password: user }).href

  async function open(version) {
    const { openInbox, openOutbox } = await load(version, 'fenbu/transaction')
    const { openWorkflows } = await load(version, 'fenbu/workflow')
    const pool = poolOf(account)
    const handles = []
    let closed: Promise<void> | undefined
    function close() {
      closed ??= (async () => {
        for (const handle of handles.toReversed()) await handle.close()
        await pool.end()
      })()
      return closed
    }
    onTestFinished(close)
    async function opened(opening) {
      handles.push(await opening)
      return handles.at(-1)
    }

    const inbox = await opened(openInbox(pool))
    const deliver = inbox.idempotent('delivery', (id, tx) =>
      tx.query(`insert into deliveries values (${id})`),
    )
    const publish = async (id, { messageId }) => void (await deliver(id, { messageId }))
    const topic = { name: 'placed', ordered: true, publish }
    const outbox = await opened(openOutbox(pool, { topics: [topic], pollMs: 20, service: 'shop' }))
    const workflows = await opened(openWorkflows(pool, { pollMs: 20 }))
    const fulfil = workflows.define(
      'fulfil',
      async (flow, id) => {
        await flow.waitFor('paid')
        await flow.transaction(
          'book',
          async (tx) => void (await tx.query(`insert into bookings values (${id})`)),
        )
      },
      { perKey: { key: (id) => id % KEYS, limit: 5 } },
    )

    async function place(id) {
      const tx = await connectionOf(pool)
      await tx.query('begin')
      await outbox.publish(tx, topic, id, { key: `${id % KEYS}` })
      await fulfil.start(id, id, { tx })
      await tx.query('commit')
      tx.release()
    }
    return { place, fulfil, close }
  }

  const orders = []
  async function stage(...processes) {
    for (let at = 0; at < STAGE_ORDERS; at++) {
      await processes[at % processes.length].place(orders.length)
      orders.push(orders.length)
    }
  }

  const before = await open('released')
  await stage(before)

  // The account gets no privilege on any table that the migration adds.
  await migrate('current')
  await stage(before)
  const upgraded = await open('current')
  await stage(before, upgraded)
  await before.close()
  await stage(upgraded)
  for (const id of orders.slice(0, STAGE_ORDERS)) await upgraded.fulfil.signal(id, 'paid', true)

  const after = await open('released')
  await stage(upgraded, after)
  await upgraded.close()
  await stage(after)
  for (const id of orders.slice(STAGE_ORDERS)) await after.fulfil.signal(id, 'paid', true)

  for (const table of ['deliveries', 'bookings'])
    await expect
      .poll(() => query(`select id from ${table} order by id`), { timeout: 60_000 })
      .toEqual(orders.map((id) => ({ id })))
})
