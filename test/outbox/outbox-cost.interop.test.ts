import { createHash } from 'node:crypto'
import { Kysely, PostgresDialect } from 'kysely'
import Libsql from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { routeTopics } from '../../src/outbox/destinations/destination.ts'
import { TableRelay } from '../../src/outbox/relay/table-relay.ts'
import { LocalDatabase } from '../../src/sql/local/local-database.ts'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { type RealPostgres, startRealPostgres } from '../interop/real-postgres.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { destinationOf, oldTableSql } from './event-rows.ts'

const BACKLOG = 15_000
/** Number of events whose cost is measured. One scan of the backlog for each batch would add 30 to 150 rows to each. */
const MEASURED = 1_000
const ROWS_MAX = 25

// A private server, because scans keep reading deleted rows while an older transaction is open in any database.
let postgres: RealPostgres
beforeAll(async () => {
  postgres = await startRealPostgres(['autovacuum=off'])
  return () => postgres.stop()
})

/** Each engine has one connection, and `rowsRead` counts the rows and index entries that it has read. */
const ENGINES = {
  async postgres() {
    const client = new pg.Pool({ connectionString: postgres.url, max: 1 })
    onTestFinished(() => client.end())
    const run = (text) => client.query(text)
    await run('drop schema public cascade; create schema public')
    return {
      client,
      run,
      keepStatistics() {},
      // The table keeps its pages, as it does when a writer is active.
      analyze: (table) => run(`vacuum (analyze, truncate false) ${table}`),
      // A scan of a whole index counts only the entries that match, so index pages count too: ten as one row.
      async rowsRead() {
        await run('select pg_stat_force_next_flush()')
        const { rows } = await run(`select (select sum(seq_tup_read) from pg_stat_user_tables)
          + (select sum(idx_tup_read) from pg_stat_user_indexes)
          + (select sum(idx_blks_hit + idx_blks_read) / 10 from pg_statio_user_indexes) as count`)
        return Number(rows[0].count)
      },
    }
  },

  /** Its writes are statements of their own, without the planner settings. */
  async kysely() {
    const engine = await ENGINES.postgres()
    return { ...engine, client: new Kysely({ dialect: new PostgresDialect({ pool: engine.client }) }) }
  },

  async mysql() {
    const client = mysql.createPool({ uri: (await sharedMariaDb()).url, connectionLimit: 1 })
    onTestFinished(() => client.end())
    const run = (text) => client.query(text)
    return {
      client,
      run,
      keepStatistics: (table) => run(`alter table ${table} stats_auto_recalc = 0`),
      analyze: (table) => run(`analyze table ${table}`),
      // The server also counts the reads of its temporary tables, which are about half of all.
      async rowsRead() {
        const [rows] = await run(`show session status like 'Handler_read%'`)
        return rows.reduce((sum, { Value }) => sum + Number(Value), 0) / 2
      },
    }
  },

  async sqlite() {
    const client = new Libsql(':memory:')
    onTestFinished(() => void client.close())
    // `sqlite_stmt` lists a statement until it is garbage collected.
    const statements = []
    const prepare = client.prepare.bind(client)
    client.prepare = (text) => statements[statements.push(prepare(text)) - 1]
    return {
      client,
      run: (text) => client.exec(text),
      keepStatistics() {},
      analyze: (table) => client.exec(`analyze ${table}`),
      // SQLite counts the rows of full scans, but for other reads only its instructions: 25 count as one row.
      rowsRead: () =>
        client.prepare('select sum(nscan) + sum(nstep) / 25 as count from sqlite_stmt').all()[0].count,
    }
  },
}

const isOld = (at) => at < BACKLOG - MEASURED
/** `keyOf`: the key of an event. `isWaiting`: it is in a backoff. `isRetried`: its backoff has ended. `isInOldTable`: it is in `fenbu_outbox`. */
const SHAPES = {
  'no key': {},
  '50 keys': { keyOf: (at) => at % 50 },
  'a key for each event': { keyOf: (at) => at },
  '50 keys after retries': { keyOf: (at) => at % 50, isRetried: (at) => at < 50 },
  'a failing key with a backlog': {
    keyOf: (at) => (isOld(at) ? 'failing' : at % 50),
    isWaiting: (at) => at === 0,
  },
  'no key, beside failing events': { isWaiting: isOld },
  'one key': { keyOf: () => 'hot' },
  '50 keys, one after another': { keyOf: (at) => Math.floor((50 * at) / BACKLOG) },
  'keys, beside many failing keys': { keyOf: (at) => at, isWaiting: isOld },
  'delays, behind a failing key': {
    keyOf: (at) => (isOld(at) ? 'failing' : null),
    isWaiting: (at) => at === 0,
  },
  'delays and keys': { keyOf: (at) => (at % 2 === 0 && at < 2 * MEASURED ? at % 20 : null) },
  'rows of the old table': { isInOldTable: true },
  'rows of the old table, beside failing ones': { isInOldTable: true, isWaiting: isOld },
}
const STATISTICS = ['none', 'fresh', 'of an empty table', 'of one row']

