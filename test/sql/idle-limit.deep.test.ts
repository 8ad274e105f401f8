// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { describe, expect, it } from 'vitest'
import { LocalDatabase } from '../../src/sql/internal.ts'
import { BINARY_ON_MARIADB } from './clients/clients.mjs'
import { openShop } from './clients/databases.ts'
import { itLimitsIdleTransactions, itSurvivesItsLimit } from './idle-contract.ts'

const CLIENTS = ['driver', 'kysely', 'prisma', 'drizzle', 'typeorm', 'knex', 'sequelize']

describe.each([
  ...[...CLIENTS, 'drizzlePostgresJs', 'drizzlePostgresJs4'].map((name) => [name, 'postgres']),
  ...[...CLIENTS, ...BINARY_ON_MARIADB].map((name) => [name, 'mysql']),
])('%s on %s', (name, dialect) => {
  itLimitsIdleTransactions(name, dialect)
  itSurvivesItsLimit(name, dialect)
})

it.each([...CLIENTS, ...BINARY_ON_MARIADB])(
  'a statement that commits by itself reads no uncommitted row with %s on MySQL',
  async (name) => {
    const shop = await openShop(name, 'mysql')
    const database = await LocalDatabase.open('test', shop.client, {})
    const session = await database.open()
    // A pool may lend its connections in turn.
    for (let count = 0; count < 10; count++)
      await session.query('set session transaction isolation level read uncommitted')

    const other = await shop.another()
    await other.transaction(async (tx) => {
      await other.insert(tx, 1)
      expect(await session.query('select item_id from item')).toEqual([])
    })
  },
)
