// A backlog of plain jobs on PostgreSQL, in fenbu, graphile-worker and pg-boss, and `startAll` beside single starts.
import { openWorkflows } from 'fenbu/workflow'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { startMariaDb } from './distance/mariadb.js'
import { Child } from './harness/child.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

export const title = 'Job queue'
export const help = '--only backlog,starts   one of its two parts'

const FULL = { jobs: 5_000, rounds: 5, starts: 20_000, startRounds: 3 }
const QUICK = { jobs: 50, rounds: 1, starts: 50, startRounds: 1 }
const NAMES = { fenbu: 'fenbu', graphile: 'graphile-worker', boss: 'pg-boss' }
/** Number of loops that make the single starts. */
const STARTERS = 4

export async function run({ log, quick, only = ['backlog', 'starts'] }) {
  const versions = await peers(['pg', 'graphile-worker', 'pg-boss'], log)
  const plan = quick ? QUICK : FULL
  const postgres = await startPostgres()
  try {
    const url = postgres.urlOf('postgres')
    const backlog = only.includes('backlog') ? await measureBacklog(url, plan, log) : []
    const starts = only.includes('starts') ? await measureStartsOnBoth(url, plan, log) : []
    return { bench: 'job-queue', plan, backlog, starts, versions }
  } finally {
    await postgres.stop()
  }
}

async function measureBacklog(url, { jobs, rounds }, log) {
  const variants = []
  try {
    for (const way of Object.keys(NAMES)) {
      const worker = new Child(new URL('./workflow/job-worker.js', import.meta.url), [way, url])
      variants.push({ way, worker, stored: [], drained: [] })
      await worker.answer()
      await worker.ask({ jobs: Math.ceil(jobs / 2) })
    }

    for (let round = 1; round <= rounds; round++) {
      log(`backlog: round ${round} of ${rounds}`)
      for (const { worker, stored, drained } of variants) {
        const { storeMs, drainMs } = await worker.ask({ jobs })
        stored.push((jobs * 1_000) / storeMs)
        drained.push((jobs * 1_000) / drainMs)
      }
    }
    return variants.map(({ way, stored, drained }) => ({
      way,
      storedPerSecond: rounded(median(stored)),
      drainedPerSecond: rounded(median(drained)),
      drained: compareRates(variants[0].drained, drained),
    }))
  } finally {
    for (const { worker } of variants) await worker.stop()
  }
}

async function measureStartsOnBoth(postgresUrl, plan, log) {
  const onPostgres = await measureStarts(
    'PostgreSQL',
    new pg.Pool({ connectionString: postgresUrl }),
    plan,
    log,
  )
  const mariadb = await startMariaDb()
  try {
    const admin = await mysql.createConnection(mariadb.urlOf(''))
    await admin.query('create database jobs').finally(() => admin.end())
    return [onPostgres, await measureStarts('MariaDB', mysql.createPool(mariadb.urlOf('jobs')), plan, log)]
  } finally {
    await mariadb.stop()
  }
}

async function measureStarts(database, pool, { starts, startRounds }, log) {
  const workflows = await openWorkflows(pool)
  const mail = workflows.handle('mail')
  const ways = {
    all: (pairs) => mail.startAll(pairs),
    async single(pairs) {
      const pending = pairs.values()
      async function startPending() {
        for (const [id, input] of pending) await mail.start(id, input)
      }
      await Promise.all(Array.from({ length: STARTERS }, startPending))
    },
  }

  const rates = { all: [], single: [] }
  try {
    for (let round = 1; round <= startRounds; round++) {
      log(`starts on ${database}: round ${round} of ${startRounds}`)
      for (const [way, start] of Object.entries(ways)) {
        await pool.query('truncate table fenbu_workflow')
        const startedMs = performance.now()
        await start(Array.from({ length: starts }, (_, user) => [`monday-${user}`, { user }]))
        rates[way].push((starts * 1_000) / (performance.now() - startedMs))
      }
    }
  } finally {
    await workflows.close()
    await pool.end()
  }
  const [all, single] = [rates.all, rates.single].map((each) => rounded(median(each)))
  return { database, all, single, gain: compareRates(rates.all, rates.single) }
}

export function report({ plan, backlog, starts, versions }) {
  const count = (number) => number.toLocaleString('en')
  const backlogRows = backlog.map(({ way, storedPerSecond, drainedPerSecond, drained }) => [
    NAMES[way],
    drainedPerSecond,
    ratioCell(drained),
    storedPerSecond,
  ])
  const startRows = starts.map(({ database, all, single, gain }) => [database, all, single, ratioCell(gain)])

  return `${table(['', 'jobs executed/s', 'fenbu ÷ this', 'jobs stored/s'], backlogRows)}

One process executes a backlog of ${count(plan.jobs)} empty jobs, 16 at a time with a pool of ten, on one PostgreSQL with fsync on. The figures are medians of alternating rounds.
fenbu stores the result of each job with a commit of its own, and graphile-worker deletes it. pg-boss fetches and completes 16 jobs with each statement, in a loop
without the pause of its own worker.

${table([`${count(plan.starts)} runs`, '`startAll`, runs/s', `\`start\` in ${STARTERS} loops, runs/s`, 'ratio'], startRows)}

A run's row has four indexes, and each statement is planned anew because none is prepared. A claim without the poll before it gained less than the spread of the rounds.
\`startAll\` sends one statement at a time, so the process and the server alternate, while the loops use both cores.

Versions: pg ${versions.pg}, graphile-worker ${versions['graphile-worker']}, pg-boss ${versions['pg-boss']}; the newest versions of both need Node 22.`
}
