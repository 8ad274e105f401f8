import { Kysely } from 'kysely'
import { expect, it } from 'vitest'
import { preview, sharded } from '../../src/dal/index.ts'
import { databases } from './databases.ts'

const made = databases('sqlite')

it('a destroyed database opens no connection, until another Kysely instance uses its dialect', async () => {
  const dialect = sharded({
    sources: await made.sources(),
    tables: { orders: { key: 'id' } },
    crossSourceWrites: 'best-effort',
  })
  const db = new Kysely({ dialect })
  await db.schema.createTable('orders').addColumn('id', 'integer').execute()
  await db.destroy()
  await expect(preview(db.schema.dropTable('orders'))).rejects.toMatchObject({
    code: 'DAL_UNAVAILABLE',
  })
  expect(await made.kysely(dialect).selectFrom('orders').selectAll().execute()).toEqual([])
})
