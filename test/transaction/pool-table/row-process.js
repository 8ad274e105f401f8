// Runs each row that its parent sends, and answers with the outcome. The arguments are the directory of a built
// package and the URLs of two databases. A row that fails leaves work behind, so the parent then ends the process.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { importFrom } from '../../release/released-build.js'
import { Application } from './application.js'
import { sleep, VirtualTime } from './virtual-time.js'
import { WORKLOADS } from './workloads.js'

/** A workload that has not ended after this virtual time is deadlocked. */
const DEADLOCK_MS = 600_000

const [directory, ...urls] = process.argv.slice(2)
// The decision log uses the package's own copy of the driver, and the clock must wait for its statements too.
const pg = createRequire(join(directory, 'package.json'))('pg')
const fenbu = {
  ...(await importFrom(directory, 'fenbu/transaction')),
  ...(await importFrom(directory, 'fenbu/workflow')),
}
const time = new VirtualTime(pg)

// Backoffs and background tasks get the same jitter in each run.
const { nodeRandom } = await import(join(directory, 'dist/platform/host/world.js'))
nodeRandom.uint32 = () => 2 ** 31
Math.random = () => 0.5

const admins = urls.map((url) => new pg.Client(url))
for (const admin of admins) await admin.connect()

process.on('disconnect', () => process.exit())
process.on('message', async (row) => process.send(await runRow({ ...WORKLOADS[row.name], ...row })))

async function runRow(row) {
  const schema = `row_${randomUUID().replaceAll('-', '')}`
  const used = admins.slice(0, row.databases ?? 1)
  const pools = await Promise.all(used.map((admin, at) => createPool(admin, urls[at], schema, row)))
  const app = new Application(pools, row)
  if (row.isDeclared) for (const database of app.databases) fenbu.declarePoolReserve(database, row.reserve)

  return time.run({ client: admins[0], schema }, async () => {
    await app.open(fenbu, withSchema(urls[0], schema).href, row)
    const startMs = performance.now()
    const hasEnded = await Promise.race([row.run(app).then(() => true), sleep(DEADLOCK_MS).then(() => false)])
    const durationMs = performance.now() - startMs

    let stored = 0
    for (const admin of used)
      stored += (await admin.query(`select from ${schema}.jobs where job is not null`)).rowCount
    const { jobs, finished, errors } = app
    const passed = jobs > 0 && finished === jobs && stored === jobs
    if (passed) await app.close()
    return { hasEnded, passed, jobs, finished, stored, errors: [...errors], durationMs }
  })
}

async function createPool(admin, databaseUrl, schema, { size, limitsRole, pool }) {
  const url = withSchema(databaseUrl, schema)
  await admin.query(`create schema ${schema}; create table ${schema}.jobs (job int)`)
  if (limitsRole) {
    url.username = schema
    await admin.query(`create role ${schema} login connection limit ${size};
      grant all on schema ${schema} to ${schema}; grant all on ${schema}.jobs to ${schema}`)
  }
  return new pg.Pool({ connectionString: url.href, max: size, idleTimeoutMillis: 0, ...pool })
}

function withSchema(databaseUrl, schema) {
  const url = new URL(databaseUrl)
  url.searchParams.set('options', `-csearch_path=${schema},pg_catalog`)
  return url
}
