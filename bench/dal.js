// fenbu/dal on two PostgreSQL databases with two tables each, against Kysely's own dialect on the same tables.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded, speedRatio } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Sharding'

const FULL = { warmUpRounds: 25, rounds: 40, roundMs: 200, streamed: 1_000_000 }
const QUICK = { warmUpRounds: 1, rounds: 3, roundMs: 50, streamed: 20_000 }
const USERS = 4_000
const ORDERS_PER_USER = 10
const STREAMER = fileURLToPath(new URL('./dal/streamer.js', import.meta.url))

export async function run({ log, quick }) {
  await peers(['pg', 'kysely'], log)
  const postgres = await startPostgres()
  const closers = [() => postgres.stop()]
  try {
    return await measureAll(postgres, quick ? QUICK : FULL, closers, log)
  } finally {
    for (const close of closers.reverse()) await close()
  }
}

async function measureAll(postgres, plan, closers, log) {
  const { default: pg } = await import('pg')
  const { Kysely, PostgresDialect, sql } = await import('kysely')
  const { IN_FLIGHT, openShards } = await import('./dal/shards.js')
  const bareOf = (url) => {
    const pool = new pg.Pool({ connectionString: url, max: IN_FLIGHT }).on('error', () => {})
    const db = new Kysely({ dialect: new PostgresDialect({ pool }) })
    closers.push(() => db.destroy())
    return db
  }
  const admin = bareOf(postgres.urlOf('postgres'))
  for (const name of ['ds0', 'ds1']) await sql`create database ${sql.id(name)}`.execute(admin)
  const urls = ['ds0', 'ds1'].map(postgres.urlOf)
  const shards = openShards(urls)
  closers.push(() => shards.destroy())
  const bare = urls.map(bareOf)

  log('filling the tables')
  const homes = await fill(shards, bare, sql, plan.streamed)
  const byKey = (db, name, n) =>
    db
      .selectFrom(name)
      .selectAll()
      .where('user_id', '=', n % USERS)
      .where('id', '=', n % (USERS * ORDERS_PER_USER))
  const newest = (query) => query.selectAll().orderBy('id', 'desc').limit(ORDERS_PER_USER)
  const cases = {
    // The application routes by hand, to the same tables over the same number of connections.
    bare: [IN_FLIGHT, 1, (n) => byKey(homes[n % USERS].db, homes[n % USERS].name, n)],
    singleRoute: [IN_FLIGHT, 1, (n) => byKey(shards, 'orders', n)],
    oneTable: [
      1,
      ORDERS_PER_USER,
      (n) => newest(shards.selectFrom('orders').where('user_id', '=', n % USERS)),
    ],
    fanOut: [1, ORDERS_PER_USER, () => newest(shards.selectFrom('orders'))],
  }
  const samples = Object.fromEntries(Object.keys(cases).map((name) => [name, []]))
  log('measuring')
  for (let round = -plan.warmUpRounds; round < plan.rounds; round++)
    for (const name of round % 2 ? Object.keys(cases) : Object.keys(cases).reverse()) {
      const sample = await measure(...cases[name], plan.roundMs)
      if (round >= 0) samples[name].push(sample)
    }
  const medianOf = (name, figure) => median(samples[name].map((sample) => sample[figure]))
  const ratio = (figure, name, base) => rounded(medianOf(name, figure) / medianOf(base, figure))
  const figuresOf = (name) =>
    Object.fromEntries(
      ['perSecond', 'latencyUs', 'nodeUs'].map((figure) => [figure, rounded(medianOf(name, figure))]),
    )

  log('streaming')
  const stream = JSON.parse((await promisify(execFile)(process.execPath, [STREAMER, ...urls])).stdout)
  if (stream.rows !== plan.streamed) throw new Error(`${stream.rows} of ${plan.streamed} rows were streamed`)
  return {
    cases: Object.fromEntries(Object.keys(cases).map((name) => [name, figuresOf(name)])),
    ratios: {
      singleRoute: ratio('perSecond', 'singleRoute', 'bare'),
      singleRouteCpu: ratio('nodeUs', 'singleRoute', 'bare'),
      fanOutLatency: ratio('latencyUs', 'fanOut', 'oneTable'),
    },
    stream: {
      rows: stream.rows,
      extraMb: rounded(stream.extraMb),
      rowsPerSecond: rounded(stream.rows / stream.seconds),
    },
  }
}

