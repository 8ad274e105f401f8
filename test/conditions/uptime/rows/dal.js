import { sharded } from 'fenbu/dal'
import { Kysely, sql } from 'kysely'
import { defer } from '../../cell.js'
import { onEach } from '../engines.js'
import { decline, declined } from '../setups.js'

export const rows = onEach(['postgres', 'mysql'], 'sharded statements with new texts', {
  on: { postgres: { reconnects: true }, mysql: { reconnects: true } },
  async open(url) {
    const db = new Kysely({ dialect: sharded({ sources: { ds0: url }, tables: { orders: { key: 'id' } } }) })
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
})
