import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { dialect } from 'fenbu/dal'
import { shards } from 'fenbu/dal/shards'
import { Kysely, sql } from 'kysely'
import { rows as callbacks } from '../../callbacks/rows/dal.js'
import { closing, defer, forEach, given } from '../../cell.js'
import { rows as handles } from '../../closing/rows/dal.js'
import { openPool } from '../../setups/sql.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { owned } from '../owners.js'

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
  ...forEach(['postgres', 'mysql'], (engine) => ({
    [`a transaction on ${engine}`]: owned({
      needs: [engine],
      calls: ['trigger'],
      drains: engine === 'postgres' ? ['db.destroy'] : [],
      open(work) {
        const db = new Kysely({ dialect: dialect(given[engine]) })
        defer(() => db.destroy())
        return { db, trigger: () => db.transaction().execute((tx) => sql`select 1`.execute(tx).then(work)) }
      },
    }),
  })),
  'a transaction for which mysql2 does not wait': {
    needs: ['mysql'],
    cells: {
      async 'awaits db.destroy'() {
        const db = new Kysely({ dialect: dialect(given.mysql) })
        const work = (tx) => sql`select 1`.execute(tx).then(() => db.destroy())
        await assert.rejects(db.transaction().execute(work), { code: /^DAL_/, message: /closed/ })
      },
    },
  },
  'the function of each': owned({
    needs: ['postgres', 'packages'],
    calls: ['trigger'],
    drains: ['db.close'],
    async open(work) {
      const { drizzle } = createRequire(new URL('../../../interop/', import.meta.url))(
        'drizzle-orm/node-postgres',
      )
      await (await openPool('postgres')).query('create table users (id integer primary key)')
      const layout = { sources: { ds0: given.postgres }, tables: { users: { key: 'id' } } }
      const db = closing(await shards({ ...layout, client: (url) => drizzle(url), createTables: true }))
      return { db, trigger: () => db.each(work) }
    },
  }),
}
