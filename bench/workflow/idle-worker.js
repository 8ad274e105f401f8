// A process with default options and one workflow, which waits for a signal. It starts runs, or measures itself while it is idle.
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { openWorkflows } from 'fenbu/workflow'
import pg from 'pg'

const DAY_MS = 86_400_000
const STARTERS = 8
/** Time after the start that is not counted, in ms. */
const START_MS = 2_500

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

const [url] = process.argv.slice(2)
const pool = new pg.Pool({ connectionString: url })
const workflows = await openWorkflows(pool)
const order = workflows.define('order', (flow) => flow.waitFor('paid', { timeoutMs: DAY_MS }))

let statements = 0
const { query } = pg.Client.prototype
pg.Client.prototype.query = function (...values) {
  statements++
  return query.apply(this, values)
}

process.on('message', async ({ runs, forMs }) => process.send(await (runs ? start(runs) : measure(forMs))))
process.once('disconnect', () => workflows.close().then(() => pool.end()))
process.send('ready')

async function start(runs) {
  let id = 0
  const loop = async () => {
    while (id < runs) await order.start(id++, { item: 'HHKB键盘' })
  }
  await Promise.all(Array.from({ length: STARTERS }, loop))

  const waiting = `select count(*)::int as runs from fenbu_workflow where due_ms > ${Date.now() + DAY_MS / 2}`
  while ((await pool.query(waiting)).rows[0].runs < runs) await sleep(200)
  return 'waiting'
}

async function measure(forMs) {
  await sleep(Math.min(START_MS, forMs))
  statements = 0
  await sleep(forMs)
  collectGarbage()
  return { statements, heapMiB: process.memoryUsage().heapUsed / 2 ** 20 }
}
