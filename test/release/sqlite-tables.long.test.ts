import { it, onTestFinished } from 'vitest'
import { openSqlite } from '../../src/transaction/index.ts'
import { unpack } from './fixture-directory.ts'
import { RELEASES } from './released-build.js'
import { expectTablesOpenWhole, renewRows } from './transaction-tables.ts'

it.each(RELEASES)('finishes the transactions that %s has left in SQLite files', async (release) => {
  const { directory } = await unpack(release, 'sqlite', onTestFinished)
  const urlOf = (name) => `sqlite:${directory}/${name}.db`
  // A log that is in doubt refuses to run as a copy. This makes the unpacked file the original.
  const log = await openSqlite(urlOf('log'))
  await log.query('update fenbu_log set path = $1', [log.path]).finally(() => log.close())
  const open = async (name) => {
    const database = await openSqlite(urlOf(name))
    onTestFinished(() => database.close())
    await renewRows(database)
    return database
  }
  await expectTablesOpenWhole(
    release,
    { log: urlOf('log'), urls: ['orders', 'stock'].map(urlOf) },
    await open('orders'),
    await open('stock'),
  )
})
