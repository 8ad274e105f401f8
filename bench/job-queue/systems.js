// The job queues. Each opens on a URL, and has `store(ids)` and `work(job)`, which resolves with a function that stops the worker.
// `unfinished` selects the jobs whose end has not been committed.
import { importFrom } from '../../test/release/released-build.js'

/** Number of jobs that one worker executes at a time. */
export const CONCURRENCY = 24

/** Pools stay connected between the rounds, so that no round pays for new connections. */
const POOL = { idleTimeoutMillis: 0 }

export const SYSTEMS = {
  fenbu: fenbu((_flow, job) => job()),
  fenbuStep: fenbu((flow, job) => flow.step('job', job)),
  graphile: graphile({}),
  // The settings of https://worker.graphile.org/docs/performance
  batching: graphile({ localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }),
  boss: { unfinished: `select id from pgboss.job where state < 'completed'`, open: openBoss },
}

/** A pool of the driver that the URL names, with its default size of ten unless `more` sets another. */
export async function poolOf(url, more) {
  if (url.startsWith('mysql:')) return (await import('mysql2/promise')).createPool(url)
  const { Pool } = await import('pg')
  return new Pool({ connectionString: url, ...POOL, ...more })
}

function fenbu(execute) {
  return {
    unfinished: `select id from fenbu_workflow where state = 'live' order by due_ms`,
    async open(url, directory) {
      const { openWorkflows } = await importFrom(directory, 'fenbu/workflow')
      const pool = await poolOf(url)
      const jobs = (await openWorkflows(pool, { concurrency: 0 })).handle('job')
      return {
        store(ids) {
          const pairs = ids.map((id) => [id, { id }])
          return pairs.length === 1 ? jobs.start(...pairs[0]) : jobs.startAll(pairs)
        },
        async work(job) {
          const workflows = await openWorkflows(pool, { concurrency: CONCURRENCY })
          workflows.define('job', (flow, input) => execute(flow, () => job(input)))
          return () => workflows.close()
        },
      }
    },
  }
}

function graphile(worker) {
  return {
    unfinished: 'select id from graphile_worker._private_jobs',
    async open(url) {
      const { Logger, makeWorkerUtils, run } = await import('graphile-worker')
      const pgPool = await poolOf(url, { max: CONCURRENCY + 1 })
      // graphile-worker warns about a pool without these listeners.
      pgPool.on('error', console.error).on('connect', (client) => client.on('error', console.error))
      const options = { pgPool, logger: new Logger(() => () => {}) }
      const utils = await makeWorkerUtils(options)
      await utils.migrate()
      return {
        store: (ids) => utils.addJobs(ids.map((id) => ({ identifier: 'job', payload: { id } }))),
        async work(job) {
          const runner = await run({
            ...options,
            concurrency: CONCURRENCY,
            noHandleSignals: true,
            taskList: { job },
            preset: { worker },
          })
          return () => runner.stop()
        },
      }
    },
  }
}

/** Without `burstWhenBatchFull` its worker pauses after each batch, and without `notify` it finds a job only by polling. */
async function openBoss(url) {
  const { PgBoss } = await import('pg-boss')
  const boss = new PgBoss({ connectionString: url, ...POOL, useListenNotify: true })
  await boss.start()
  await boss.createQueue('job', { notify: true })
  return {
    store: (ids) =>
      boss.insert(
        'job',
        ids.map((id) => ({ data: { id } })),
      ),
    async work(job) {
      await boss.work('job', { batchSize: CONCURRENCY, burstWhenBatchFull: true }, async (batch) => {
        for (const { data } of batch) job(data)
      })
      return () => boss.offWork('job')
    },
  }
}
