import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { connect } from '../../src/transaction/index.ts'
import { closing } from '../sql/clients/databases.ts'
import { runSql } from './engine-dump.js'
import { releasesWith, unpack } from './fixture-directory.ts'
import { expectFilesOpenWhole, openFile } from './transaction-tables.ts'

/** A log that is in doubt refuses to run as a copy. This makes the unpacked file the original, and returns its URL. */
async function adoptLog(directory) {
  const log = await openFile(directory, 'log')
  await log.query('update fenbu_log set path = $1', [log.path]).finally(() => log.close())
  return `sqlite:${directory}/log.db`
}

it.each(releasesWith('sqlite'))(
  'finishes the transactions that %s has left in SQLite files',
  async (release) => {
    const { directory } = await unpack(release, 'sqlite', onTestFinished)
    await expectFilesOpenWhole(release, directory, await adoptLog(directory))
  },
)

it.each(releasesWith('znode-log'))(
  'finishes the transactions that %s has logged in znodes',
  async (release) => {
    const { directory } = await unpack(release, 'znode-log', onTestFinished)
    const server = await closing(startServer({ port: 0, data: join(directory, 'data') }))
    await expectFilesOpenWhole(release, directory, server.url)
  },
)

it.each(releasesWith('saga'))('confirms the step of a saga that %s has committed', async (release) => {
  const { directory } = await unpack(release, 'saga', onTestFinished)
  const log = await adoptLog(directory)
  await runSql(
    log,
    'update fenbu_coordinator set lease_ends_ms = 0; update fenbu_saga set due_ms = 0 where due_ms > 0',
  )
  const databases = { orders: await openFile(directory, 'orders') }
  const transactions = await closing(connect({ log, databases }))

  const calls = []
  const record = (call) => async () => void calls.push(call)
  transactions.step('reserve', {
    action: record('reserve'),
    confirm: record('confirm'),
    cancel: record('cancel'),
  })
  transactions.step('charge', { action: record('charge'), cancel: record('refund') })
  await expect.poll(() => runSql(log, 'select 1 from fenbu_saga')).toEqual([])
  expect(calls).toEqual(['confirm'])
})
