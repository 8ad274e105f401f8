import { openClient } from '../../sql/clients/clients.mjs'
import { closing } from '../cell.js'

/** The column of the modules that open their own connections. */
export const BY_URL = ['URL']
/** fenbu reaches the driver beneath most ORMs, but not beneath Kysely. */
export const USUAL_CLIENTS = ['driver', 'kysely']
/** For one row of each way in which fenbu begins a transaction. */
export const ALL_CLIENTS = [
  ...USUAL_CLIENTS,
  'dal',
  'prisma',
  'drizzle',
  'drizzlePostgresJs',
  'typeorm',
  'knex',
  'sequelize',
]
export const POSTGRES_ONLY = ['dal', 'drizzlePostgresJs']

/** Resolves with the `client` for fenbu, `raw(tx, sql)` and `transaction(work)`. */
export async function open(name, url, needsErrorListeners) {
  if (name === 'URL') return {}
  const isOwn = name === 'dal' || (name === 'kysely' && url.startsWith('postgres') && !needsErrorListeners)
  if (isOwn) return closing(await openKysely(name, url))

  const opened = closing(await openClient(name, url))
  // The shared setup adds an error listener to each connection of `pg`, which would hide a crash.
  const pool = opened.client.$client ?? opened.client
  if (pool.idleCount !== undefined) pool.removeAllListeners('connect')
  return opened
}

/** As in Kysely's own manual, the pool has no error listener. */
async function openKysely(name, url) {
  const { Kysely, PostgresDialect, sql } = await import('kysely')
  const { default: pg } = await import('pg')
  const dialect =
    name === 'dal'
      ? (await import('fenbu/dal')).dialect(url)
      : new PostgresDialect({ pool: new pg.Pool({ connectionString: url }) })

  const client = new Kysely({ dialect })
  return {
    client,
    raw: (tx, text) => sql.raw(text).execute(tx),
    transaction: (work) => client.transaction().execute(work),
    close: () => client.destroy(),
  }
}
