import { dialect, sharded } from 'fenbu/dal'
import { Kysely } from 'kysely'
import { defer } from '../../cell.js'
import { onEngines } from '../accounts.js'

const reading = (dialectOf) => async (url) => {
  const db = new Kysely({ dialect: dialectOf(url) })
  defer(() => db.destroy())
  await db.schema
    .createTable('orders')
    .addColumn('id', 'integer', (id) => id.primaryKey())
    .execute()
  return { use: () => db.selectFrom('orders').selectAll().execute() }
}
const layoutOn = (url) => ({ sources: { ds0: url }, tables: { orders: { key: 'id' } } })

export const rows = {
  ...onEngines('dialect', ['postgres', 'mysql'], {
    covers: ['dal dialect'],
    failsOnly: true,
    open: reading(dialect),
  }),
  ...onEngines('sharded', ['postgres', 'mysql'], {
    covers: ['dal sharded'],
    failsOnly: true,
    open: reading((url) => sharded(layoutOn(url))),
  }),
}
