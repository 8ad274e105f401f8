import { sharded } from 'fenbu/dal'
import { Kysely } from 'kysely'
import { defer, uniqueName } from '../../cell.js'
import { drizzle, ON_DRIZZLE, openShards } from '../../setups/shards.js'
import { sqliteUrl } from '../../setups/sql.js'
import { awaited, plain } from '../kinds.js'

async function inserting(rule) {
  const dialect = sharded({
    sources: { ds0: sqliteUrl() },
    tables: { orders: { key: 'user', tablesPerSource: 2, ...rule } },
  })
  const db = new Kysely({ dialect })
  defer(() => db.destroy())
  await db.schema.createTable('orders').addColumn('user', 'integer').addColumn('id', 'text').execute()
  return async () => void (await db.insertInto('orders').values({ user: 1 }).execute())
}

export const rows = {
  shard: plain(
    ['dal ShardedTableOptions.shard'],
    'shard',
    () => 1,
    (shard) => inserting({ shard }),
  ),
  'shard from the start': plain(
    [],
    'shard',
    () => 1,
    (shard) => async () => (await inserting({ shard }))(),
  ),
  'id.from': awaited(['dal IdOption.from'], (from) => inserting({ id: { column: 'id', from } }), {
    good: uniqueName,
  }),
  'client of shards': awaited(
    ['dal ShardsOptions.client'],
    (client) => async () => void (await openShards(client)),
    { ...ON_DRIZZLE, good: drizzle },
  ),
  'each of shards': awaited(
    ['dal Shards.each(work)'],
    async (fn) => {
      const db = await openShards(drizzle)
      return () => db.each(fn)
    },
    ON_DRIZZLE,
  ),
}
