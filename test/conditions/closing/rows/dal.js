import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { dialect, sharded } from 'fenbu/dal'
import { shards } from 'fenbu/dal/shards'
import { Kysely } from 'kysely'
import { forEach } from '../../cell.js'
import { SQL_SERVERS } from '../../setups/sql.js'
import { applicationPool, onEach } from '../setups.js'

/** A statement in flight is awaited until the server has ignored a new connection for `connectTimeoutMs`. */
const WAITS_MS = { idle: 0, busy: 10_000 }
/** After this time without a statement, the next one first checks the layout and the schema. */
const CHECKS_DUE_MS = 1_100

const querying = (dialectOf) => async (url) => {
  const db = new Kysely({ dialect: dialectOf(url) })
  await db.schema
    .createTable('orders')
    .addColumn('id', 'integer', (column) => column.primaryKey())
    .execute()
  return { handle: { close: () => db.destroy() }, use: () => db.selectFrom('orders').selectAll().execute() }
}

function drizzleOn(url, pool) {
  const load = createRequire(new URL('../../../interop/', import.meta.url))
  return load(`drizzle-orm/${url.startsWith('postgres') ? 'node-postgres' : 'mysql2'}`).drizzle(pool)
}

const layoutOf = (url) => ({ sources: { ds0: url }, tables: { orders: { key: 'id' } } })

const byCondition = forEach(Object.entries(WAITS_MS), ([condition, waitsMs]) => {
  const row = { conditions: [condition], waitsMs }
  return {
    ...onEach(SQL_SERVERS, `${condition} dialect`, { ...row, open: querying(dialect) }),
    ...onEach(SQL_SERVERS, `${condition} sharded dialect`, {
      ...row,
      open: querying((url) => sharded(layoutOf(url))),
    }),
    ...onEach(SQL_SERVERS, `${condition} shards`, {
      ...row,
      covers: ['dal Shards.close'],
      ownsPools: true,
      needs: ['packages'],
      async open(url) {
        const pool = await applicationPool(url)
        await pool.query('create table orders (id integer primary key)')
        const db = await shards({ ...layoutOf(url), createTables: true, client: () => drizzleOn(url, pool) })
        return { handle: db, use: async () => (await db.of(1)).execute('select 1') }
      },
    }),
  }
})

export const rows = {
  ...byCondition,
  ...onEach(SQL_SERVERS, 'sharded dialect whose checks are due', {
    conditions: ['busy'],
    waitsMs: WAITS_MS.busy,
    async open(url) {
      const { handle, use } = await querying((url) => sharded(layoutOf(url)))(url)
      return { handle, use: () => use().then(() => sleep(CHECKS_DUE_MS)) }
    },
  }),
}
