import { describe, expect, it } from 'vitest'
import { databases } from '../dal/databases.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { threeSources } from './shards.ts'
import { shardsContract } from './shards-contract.ts'

shardsContract('prisma', 'postgres', databases('postgres'))

describe('shards() on PostgreSQL', () => {
  const made = databases('postgres')

  it("survives the loss of an idle and of a busy connection of Drizzle's own pool", async () => {
    const { drizzle } = await thirdPartyPackage('drizzle-orm/node-postgres')
    const { open, two, query } = await threeSources(made, 'drizzle')
    const db = await open(two, { client: (url) => drizzle(url) })
    const { $client: pool } = db.clients.ds1
    const terminate = (connection) =>
      Promise.all([
        new Promise((resolve) => connection.on('end', resolve)),
        query(1, `select pg_terminate_backend(${connection.processID})`),
      ])
    const [idle, busy] = [await pool.connect(), await pool.connect()]
    idle.release()
    // Without a listener, each of these is an uncaught exception, which fails the run.
    await terminate(idle)
    await terminate(busy)
    await expect(busy.query('select 1')).rejects.toThrow('not queryable')
    busy.release()
    expect(await db.each(async (client) => (await client.execute('select 1')).rowCount)).toEqual([1, 1])
  })
})
