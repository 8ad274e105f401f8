// An order as two local transactions on PostgreSQL: as a saga of fenbu, as the same protocol by hand, as a workflow of DBOS, and
// as two plain commits.
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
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
    const { figures, ratio } = await measureOrders(postgres, ways, quick ? QUICK : FULL, log)
    const ratios = Object.fromEntries(
      Object.keys(WAYS).map((way) => [way, { 1: ratio(way, 1), 16: ratio(way, 16) }]),
    )
    log('counting the round trips of idle processes')
    const idle = await idleRoundTrips(postgres.urlOf('postgres'), quick ? 500 : IDLE_MS)
    return { bench: 'saga', ratios, idle, ...figures, versions }
  } finally {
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
