import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { releaseDatabases, sharedPostgres } from './shared-engines.ts'

it('the engine pool drops the databases of a test file, except those that still have a connection', async () => {
  const [used, unused] = [await sharedPostgres(), await sharedPostgres()]
  const [usedName, unusedName] = [used, unused].map(({ url }) => url.split('/').at(-1))
  const client = new pg.Client(used.url)
  await client.connect()
  onTestFinished(() => client.end())
  const existing = async () =>
    (await client.query('select datname from pg_database where datname in ($1, $2)', [usedName, unusedName]))
      .rows

  expect(await existing()).toHaveLength(2)
  await releaseDatabases()
  await expect.poll(existing).toEqual([{ datname: usedName }])
})
