import { sharded } from 'fenbu/dal'
import { Kysely } from 'kysely'

export const IN_FLIGHT = 16

/** Two databases with two actual tables each, for both logical tables. */
export function openShards([ds0, ds1]) {
  const table = { key: 'user_id', tablesPerSource: 2 }
  const tables = { orders: table, events: table }
  return new Kysely({
    dialect: sharded({
      sources: { ds0, ds1 },
      tables,
      poolSize: IN_FLIGHT,
      crossSourceWrites: 'best-effort',
    }),
  })
}
