// The advice of the guide that needs an engine or a large batch.
import { expect, it } from 'vitest'
import { leaseOptions, openShop } from '../sql/clients/databases.ts'
import { codeOf, Declined, open } from './setup.ts'

it('startAll starts 20,000 runs, and none waits for the pool', async () => {
  const { client, query } = await openShop('driver', 'postgres')
  const mail = (await open(client)).handle('mail')
  let connections = 0
  client.on('acquire', () => (connections = Math.max(connections, client.totalCount)))

  await mail.startAll(Array.from({ length: 20_000 }, (_, user) => [`monday-${user}`, { user }]))
  expect(await query('select count(*)::int from fenbu_workflow')).toEqual([{ count: 20_000 }])
  expect(connections).toBeLessThan(10)
}, 300_000)

it.each(['driver', 'prisma', 'typeorm', 'drizzle', 'kysely', 'knex', 'sequelize'])(
  "workflows on their own %s client start a run in the application's transaction",
  async (name) => {
    const { transaction, another, url } = await openShop(name, 'postgres')
    const echo = (await open((await another()).client, await leaseOptions(name, url))).define(
      'echo',
      (_, input) => input,
    )
    const refused = transaction(async (tx) => {
      await echo.start('never', 1, { tx })
      throw Declined('no')
    })
    expect(await codeOf(refused)).toBe('SHOP_DECLINED')

    await transaction((tx) => echo.start('kept', 2, { tx }))
    expect([await echo.status('never'), await echo.result('kept')]).toEqual([undefined, 2])
  },
)
