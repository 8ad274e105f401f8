// The cost of a poll or a sweep must not grow with the backlog, whatever statistics the planner has.
// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import Libsql from 'libsql'
import mysql from 'mysql2'
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Barrier } from '../../src/inbox/barrier.ts'
import { INBOX_TABLES } from '../../src/inbox/tables.ts'
import { SESSION_TABLES } from '../../src/session/backends/tables.ts'
import { connect as connectSessions } from '../../src/session/index.ts'
import { LocalDatabase } from '../../src/sql/local/local-database.ts'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { MysqlDecisionLog } from '../../src/transaction/log/mysql/decision-log.ts'
import { PostgresDecisionLog } from '../../src/transaction/log/postgres/decision-log.ts'
import { SqliteDecisionLog } from '../../src/transaction/log/sqlite/decision-log.ts'
import { LOG_TABLES } from '../../src/transaction/resource/definitions.ts'
import { openDatabase } from '../sql/clients/databases.ts'

const ROWS = 20_000
const DIGIT = `(${Array.from({ length: 10 }, (_, digit) => `select ${digit} as d`).join(' union all ')})`
/** The numbers `n` from 0 to `ROWS` - 1, in every dialect. */
const NUMBERS = `(select a.d + 10 * b.d + 100 * c.d + 1000 * e.d + 10000 * f.d as n
  from ${DIGIT} a, ${DIGIT} b, ${DIGIT} c, ${DIGIT} e, (select 0 as d union all select 1) f) numbers`
const FUTURE = 4e12
/** The number of rows from which outdated statistics were taken. */
const ANALYZED = { 'from healthy rows': 2_000, 'from a few rows': 10, 'from an emptied table': 0 }
const STATISTICS = ['fresh', 'none', ...Object.keys(ANALYZED)]

/** Creates a table with the `backlog` rows. They and the `healthy` rows are select lists over `n`. */
async function openTable(dialect, statistics, definitions, { table, backlog, healthy }) {
  const database = await openDatabase(dialect)
  const { query } = database
  for (const text of definitions[dialect].flatMap(({ create }) => create)) await query(text)
  if (dialect === 'postgres')
    await query(`alter table ${table} set (autovacuum_enabled = off, vacuum_truncate = off)`)
  if (dialect === 'mysql') await query(`alter table ${table} stats_auto_recalc = 0`)

  const fill = (columns, count) =>
    query(`insert into ${table} select ${columns} from ${NUMBERS} where n < ${count}`)
  const analyze = () =>
    query(`${{ postgres: 'vacuum analyze', mysql: 'analyze table', sqlite: 'analyze' }[dialect]} ${table}`)
  if (statistics in ANALYZED) {
    // PostgreSQL estimates the rows from the pages, so an emptied table must keep them.
    if (dialect === 'postgres') await fill(backlog, ROWS).then(() => query(`delete from ${table}`))
    await fill(healthy, ANALYZED[statistics])
    await analyze()
    await query(`delete from ${table}`)
  }
  await fill(backlog, ROWS)
  if (statistics === 'fresh') await analyze()

  /** Opens a client on connections of its own, and returns the number of rows that `work` reads with it. */
  return (open, work) => COUNTERS[dialect]({ ...database, table }, open, work)
}

/** Keeps the vacuum from removing deleted rows, which changes the planner's estimates. */
async function holdOldTransaction() {
  const client = new pg.Client((await openDatabase('postgres')).url)
  await client.connect()
  onTestFinished(() => client.end())
  await client.query('begin; select txid_current()')
}

function openDriver(dialect, url) {
  const client = {
    postgres: () => new pg.Pool({ connectionString: url }),
    mysql: () => mysql.createPool(url).promise(),
    sqlite: () => new Libsql(url.slice('sqlite:'.length)),
  }[dialect]()
  return { client, close: async () => void (await (client.end ? client.end() : client.close())) }
}

