// Every cell on each server. Most of them wait for a server's limit, so many run at once. That needs more
// connections than the shared engines allow.
import { cpus } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { afterAll, it } from 'vitest'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { startRealPgBouncer } from '../../interop/real-pgbouncer.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { MARIADB_DATABASES, POSTGRES_DATABASES } from '../../interop/test-databases.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { generatePrisma } from '../../sql/clients/clients.mjs'
import { inNewProcess, listCells } from '../cells.ts'

/** The least and the most time between the starts of two cells, in ms. */
const START_GAP_MS = 200
const START_GAP_MS_MAX = 1_600
const CONNECTIONS = 'max_connections=1000'

const listed = await inNewProcess((child) => listCells(child, () => true, 'vanished'))

// In a new clone, several cells would otherwise generate the same client at once, within their time limits.
await thirdPartyPackage('@prisma/adapter-pg')
for (const dialect of ['postgres', 'mysql']) generatePrisma(dialect)

const postgres = await startRealPostgres([
  CONNECTIONS,
  'max_prepared_transactions=200',
  'fsync=off',
  'autovacuum=off',
])
const [pooler, mariadb, mysql] = await Promise.all([
  startRealPgBouncer(postgres.url, ['max_client_conn = 500']),
  startRealMariaDb('debian', [`--${CONNECTIONS}`]),
  startRealMariaDb('conda', [`--${CONNECTIONS}`]),
])
afterAll(() => Promise.all([pooler, postgres, mariadb, mysql].map((server) => server.stop())))

const SERVERS = {
  PostgreSQL: { postgres },
  PgBouncer: { postgres: pooler },
  MariaDB: { postgres, mysql: mariadb },
  MySQL: { postgres, mysql },
}

/** A pooler matters where fenbu makes a setting on the application's connection. */
function serversOf({ needs, module, condition }) {
  if (needs.includes('mysql')) return ['MariaDB', 'MySQL']
  const isPooled = condition === 'driver' && module !== 'transaction'
  return isPooled ? ['PostgreSQL', 'PgBouncer'] : ['PostgreSQL']
}

const cells = listed.flatMap(([title, cell]) =>
  serversOf(cell).map((name) => [`${title}, ${name}`, cell, SERVERS[name]]),
)

/** A cell needs the CPU mainly while it starts. Too many starts at once would make its transactions time out. */
async function untilCpuIsFree() {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0)
  for (let waitedMs = 0; waitedMs < START_GAP_MS_MAX; waitedMs += START_GAP_MS) {
    const beforeMs = idleMs()
    await setTimeout(START_GAP_MS)
    if (idleMs() - beforeMs >= START_GAP_MS / 10) return
  }
}

let nextStart = Promise.resolve()
let started = 0

it.concurrent.each(cells)('%s', async (_title, cell, servers) => {
  nextStart = nextStart.then(untilCpuIsFree)
  await nextStart

  const name = `cell_${++started}`
  const newDatabase = async (databases, { url }) => {
    await databases.create(url, name)
    return Object.assign(new URL(url), { pathname: name }).href
  }
  await inNewProcess((child) =>
    child.run(cell, {
      postgres: () => newDatabase(POSTGRES_DATABASES, servers.postgres),
      mysql: () => newDatabase(MARIADB_DATABASES, servers.mysql),
    }),
  )

  // An empty database of PostgreSQL takes 8 MB.
  await POSTGRES_DATABASES.dropIfUnused(postgres.url, name)
})
