import { openClient } from '../../../sql/clients/clients.mjs'
import { defer, given } from '../../cell.js'
import { BY_URL } from '../clients.js'
import { onEngines, TIMEOUT_MS, warningOf } from '../scenario.js'
import { WITH_LOG } from '../transactions.js'

const TABLES = { orders: { key: 'id', tablesPerSource: 2 } }
const BLOCKED_MIGRATION = { isUnlimited: true, report: warningOf('FenbuMigrationLock') }

async function openKysely(dialectOf) {
  const { Kysely } = await import('kysely')
  const db = new Kysely({ dialect: dialectOf(await import('fenbu/dal')) })
  defer(() => db.destroy())
  return db
}

const openPlain = ({ url }) => openKysely(({ dialect }) => dialect(url))
const openSharded = ({ url }, options) =>
  openKysely(({ sharded }) => sharded({ sources: { ds0: url }, tables: TABLES, ...options }))

/** Resolves with a function like `openSharded`, for two sources. */
async function withSecondSource({ engine, query }, optionsOf) {
  const second = new URL(given[engine])
  second.pathname += '_second'
  await query(`create database ${second.pathname.slice(1)}`)
  return async (process) => {
    const sources = { ds0: process.url, ds1: await process.reach(second.href) }
    return openSharded(process, { sources, ...(await optionsOf(process)) })
  }
}

const createOrders = (db) =>
  db.schema
    .createTable('orders')
    .ifNotExists()
    .addColumn('id', 'integer', (column) => column.primaryKey())
    .addColumn('total', 'integer')
    .execute()

async function migrate(db) {
  const { Migrator } = await import('kysely')
  const provider = { getMigrations: async () => ({ first: { up: createOrders } }) }
  const { error } = await new Migrator({ db, provider }).migrateToLatest()
  if (error) throw error
}

const schemaChange = (open, change) => async (scenario) => {
  const healthy = await open(scenario.healthy)
  const lost = await open(scenario.lost)
  await scenario.vanish(/create table (if not exists )?["`]orders/, () => change(lost), 'reply')
  return {
    unrelated: () => healthy.updateTable('account').set({ payments: 1 }).execute(),
    takeOver: () => change(healthy),
    ...BLOCKED_MIGRATION,
  }
}

/** Enough keys for each actual table to get one. */
const IDS = Array.from({ length: 16 }, (_, index) => index + 1)
const insert = (db, ids) => db.insertInto('orders').values(ids.map((id) => ({ id })))
const update = (db, ids) => db.updateTable('orders').set({ total: 1 }).where('id', 'in', ids)

/** Both processes make `write` with the same rows. */
async function writes(scenario, open, write = (db, ids) => update(db, ids).execute()) {
  const healthy = await open(scenario.healthy)
  await createOrders(healthy)
  // MySQL would scan a smaller table, and lock all of its rows.
  await insert(
    healthy,
    Array.from({ length: 1_000 }, (_, index) => index + 1),
  ).execute()

  const lost = await open(scenario.lost)
  await scenario.vanish(/update ["`]orders/, () => write(lost, IDS))
  return { unrelated: () => write(healthy, [500]), takeOver: () => write(healthy, IDS) }
}

const row = (run, more) => ({ clients: BY_URL, run, ...more })

export const rows = onEngines({
  migration: row(schemaChange(openPlain, migrate), { covers: ['dal dialect'] }),
  'migration of shards': row(schemaChange(openSharded, migrate), { covers: ['dal sharded'] }),
  'schema change of shards': row(schemaChange(openSharded, createOrders)),

  'write with returning': row((scenario) =>
    writes(scenario, openPlain, (db, ids) => update(db, ids).returningAll().execute()),
  ),
  'write to several tables': row((scenario) => writes(scenario, openSharded)),
  'write to several sources': row(
    async (scenario) => {
      const optionsOf = async ({ reach }) => ({
        transactions: { log: await reach(given.postgres), leaseMs: TIMEOUT_MS, timeoutMs: TIMEOUT_MS },
      })
      return writes(scenario, await withSecondSource(scenario, optionsOf))
    },
    { needs: WITH_LOG },
  ),
  'best-effort write to several sources': row(async (scenario) => {
    const open = await withSecondSource(scenario, () => ({ crossSourceWrites: 'best-effort' }))
    return writes(scenario, open)
  }),
  'transaction of the application': row(async (scenario) => {
    const write = (db, ids) => db.transaction().execute((tx) => update(tx, ids).execute())
    return { ...(await writes(scenario, openSharded, write)), isUnlimited: true }
  }),

  'first start of shards()': row(
    async (scenario) => {
      const { shards } = await import('fenbu/dal/shards')
      const client = async (url) => (await openClient('drizzle', url)).client
      const options = { tables: { account: { key: 'id' } }, client, createTables: true }
      const start = async ({ url }) => (await shards({ sources: { ds0: url }, ...options })).close()
      await scenario.vanish(/into \S*fenbu_layout/, () => start(scenario.lost))
      return { takeOver: () => start(scenario.healthy) }
    },
    { covers: ['dal shards'] },
  ),
})