const COUNTERS = {
  async postgres({ url, query, table }, open, work) {
    const read = async () => {
      await query('select pg_stat_force_next_flush()')
      const [{ total }] = await query(
        `select seq_tup_read + idx_tup_fetch as total from pg_stat_user_tables where relname = '${table}'`,
      )
      return Number(total)
    }
    const before = await read()
    const client = await open(url)
    await work(client).finally(() => client.close())

    // A connection reports its counters when it ends.
    const others = `select from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()`
    await expect.poll(() => query(others)).toEqual([])
    return (await read()) - before
  },

  async mysql({ url }, open, work) {
    const checkouts = vi.spyOn(mysql.PoolConnection.prototype, 'release')
    onTestFinished(() => checkouts.mockRestore())
    const client = await open(url)
    onTestFinished(() => client.close())
    await work(client)

    let total = 0
    for (const connection of new Set(checkouts.mock.contexts)) {
      const [rows] = await connection.promise().query(`show session status like 'Handler_read%'`)
      for (const { Value } of rows) total += Number(Value)
    }
    expect(total).toBeGreaterThan(0)
    return total
  },

  /** The drivers have no counters, so this fails if the plan of a statement scans or sorts the table. */
  async sqlite({ url, table }, open, work) {
    const native = process.getBuiltinModule('node:sqlite')?.DatabaseSync
    const spies = [Libsql, ...(native ? [native] : [])].map(({ prototype }) => vi.spyOn(prototype, 'prepare'))
    onTestFinished(() => {
      for (const spy of spies) spy.mockRestore()
    })
    const client = await open(url)
    await work(client).finally(() => client.close())

    const texts = spies
      .flatMap((spy) => spy.mock.calls.flat())
      .filter((text) => new RegExp(`^(?:select|delete|update).* ${table}\\b`, 's').test(text))
    expect(texts).not.toEqual([])
    const file = new Libsql(url.slice('sqlite:'.length))
    onTestFinished(() => void file.close())
    const planOf = (text) => JSON.stringify(file.prepare(`explain query plan ${text}`).all())
    // A scan without a condition ends at its limit.
    const unbounded = texts.filter((text) =>
      (/where/.test(text) ? /SCAN fenbu|FOR ORDER BY/ : /FOR ORDER BY/).test(planOf(text)),
    )
    expect([...new Set(unbounded)]).toEqual([])
    return 0
  },
}

