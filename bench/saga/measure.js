// Measures variants of an order of two local transactions, and checks that orders and stock agree afterwards.
import { Child } from '../harness/child.js'
import { measureInTurns } from '../transaction/turns.js'

export const ITEMS = 1_000
const STOCK = 1e9

const TABLES = `create table shelf (item int primary key, remaining bigint);
  insert into shelf select item, ${STOCK} from generate_series(0, ${ITEMS - 1}) as item;
  create table taken (id text primary key, item int);
  create table placed (id text primary key, item int);
  create table saga (gid text primary key, steps text);
  create table barrier (gid text, branch text, op text, primary key (gid, branch, op))`

const AUDIT = `select (select sum(${STOCK} - remaining) from shelf) as deducted, count(*) as orders,
  count(taken.id || placed.id) as complete from taken full join placed using (id)`

/**
 * `ways`: by the name of each variant in the result, its function in `orders.js`. `baseline`: the directory of the build that
 * `baselineWorkflowSteps` uses.
 */
export async function measureOrders(postgres, ways, plan, log, baseline) {
  const { default: pg } = await import('pg')
  const url = postgres.urlOf('postgres')
  const admin = new pg.Client(url)
  const workers = []
  try {
    await admin.connect()
    await admin.query(TABLES)
    for (const [name, way] of Object.entries(ways)) {
      const setup = JSON.stringify({ way, url, items: ITEMS, connections: 16, baseline })
      workers.push([name, new Child(new URL('./orders.js', import.meta.url), [setup])])
      await workers.at(-1)[1].answer()
    }
    const measured = await measureInTurns(workers, postgres, plan, log)

    const [audit] = (await admin.query(AUDIT)).rows
    if (audit.deducted !== audit.orders || audit.complete !== audit.orders)
      throw new Error(`orders and stock differ: ${JSON.stringify(audit)}`)
    return measured
  } finally {
    for (const [, worker] of workers) await worker.stop()
    await admin.end()
  }
}