/** Creates and fills both tables. Returns the database and actual table of each user. */
async function fill(shards, bare, sql, events) {
  for (const name of ['orders', 'events']) {
    await shards.schema
      .createTable(name)
      .addColumn('user_id', 'integer')
      .addColumn('id', 'bigint')
      .addColumn('note', 'text')
      .addColumn('price', 'decimal(10, 2)')
      .addPrimaryKeyConstraint(`${name}_key`, ['user_id', 'id'])
      .execute()
    await shards.schema.createIndex(`${name}_id`).on(name).column('id').execute()
  }
  for (let order = 0; order < ORDERS_PER_USER; order++) {
    const rowOf = (_, user) => ({
      user_id: user,
      id: order * USERS + user,
      note: 'a note of some length',
      price: '9.99',
    })
    await shards
      .insertInto('orders')
      .values(Array.from({ length: USERS }, rowOf))
      .execute()
  }
  const homes = []
  for (const db of bare) {
    for (const suffix of [0, 1]) {
      const name = `orders_${suffix}`
      for (const { user_id } of await db.selectFrom(name).select('user_id').distinct().execute())
        homes[user_id] = { db, name }
      await sql`insert into ${sql.id(`events_${suffix}`)}
        select user_id, n, note, price from generate_series(0, ${sql.lit(events - 1)}) as n
        join ${sql.id(name)} on id = n % ${sql.lit(USERS)}`.execute(db)
    }
    await sql`vacuum analyze`.execute(db)
  }
  await sql`checkpoint`.execute(bare[0])
  return homes
}

/** Runs queries for a time, and checks the number of rows of each. */
async function measure(inFlight, rows, queryOf, forMs) {
  const latencies = []
  const [cpuBefore, startMs] = [process.cpuUsage(), performance.now()]
  let next = 0
  const work = async () => {
    for (let nowMs = performance.now(); nowMs - startMs < forMs; ) {
      const { length } = await queryOf(7_919 * next++).execute()
      if (length !== rows) throw new Error(`a query returned ${length} rows instead of ${rows}`)
      latencies.push(performance.now() - nowMs)
      nowMs = performance.now()
    }
  }
  await Promise.all(Array.from({ length: inFlight }, work))
  const { user, system } = process.cpuUsage(cpuBefore)
  return {
    perSecond: (1_000 * next) / (performance.now() - startMs),
    latencyUs: 1_000 * median(latencies),
    nodeUs: (user + system) / next,
  }
}

const LABELS = {
  bare: "one row by key, 16 in flight: Kysely's own dialect, routed by hand",
  singleRoute: 'the same through `sharded()`',
  oneTable: 'the 10 newest orders of one user, 1 in flight',
  fanOut: 'the 10 newest orders of all 4 tables, 1 in flight',
}

export function report({ cases, ratios, stream }) {
  const rows = Object.entries(cases).map(([name, each]) => [
    LABELS[name],
    each.perSecond,
    each.latencyUs,
    each.nodeUs,
  ])
  return `Two PostgreSQL databases on one server, with two actual tables each.

${table(['query', 'per second', 'latency, µs', 'CPU in Node, µs'], rows)}

A single route reaches ${ratios.singleRoute} times the throughput of Kysely alone. The gain comes from prepared statements, which fenbu uses and Kysely's
own dialect does not. A query of all four tables runs at ${speedRatio(ratios.fanOutLatency)} of the speed of a query of one.
A sorted stream of ${stream.rows} rows from all four tables runs at ${stream.rowsPerSecond} rows per second and grows the process by ${stream.extraMb} MB.`
}