/** The gate runs each shape with one kind of statistics. */
const CASES = Object.keys(SHAPES).flatMap((shape, row) =>
  STATISTICS.flatMap((statistics, column) =>
    row % STATISTICS.length === column ? [[shape, statistics]] : repeatsInDeepRun([shape, statistics]),
  ),
)

async function insert(run, { keyOf, isWaiting, isRetried, isInOldTable }, count) {
  const nowMs = Date.now()
  const rowOf = (at) => {
    const dueMs = isWaiting?.(at) ? nowMs + 170_000 : nowMs - (isRetried?.(at) ? 1_000 : 100_000 - at)
    const common = `'${at}/1', '${at}', ${dueMs}`
    if (isInOldTable) return `(${common}, 'placed')`

    const present = `${common}, '', '{}', '${destinationOf('placed')}'`
    if (keyOf === undefined) return `(${present}, null, null, null, 0)`
    if (keyOf(at) === null) return `(${present}, 1, null, null, 0)`
    const hash = createHash('sha256')
      .update(String(keyOf(at)))
      .digest('hex')
    return `(${present}, null, '${keyOf(at)}', '${hash}', ${at})`
  }
  const columns = 'message_id, event, due_ms, topic'
  const target = isInOldTable
    ? `fenbu_outbox (${columns})`
    : `fenbu_event (${columns}, options, destination, deliver_at_ms, event_key, key_hash, seq)`
  await run(`insert into ${target} values ${Array.from({ length: count }, (_, at) => rowOf(at))}`)
}

describe.each(Object.keys(ENGINES))(
  'on %s, the relay reads a few rows for each event of a backlog',
  (engine) => {
    const cases = engine === 'kysely' ? [...CASES.slice(0, 2), ...repeatsInDeepRun(...CASES.slice(2))] : CASES
    it.each(cases)('with %s; statistics: %s', async (name, statistics) => {
      const { client, run, keepStatistics, analyze, rowsRead } = await ENGINES[engine]()
      const shape = SHAPES[name]
      const table = shape.isInOldTable ? 'fenbu_outbox' : 'fenbu_event'
      if (shape.isInOldTable)
        for (const text of oldTableSql(engine.replace('kysely', 'postgres'))) await run(text)
      const sent = []
      // Closing the relay ends the flush after the batch in flight.
      const publish = async (event, { key }) => {
        if (sent.push({ event, key }) === MEASURED + 1) void relay.close()
      }
      const topics = routeTopics('test', [{ name: 'placed', publish }], 'shop')
      const options = { pollMs: 1_000, leaseMs: 40_000, batchSize: 500, batchBytes: 8 * 2 ** 20, relay: true }
      const relay = new TableRelay(await LocalDatabase.open('test', client, {}), topics, options, NODE_WORLD)
      await relay.open()

      await keepStatistics(table)
      if (statistics.startsWith('of')) {
        await insert(run, shape, 1_000)
        await run(`delete from ${table}`)
        if (statistics === 'of one row') await insert(run, shape, 1)
        await analyze(table)
        await run(`delete from ${table}`)
      }
      await insert(run, shape, BACKLOG)
      if (statistics === 'fresh') await analyze(table)

      const before = await rowsRead()
      await relay.flushDue()
      await relay.close()
      const rows = ((await rowsRead()) - before) / sent.length

      expect(relay.problem).toBeUndefined()
      expect(sent.length).toBeGreaterThanOrEqual(MEASURED)
      expect(rows).toBeGreaterThan(1)
      expect(rows).toBeLessThan(ROWS_MAX)
      const lastOfKeys = new Map()
      for (const { event, key } of sent.filter(({ key }) => key !== undefined)) {
        expect(event).toBeGreaterThan(lastOfKeys.get(key) ?? -1)
        lastOfKeys.set(key, event)
      }
      expect(lastOfKeys.has('failing')).toBe(false)
    })
  },
)
