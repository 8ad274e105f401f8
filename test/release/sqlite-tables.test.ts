import { it, onTestFinished } from 'vitest'
import { openSqlite } from '../../src/transaction/index.ts'
import { unpack } from './fixture-directory.ts'
import { RELEASES } from './released-build.js'
import { expectTablesOpenWhole, renewRows } from './transaction-tables.ts'

it.each(RELEASES)('finishes the transactions that %s has left in SQLite files', async (release) => {
  const { directory } = await unpack(release, 'sqlite', onTestFinished)
  // A log that is in doubt refuses to run as a copy. This makes the unpacked file the original.
  const log = await openSqlite(`sqlite:${directory}/log.db`)
  await log.query('update fenbu_log set path = $1', [log.path]).finally(() => log.close())
  const open = async (name) => {
    const database = await openSqlite(`sqlite:${directory}/${name}.db`)
    onTestFinished(() => database.close())
    await renewRows(database)
    return database
  }
  await expectTablesOpenWhole(
    release,
    `sqlite:${directory}/log.db`,
    await open('orders'),
    await open('stock'),
  )
})
