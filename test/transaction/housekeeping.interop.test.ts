// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { INBOX_TABLES } from '../../src/inbox/tables.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { openSqlite } from '../../src/transaction/index.ts'
import { PostgresDecisionLog } from '../../src/transaction/log/postgres/decision-log.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { closing, openDatabase } from '../sql/clients/databases.ts'
import { openMysqlPool, openPgPool } from './pools.ts'

const ROWS = 12_000
const DIGIT = `(${Array.from({ length: 10 }, (_, digit) => `select ${digit} as d`).join(' union all ')})`
/** The numbers `n` from 0 to `ROWS` - 1, in every dialect. */
const NUMBERS = `(select a.d + 10 * b.d + 100 * c.d + 1000 * e.d + 10000 * f.d as n
  from ${DIGIT} a, ${DIGIT} b, ${DIGIT} c, ${DIGIT} e, (select 0 as d union all select 1) f) numbers where n < ${ROWS}`
const EXPLAIN = { postgres: 'explain', mysql: 'explain format = traditional', sqlite: 'explain query plan' }
const FULL_SCAN = /Seq Scan|"type":"(?:ALL|index)"|SCAN fenbu/

async function openManager(dialect: string) {
  const { url } = await openDatabase(dialect)
  const handle = await {
    postgres: () => openPgPool({ connectionString: url }),
    mysql: () => openMysqlPool({ uri: url }),
    sqlite: () => closing(openSqlite(url)),
  }[dialect]()
  const database = databaseOf('shop', handle)
  const query = (text: string) => withSession(database, (session) => session.query(text))
  const count = async (table: string) =>
    Number((await query(`select count(*) as total from ${table}`))[0].total)
  const planOf = async (text: string) => {
    const explain = `${EXPLAIN[dialect]} ${text}`
    if (dialect !== 'sqlite') return query(explain)
    // libsql leaves the EXPLAIN of a write active, so its transaction could not commit.
    const file = new Libsql(url.slice('sqlite:'.length))
    onTestFinished(() => void file.close())
    return file.prepare(explain).all()
  }
  return { database, query, count, planOf }
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it('a backlog of commit markers is compacted in batches', async () => {
    const { database, query, count } = await openManager(dialect)
    await withSession(database, (session) => database.markers.open(session))
    await query(`insert into fenbu_receipt select 'a:shop', 100000 + n, 100000 + n from ${NUMBERS}`)
    const left = [ROWS]
    await withSession(database, (session) => {
      const counting = async (text, values) => {
        const rows = await session.query(text, values)
        if (/delete/.test(text)) left.push(await count('fenbu_receipt'))
        return rows
      }
      return database.markers.add({ ...session, query: counting }, { owner: 'a:shop', low: '1', high: '2' })
    })
    expect(await query('select low, high from fenbu_receipt')).toEqual([{ low: '1', high: '2' }])
    expect(Math.max(...left.slice(1).map((after, at) => left[at] - after))).toBeLessThanOrEqual(5_000)
    expect(left.length).toBeGreaterThan(3)
  })

  it.each([0, ROWS / 2, ROWS])('a sweep finds %i expired rows through the index', async (expired) => {
    const { database, query, planOf } = await openManager(dialect)
    const { removeExpired, nowMs } = database.dialect.tables
    for (const text of INBOX_TABLES[dialect][0].create) await query(text)
    await query(`insert into fenbu_barrier (gid, branch, op, made_ms)
      select n, 'a', 'b', case when n < ${expired} then n else ${nowMs} end from ${NUMBERS}`)
    await query(dialect === 'mysql' ? 'analyze table fenbu_barrier' : 'analyze fenbu_barrier')
    const sent = []
    const recorder = { commitsEachStatement: true, query: async (text) => sent.push(text) && [] }
    const expiry = { key: ['gid', 'branch', 'op'], column: 'made_ms', before: `${nowMs} - 3600000` }
    await removeExpired(recorder, 'fenbu_barrier', expiry)
    const plan = JSON.stringify(await planOf(sent[0]))
    expect(plan).toMatch(/made_ms/)
    expect(plan).not.toMatch(FULL_SCAN)
  })
})

it('a lease is renewed while completed decisions cannot be deleted, and then deletes them in batches', async () => {
  const { url, query } = await openDatabase('postgres')
  const lease = await (await closing(PostgresDecisionLog.open(url, [], 10_000))).acquire()
  const allow = (rows: number) =>
    query(`create or replace function check_size() returns trigger language plpgsql as $$ begin
      assert (select count(*) from deleted) <= ${rows}; return null; end $$`)
  await allow(0)
  await query(
    `create trigger size after delete on fenbu_decision referencing old table as deleted execute function check_size()`,
  )
  const transactions = Array.from({ length: 2_500 }, (_, at) => `${lease.name}/1/${at}`)
  await lease.write(transactions.map((transaction) => ({ type: 'commit', transaction, participants: ['a'] })))
  await lease.write(transactions.map((transaction) => ({ type: 'end', transaction })))
  expect([await lease.renew(), await lease.renew()]).toEqual([true, true])
  const left = async () => (await query('select from fenbu_decision')).length
  expect(await left()).toBe(2_500)
  await allow(1_000)
  await expect.poll(() => lease.renew().then(left)).toBe(0)
})

it('a lease is renewed ahead of the statements that are queued on the connection of the log', async () => {
  const log = await closing(PostgresDecisionLog.open((await openDatabase('postgres')).url, [], 10_000))
  const lease = await log.acquire()
  let answered = 0
  const queued = Array.from({ length: 50 }, () => log.known([lease.name]).then(() => answered++))
  expect(await lease.renew()).toBe(true)
  expect(answered).toBeLessThan(2)
  await Promise.all(queued)
})
