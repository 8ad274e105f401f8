import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { databases } from './databases.ts'

describe.each(['mysql', 'mariadb'])('a computed integer on %s', (engine) => {
  const made = databases(engine)

  it('merges when the plan of only one source has a temporary table', async () => {
    const db = made.sharded({
      sources: await made.sources(),
      tables: { items: { key: 'id', tablesPerSource: 1 } },
    })
    await db.schema.createTable('items').addColumn('id', 'integer').execute()
    const ids = [1, 2, 3, 4, 5, 6, 7, 8]
    for (const id of ids) await db.insertInto('items').values({ id }).execute()
    const rows = await db.transaction().execute(async (trx) => {
      await sql`set sql_buffer_result = 1`.execute(trx.withPlugin(route({ source: 'ds0' })))
      return trx
        .selectFrom('items')
        .select((eb) => eb('id', '>', 4).as('isHigh'))
        .orderBy('id')
        .execute()
    })
    expect(rows).toEqual(ids.map((id) => ({ isHigh: Number(id > 4) })))
  })
})
