// `outbox.publishAll` beside single calls of `publish` in one transaction, on PostgreSQL and MariaDB.
import { openOutbox } from 'fenbu/transaction'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { startMariaDb } from './distance/mariadb.js'
import { ratioCell, table } from './harness/page.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Outbox batches'

const FULL = { events: 10_000, rounds: 3 }
const QUICK = { events: 50, rounds: 1 }
const TOPICS = {
  'without keys': { name: 'plain', publish: async () => {} },
  'with a key each': { name: 'ordered', ordered: true, publish: async () => {} },
}

export async function run({ log, quick }) {
  const plan = quick ? QUICK : FULL
  const cases = []
  const postgres = await startPostgres()
  try {
    const pool = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
    cases.push(...(await measure('PostgreSQL', pool, () => pool.connect(), plan, log)))
  } finally {
    await postgres.stop()
  }

  const mariadb = await startMariaDb()
  try {
    const admin = await mysql.createConnection(mariadb.urlOf(''))
    await admin.query('create database shop').finally(() => admin.end())
    const pool = mysql.createPool(mariadb.urlOf('shop'))
    cases.push(...(await measure('MariaDB', pool, () => pool.getConnection(), plan, log)))
  } finally {
    await mariadb.stop()
  }
  return { bench: 'outbox-batch', plan, cases }
}

async function measure(database, pool, takeConnection, { events, rounds }, log) {
  const outbox = await openOutbox(pool, { service: 'shop', topics: Object.values(TOPICS), relay: false })
  const tx = await takeConnection()
  const ways = {
    all: (topic, items) => outbox.publishAll(tx, topic, items),
    async single(topic, items) {
      for (const { event, ...options } of items) await outbox.publish(tx, topic, event, options)
    },
  }

  const cases = []
  try {
    for (const [kind, topic] of Object.entries(TOPICS)) {
      const itemOf = (_, user) =>
        topic.ordered ? { event: { user }, key: `user-${user}` } : { event: { user } }
      const items = Array.from({ length: events }, itemOf)
      const rates = { all: [], single: [] }
      for (let round = 1; round <= rounds; round++) {
        log(`${database}, ${kind}: round ${round} of ${rounds}`)
        for (const [way, publish] of Object.entries(ways)) {
          for (const name of ['fenbu_event', 'fenbu_event_key']) await tx.query(`truncate table ${name}`)
          const startedMs = performance.now()
          await tx.query('begin')
          await publish(topic, items)
          await tx.query('commit')
          rates[way].push((events * 1_000) / (performance.now() - startedMs))
        }
      }
      const [all, single] = [rates.all, rates.single].map((each) => rounded(median(each)))
      cases.push({ database, kind, all, single, gain: compareRates(rates.all, rates.single) })
    }
  } finally {
    tx.release()
    await outbox.close()
    await pool.end()
  }
  return cases
}

export function report({ plan, cases }) {
  const rows = cases.map(({ database, kind, all, single, gain }) => [
    `${database}, ${kind}`,
    all,
    single,
    ratioCell(gain),
  ])
  return `${table([`${plan.events.toLocaleString('en')} events`, '`publishAll`, events/s', '`publish`, events/s', 'ratio'], rows)}

One transaction stores the events and commits, with \`pg\` or \`mysql2\` on loopback. No relay runs.`
}