describe.each(STATISTICS)('with statistics: %s', (statistics) => {
  it.each(['postgres', 'mysql', 'sqlite'])(
    'the inbox records a message and sweeps a batch on %s',
    async (dialect) => {
      const rowsRead = await openTable(dialect, statistics, INBOX_TABLES, {
        table: 'fenbu_barrier',
        backlog: `n, 'billing', 'handled', case when n < ${ROWS / 2} then ${FUTURE} else n end, null, null`,
        healthy: `n, 'billing', 'handled', ${FUTURE} + n, null, null`,
      })
      const work = async ({ client }) => {
        const database = await LocalDatabase.open('test', client, {})
        const barrier = new Barrier(database, NODE_WORLD)
        const handled = vi.fn(async () => {})
        const limits = { signal: new AbortController().signal, rollbackMs: 60_000 }
        // A new message, its duplicate, and one whose rows are partly swept.
        for (const id of ['new', 'new', `${ROWS - 1}`])
          await database.transaction(async (tx) => {
            const delivery = { consumer: 'billing', messageId: id, message: {}, subscription: 'placed' }
            await barrier.message(await database.within('test', tx, true), delivery, handled)
          }, limits)
        expect(handled).toHaveBeenCalledTimes(2)

        const { removeExpired, nowMs } = database.dialect.tables
        const expiry = { key: ['gid', 'branch', 'op'], column: 'made_ms', before: `${nowMs} - 3600000` }
        expect(await removeExpired(await database.open(), 'fenbu_barrier', expiry)).toBe(true)
      }
      expect(await rowsRead((url) => openDriver(dialect, url), work)).toBeLessThan(2_500)
    },
  )

  it.each(['postgres', 'mysql', 'sqlite'])('expired sessions are swept on %s', async (dialect) => {
    if (dialect === 'postgres') await holdOldTransaction()
    const rowsRead = await openTable(dialect, statistics, SESSION_TABLES, {
      table: 'fenbu_session',
      backlog: `n, 'v', '${'r'.repeat(100)}', null, case when n % 2 = 0 then ${FUTURE} else n end`,
      healthy: `n, 'v', '${'r'.repeat(100)}', null, ${FUTURE} + n`,
    })
    const sweep = async (sessions) => expect(await sessions.sweep()).toBe(ROWS / 2)
    const read = await rowsRead(
      (url) => connectSessions(url, { namespace: 'shop', sweepIntervalMs: 0, timeoutMs: 60_000 }),
      sweep,
    )
    expect(read / (ROWS / 2)).toBeLessThan(2.5)
  })

  it.each([
    ['postgres', PostgresDecisionLog],
    ['mysql', MysqlDecisionLog],
    ['sqlite', SqliteDecisionLog],
  ])('sagas are polled, checked and deleted on %s', async (dialect, Log) => {
    const steps = (name) => `'[{"number":1,"name":"${name}","input":"1"}]'`
    const rowsRead = await openTable(dialect, statistics, LOG_TABLES, {
      table: 'fenbu_saga',
      // The first 1,000 belong to another service, and all others have the same due time.
      backlog: `n, 0, case when n < 1000 then ${steps('other')} else ${steps('pay')} end, 'cancel', 1, case when n < 1000 then n / 3 else 1000 end, null`,
      healthy: `n, 0, ${steps('pay')}, null, 0, null, null`,
    })
    const work = async ({ sagas }) => {
      for (let poll = 0; poll < 10; poll++) expect(await sagas.leaseDue(['pay'])).toEqual([])
      const gids = (await sagas.leaseDue(['pay'])).map(({ gid }) => gid)
      expect(await sagas.existing(gids)).toHaveLength(100)
      await Promise.all(gids.map((gid) => sagas.forget(gid)))
      expect([await sagas.existing(gids), await sagas.undecided()]).toEqual([[], []])
      expect(await sagas.gids(1_000)).toHaveLength(1_000)
    }
    // MySQL also counts the reads of its temporary tables. A single scan would exceed its bound.
    expect(await rowsRead((url) => Log.open(url, [], 10_000), work)).toBeLessThan(
      dialect === 'mysql' ? ROWS : 3_000,
    )
  })

  it.each([
    ['postgres', PostgresDecisionLog, `n, 'other', '{a}', now()`],
    ['mysql', MysqlDecisionLog, `n, 'other', '["a"]', 0, 1`],
  ])('completed decisions are deleted on %s', async (dialect, Log, row) => {
    const rowsRead = await openTable(dialect, statistics, LOG_TABLES, {
      table: 'fenbu_decision',
      backlog: row,
      healthy: row,
    })
    const work = async (log) => {
      const lease = await log.acquire()
      const transactions = Array.from({ length: 1_000 }, (_, at) => `${lease.name}/1/${at}`)
      await lease.write(
        transactions.map((transaction) => ({ type: 'commit', transaction, participants: ['a'] })),
      )
      await lease.write(transactions.map((transaction) => ({ type: 'end', transaction })))
      await lease.release(true)
    }
    // A process reads the table once, when it acquires its lease.
    const read = (await rowsRead((url) => Log.open(url, [], 10_000), work)) - ROWS
    expect(read).toBeGreaterThanOrEqual(1_000)
    // MySQL also counts the reads of its temporary tables.
    expect(read).toBeLessThan(dialect === 'mysql' ? 6_000 : 2_500)
  })
})
