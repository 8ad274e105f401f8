// An order as two local transactions on PostgreSQL: as a saga of fenbu, as the same protocol by hand, as a workflow of DBOS, and
// as two plain commits.
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { ratiosIn } from './harness/statistics.js'
import { idleRoundTrips } from './saga/idle.js'
import { ITEMS, measureOrders } from './saga/measure.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Saga'

const FULL = { warmUp: { 1: 300, 16: 3_000 }, rounds: 20, roundMs: 400 }
const QUICK = { warmUp: { 1: 1, 16: 1 }, rounds: 1, roundMs: 100 }
/** A multiple of every poll interval. */
const IDLE_MS = 20_000
const WAYS = {
  fenbu: 'fenbu: a guarded step and a pivot',
  byHand: 'the same protocol by hand',
  dbos: 'DBOS: a workflow of two steps',
  plain: 'two plain commits, not atomic',
}

export async function run({ log, quick }) {
  const versions = await peers(['pg', '@dbos-inc/dbos-sdk'], log)
  const postgres = await startPostgres()
  try {
    const ways = Object.fromEntries(Object.keys(WAYS).map((way) => [way, way]))
    const { figures, compare } = await measureOrders(postgres, ways, quick ? QUICK : FULL, log)
    const comparisons = Object.fromEntries(
      Object.keys(WAYS).map((way) => [way, { 1: compare(way, 1), 16: compare(way, 16) }]),
    )
    const ratios = Object.fromEntries(Object.keys(WAYS).map((way) => [way, ratiosIn(comparisons[way])]))
    log('counting the round trips of idle processes')
    const idle = await idleRoundTrips(postgres.urlOf('postgres'), quick ? 500 : IDLE_MS)
    return { bench: 'saga', ratios, comparisons, idle, ...figures, versions }
  } finally {
    await postgres.stop()
  }
}

export function report({ comparisons, idle, perSecond, nodeUs, postgresUs, versions }) {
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
    perSecond[way][1],
    perSecond[way][16],
    ratioCell(comparisons[way][1]),
    ratioCell(comparisons[way][16]),
    nodeUs[way][16],
    postgresUs[way][16],
  ])
  return `${table(head, rows)}

One local transaction takes the stock of one of ${ITEMS} items, and another writes the order, on one PostgreSQL with fsync on. Each variant has
its own process and the same application statements. The protocol by hand logs the step and inserts the barrier rows with prepared
statements, but has no timeouts, checks or recovery. DBOS has its default settings, and does more than a saga: it stores the result of each step, as [a workflow](#workflows) does.

fenbu is slower than the protocol by hand mainly because its coordinator needs more CPU time in Node, which no single function dominates.
PostgreSQL also sets the timeouts of each branch, and runs the checks that detect a commit by the application.

An idle process with one database and default options makes ${idle.bare} round trips a second, ${idle.topics} with topics, and ${idle.steps} with topics and steps.

Versions: pg ${versions.pg}, @dbos-inc/dbos-sdk ${versions['@dbos-inc/dbos-sdk']}.`
}
