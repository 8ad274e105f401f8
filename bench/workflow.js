// A workflow of two steps on PostgreSQL, in fenbu and in DBOS, and what waiting runs cost an idle worker.
import { buildCommit } from './harness/against.js'
import { Child } from './harness/child.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { ratiosIn, rounded } from './harness/statistics.js'
import { measureOrders } from './saga/measure.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Workflows'
export const options = { baseline: { type: 'string' } }
export const help =
  '--baseline REV adds two steps on the build of that commit to the rounds; --write leaves them out'

const FULL = { warmUp: { 16: 3_000 }, rounds: 21, roundMs: 500, runs: 100_000, idleMs: 60_000 }
const QUICK = { warmUp: { 16: 1 }, rounds: 1, roundMs: 100, runs: 100, idleMs: 300 }
const WAYS = { fenbu: 'workflowSteps', transactions: 'workflowTransactions', dbos: 'dbos', plain: 'plain' }
const NAMES = {
  fenbu: 'fenbu: two steps',
  transactions: 'fenbu: two transactions, each exactly once',
  dbos: 'DBOS: two steps',
  plain: 'two plain commits, without a workflow',
}

export async function run({ log, quick, flags }) {
  const versions = await peers(['pg', '@dbos-inc/dbos-sdk'], log)
  const plan = quick ? QUICK : FULL
  const directory = flags.baseline === undefined ? undefined : await buildCommit(flags.baseline, log)
  const ways = directory === undefined ? WAYS : { ...WAYS, baseline: 'baselineWorkflowSteps' }
  const postgres = await startPostgres()
  try {
    const { figures, compare } = await measureOrders(postgres, ways, plan, log, directory)
    const comparisons = Object.fromEntries(Object.keys(ways).map((way) => [way, compare(way, 16)]))
    const baseline = directory && { commit: flags.baseline, dbos: compare('dbos', 16, 'baseline') }
    const idle = await measureIdle(postgres, plan, log)
    return {
      bench: 'workflow',
      ratios: ratiosIn(comparisons),
      comparisons,
      baseline,
      idle,
      ...figures,
      versions,
    }
  } finally {
    await postgres.stop()
  }
}

async function measureIdle(postgres, { runs, idleMs }, log) {
  const { default: pg } = await import('pg')
  const admin = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
  for (const database of ['empty', 'waiting']) await admin.query(`create database ${database}`)
  await admin.end()

  const workers = []
  const startWorker = async (database) => {
    workers.push(new Child(new URL('./workflow/idle-worker.js', import.meta.url), [postgres.urlOf(database)]))
    await workers.at(-1).answer()
  }
  try {
    await startWorker('empty')
    await startWorker('waiting')
    log(`starting ${runs} runs`)
    await workers[1].ask({ runs })
    await startWorker('waiting')

    log(`measuring idle workers for ${idleMs} ms`)
    const [empty, starter, restarted] = await Promise.all(workers.map((each) => each.ask({ forMs: idleMs })))
    return { runs, idleMs, empty, starter, restarted }
  } finally {
    for (const worker of workers) await worker.stop()
  }
}

export function sections(result) {
  return [{ name: 'workflow', title, text: section(result) }]
}

export function report(result) {
  const { baseline, comparisons, perSecond } = result
  if (baseline === undefined) return section(result)

  const rows = [
    [baseline.commit, perSecond.baseline[16], ratioCell(baseline.dbos)],
    ['working tree', perSecond.fenbu[16], ratioCell(comparisons.dbos)],
  ]
  return `${section(result)}\n\n${table(['two steps', 'runs/s', 'this ÷ DBOS'], rows)}`
}

function section({ comparisons, idle, perSecond, nodeUs, postgresUs, versions }) {
  const head = ['', 'runs/s, 16 at a time', 'fenbu ÷ this', 'CPU µs in Node', 'CPU µs in PostgreSQL']
  const rows = Object.entries(NAMES).map(([way, name]) => [
    name,
    perSecond[way][16],
    ratioCell(comparisons[way]),
    nodeUs[way][16],
    postgresUs[way][16],
  ])
  const idleRows = [
    ['with no runs', idle.empty],
    [`started beside ${idle.runs.toLocaleString('en')} waiting runs`, idle.restarted],
    ['that has itself executed those runs up to their wait', idle.starter],
  ].map(([name, { statements, heapMiB }]) => [name, statements, rounded(heapMiB)])

  return `${table(head, rows)}

The order and its check are those of the [saga benchmark](#saga), on one PostgreSQL with fsync on. Each caller starts a run and waits for its
result. fenbu and DBOS have their default options, and each variant has its own process. Node and PostgreSQL share the two cores, so their CPU time limits the rate.

${table(['an idle worker', `round trips in ${idle.idleMs / 1_000} s`, 'heap after a garbage collection, MiB'], idleRows)}

The last row includes the end of the quick poll, which follows that work.

Versions: pg ${versions.pg}, @dbos-inc/dbos-sdk ${versions['@dbos-inc/dbos-sdk']}.`
}
