import { createRequire } from 'node:module'
import { shards } from 'fenbu/dal/shards'
import { closing, given } from '../cell.js'
import { openPool } from './sql.js'

export const ON_DRIZZLE = { needs: ['postgres', 'packages'] }
export const drizzle = (url) =>
  createRequire(new URL('../../interop/', import.meta.url))('drizzle-orm/node-postgres').drizzle(url)

export async function openShards(client) {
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
