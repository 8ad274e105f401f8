import { sharded } from 'fenbu/dal'
import { Kysely, sql } from 'kysely'
import { defer } from '../../cell.js'
import { drizzle, ON_DRIZZLE, openShards } from '../../setups/shards.js'
import { onEach } from '../engines.js'
import { decline, declined } from '../setups.js'

export const rows = {
  ...onEach(['postgres', 'mysql'], 'sharded statements with new texts', {
    // On MySQL, most reconnects add 3 KB and every few free 13 KB. The sum is flat, but the median is not.
    on: { postgres: { reconnects: true }, mysql: { reconnects: { heapBytes: 3_500 } } },
    async open(url) {
      const db = new Kysely({
        dialect: sharded({ sources: { ds0: url }, tables: { orders: { key: 'id' } } }),
      })
      defer(() => db.destroy())
      await db.schema
        .createTable('orders')
        .addColumn('id', 'integer', (column) => column.primaryKey())
        .execute()
      let id = 0

      async function run(name) {
        await declined(
          db
            .transaction()
            .execute((tx) => tx.insertInto('orders').values({ id: ++id }).execute().then(decline)),
        )
        await db.selectFrom('orders').select(sql.lit(name).as('name')).where('id', '=', id).execute()
      }
      return { run }
    },
  }),
  'the clients of shards()': {
    ...ON_DRIZZLE,
    covers: ['dal Shards.each', 'dal Shards.of'],
    async open() {
      const db = await openShards(drizzle)
      let id = 0
      async function run(name) {
        await (await db.of(++id)).execute(`select '${name}'`)
        await db.each((client) => client.execute('select 1'))
        await declined(db.each(decline))
      }
      return { run }
    },
  },
}
