// An order as two local transactions on PostgreSQL: as a saga of fenbu, as the same protocol by hand, as a workflow of DBOS, and
// as two plain commits.
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { idleRoundTrips } from './saga/idle.js'
import { startPostgres } from './transaction/postgres.js'
import { measureInTurns } from './transaction/turns.js'

export const title = 'Saga'

const FULL = { warmUp: { 1: 300, 16: 3_000 }, rounds: 20, roundMs: 400 }
const QUICK = { warmUp: { 1: 1, 16: 1 }, rounds: 1, roundMs: 100 }
/** A multiple of every poll interval. */
const IDLE_MS = 20_000
const ITEMS = 1_000
const STOCK = 1e9
const WAYS = {
  fenbu: 'fenbu: a guarded step and a pivot',
  byHand: 'the same protocol by hand',
  dbos: 'DBOS: a workflow of two steps',
  plain: 'two plain commits, not atomic',
}

const TABLES = `create table shelf (item int primary key, remaining bigint);
  insert into shelf select item, ${STOCK} from generate_series(0, ${ITEMS - 1}) as item;
  create table taken (id text primary key, item int);
  create table placed (id text primary key, item int);
  create table saga (gid text primary key, steps text);
  create table barrier (gid text, branch text, op text, primary key (gid, branch, op))`

const AUDIT = `select (select sum(${STOCK} - remaining) from shelf) as deducted, count(*) as orders,
  count(taken.id || placed.id) as complete from taken full join placed using (id)`

export async function run({ log, quick }) {
  const versions = await peers(['pg', '@dbos-inc/dbos-sdk'], log)
  const { default: pg } = await import('pg')
  const postgres = await startPostgres()
  const url = postgres.urlOf('postgres')
  const admin = new pg.Client(url)
  const workers = []
  try {
    await admin.connect()
    await admin.query(TABLES)
    for (const way of Object.keys(WAYS)) {
      const setup = JSON.stringify({ way, url, items: ITEMS, connections: 16 })
      workers.push([way, new Child(new URL('./saga/orders.js', import.meta.url), [setup])])
      await workers.at(-1)[1].answer()
    }
    const { figures, ratio } = await measureInTurns(workers, postgres, quick ? QUICK : FULL, log)
    const [audit] = (await admin.query(AUDIT)).rows
    if (audit.deducted !== audit.orders || audit.complete !== audit.orders)
      throw new Error(`orders and stock differ: ${JSON.stringify(audit)}`)
    const ratios = Object.fromEntries(
      Object.keys(WAYS).map((way) => [way, { 1: ratio(way, 1), 16: ratio(way, 16) }]),
    )
    log('counting the round trips of idle processes')
    const idle = await idleRoundTrips(url, quick ? 500 : IDLE_MS)
    return { bench: 'saga', ratios, idle, ...figures, versions }
  } finally {
    for (const [, worker] of workers) await worker.stop()
    await admin.end()
    await postgres.stop()
  }
}

export function report({ ratios, idle, perSecond, nodeUs, postgresUs, versions }) {
  const head = [
    '',
    'orders/s, 1 at a time',
    '16 at a time',
    'fenbu ÷ this, 1 at a time',
    'fenbu ÷ this, 16 at a time',
    'CPU µs in Node, 16 at a time',
    'CPU µs in PostgreSQL',
  ]
  const rows = Object.entries(WAYS).map(([way, name]) => [
    name,
    ...[perSecond, ratios].flatMap((figure) => [figure[way][1], figure[way][16]]),
    nodeUs[way][16],
    postgresUs[way][16],
  ])
  return `${table(head, rows)}

One local transaction takes the stock of one of ${ITEMS} items, and another writes the order, on one PostgreSQL with fsync on. Each variant has
its own process and the same application statements. The protocol by hand logs the step and inserts the barrier rows with prepared
statements, but has no timeouts, checks or recovery. DBOS has its default settings, and also stores the result of each step.

fenbu runs more statements than the protocol by hand: it sets the branch timeouts, checks that the application has not ended the transaction,
and inserts and deletes the row that detects a half-commit. Leaving all that out gains less than a tenth. Most of the difference is CPU time in
Node, where an order runs two transactions of the coordinator and creates about 200 promises, and no function of fenbu takes more than 1 %.
In Node 20, each promise also runs the hooks of \`AsyncLocalStorage\`. In Node 24.24, the same command gave 0.604 of the protocol by hand with
16 at a time, and socket writes take about 40 % of the CPU time in Node.

An idle process with one database and default options makes ${idle.bare} round trips a second, ${idle.topics} with topics, and ${idle.steps} with topics and steps.

Versions: pg ${versions.pg}, @dbos-inc/dbos-sdk ${versions['@dbos-inc/dbos-sdk']}.`
}
