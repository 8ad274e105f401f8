// One job queue with a pool of ten. For each request it stores a backlog of empty jobs, and then executes it.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'

const CONCURRENCY = 16
const POLL_MS = 5

const [way, url] = process.argv.slice(2)
const observer = new pg.Pool({ connectionString: url, max: 1 })
const queue = await { fenbu, graphile, boss }[way]()
let lastId = 0

process.on('message', async ({ jobs }) => {
  const ids = Array.from({ length: jobs }, () => ++lastId)
  const startedMs = performance.now()
  await queue.store(ids)
  const storeMs = performance.now() - startedMs

  // The time runs from the first job to the commit that ends the last, so it leaves out the start of a worker.
  const seen = new Set()
  let firstMs
  let onLast
  const last = new Promise((resolve) => {
    onLast = resolve
  })
  const stop = await queue.work(({ id }) => {
    firstMs ??= performance.now()
    assert(!seen.has(id), `job ${id} has run twice`)
    if (seen.add(id).size === jobs) onLast()
  })
  await last
  while ((await observer.query(`${queue.unfinished} limit 1`)).rowCount > 0) await sleep(POLL_MS)
  const drainMs = performance.now() - firstMs

  await stop()
  process.send({ storeMs, drainMs })
})
process.on('disconnect', () => queue.close().then(() => observer.end()))
process.send({})

async function fenbu() {
  const { openWorkflows } = await import('fenbu/workflow')
  const pool = new pg.Pool({ connectionString: url })
  const starter = await openWorkflows(pool)
  return {
    unfinished: `select id from fenbu_workflow where state = 'live' order by due_ms`,
    store: (ids) => starter.handle('job').startAll(ids.map((id) => [id, { id }])),
    async work(job) {
      const worker = await openWorkflows(pool, { concurrency: CONCURRENCY })
      worker.define('job', (_flow, input) => job(input))
      return () => worker.close()
    },
    close: () => starter.close().then(() => pool.end()),
  }
}

async function graphile() {
  const { Logger, makeWorkerUtils, run } = await import('graphile-worker')
  const pgPool = new pg.Pool({ connectionString: url })
  const options = { pgPool, logger: new Logger(() => () => {}) }
  const utils = await makeWorkerUtils(options)
  await utils.migrate()
  const add = `select count(*) from graphile_worker.add_jobs(array(
  select json_populate_record(null::graphile_worker.job_spec, spec) from json_array_elements($1) as spec))`
  return {
    unfinished: 'select id from graphile_worker.jobs',
    store: (ids) =>
      pgPool.query(add, [JSON.stringify(ids.map((id) => ({ identifier: 'job', payload: { id } })))]),
    async work(job) {
      const runner = await run({
        ...options,
        concurrency: CONCURRENCY,
        noHandleSignals: true,
        taskList: { job },
      })
      return () => runner.stop()
    },
    close: () => utils.release().then(() => pgPool.end()),
  }
}

/** Its `work` pauses for at least 500 ms after each batch, so a loop fetches and completes the jobs instead. */
async function boss() {
  const { default: PgBoss } = await import('pg-boss')
  const boss = await new PgBoss(url).start()
  await boss.createQueue('job')
  return {
    unfinished: `select id from pgboss.job where state < 'completed'`,
    store: (ids) => boss.insert(ids.map((id) => ({ name: 'job', data: { id } }))),
    async work(job) {
      async function drain() {
        for (;;) {
          const batch = await boss.fetch('job', { batchSize: CONCURRENCY })
          if (batch.length === 0) return
          for (const { data } of batch) job(data)
          await boss.complete(
            'job',
            batch.map(({ id }) => id),
          )
        }
      }
      const draining = drain()
      return () => draining
    },
    close: () => boss.stop({ graceful: false }),
  }
}
