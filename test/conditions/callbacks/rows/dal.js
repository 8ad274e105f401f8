import { createRequire } from 'node:module'
import { sharded } from 'fenbu/dal'
import { shards } from 'fenbu/dal/shards'
import { Kysely } from 'kysely'
import { closing, defer, given, uniqueName } from '../../cell.js'
import { openPool, sqliteUrl } from '../../setups/sql.js'
import { awaited, plain } from '../kinds.js'

const ON_DRIZZLE = { needs: ['postgres', 'packages'] }
const drizzle = (url) =>
  createRequire(new URL('../../../interop/', import.meta.url))('drizzle-orm/node-postgres').drizzle(url)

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

async function openShards(client) {
  await (await openPool('postgres')).query('create table if not exists users (id integer primary key)')
  return closing(
    await shards({
      sources: { ds0: given.postgres },
      tables: { users: { key: 'id' } },
      client,
      createTables: true,
    }),
  )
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
