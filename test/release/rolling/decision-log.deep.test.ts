import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import Database from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../../src/testing/index.ts'
import { firstValue } from '../../interop/postgres-failover.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { poolOf } from '../../transaction/bank.ts'
import { openFileBank } from '../../transaction/file-bank.ts'
import { openMysqlPool } from '../../transaction/pools.ts'
import { commandOf, importModule } from '../released-build.js'
import { load, PACKAGES } from './versions.ts'

async function start(version: string, options) {
  const { connect } = await load(version, 'fenbu/transaction')
  const transactions = await connect({ leaseMs: 600_000, ...options })
  onTestFinished(() => transactions.close())
  return transactions
}

function buy(transactions): Promise<string> {
  return transactions.run(async (tx) => {
    for (const pool of Object.values(transactions.databases))
      await (await tx.use(pool)).query(`insert into item values ('${tx.gid}')`)
    return tx.gid
  })
}

/** Each returns a function that gives a version the same log. */
const LOGS = {
  async PostgreSQL() {
    const { url } = await sharedPostgres()
    return async () => url
  },
  async MariaDB() {
    const { url } = await sharedMariaDb()
    return async () => url
  },
  async SQLite() {
    const { log } = await openFileBank()
    // One driver for both versions: two copies of SQLite in one process do not see each other's locks.
    return async (version: string) => {
      const { openSqlite } = await load(version, 'fenbu/transaction')
      const file = await openSqlite(log, { driver: Database })
      onTestFinished(() => file.close())
      return file
    }
  },
  async znodes() {
    const server = await startServer({ only: ['coordination'] })
    onTestFinished(() => server.close())
    return async () => server.url
  },
}

/** The version and the number of its processes. They share four ids. */
const ROUNDS = [
  ['current', 2],
  ['released', 4],
  ['current', 2],
] as const

it.each(Object.keys(LOGS))('shares coordinator ids with the latest release, in a log in %s', async (kind) => {
  const logFor = await LOGS[kind]()
  const orders = poolOf((await sharedPostgres()).url)
  const databases = { orders, stock: await openMysqlPool({ uri: (await sharedMariaDb()).url }) }
  for (const pool of Object.values(databases))
    await pool.query('create table item (gid varchar(64) primary key)')

  const gids = []
  for (const [version, count] of ROUNDS) {
    const processes = []
    while (processes.length < count)
      processes.push(await start(version, { log: await logFor(version), databases }))
    for (const each of processes) gids.push(await buy(each))
    for (const each of processes) await each.close()
  }

  expect(new Set(gids).size).toBe(8)
  expect(new Set(gids.map((gid) => gid.split('/')[0])).size).toBe(4)
  const released = await importModule(PACKAGES.released, 'transaction/remote/protocol.js')
  const longest = gids.at(-1).replace(/\d+$/, '9'.repeat(15))
  expect(released.callerOf(released.remoteBranchName(longest, 'secret'))).toBe(longest)
})

it('starts beside running processes after pg_upgrade and one command, and still refuses a copy of the log', async () => {
  const server = await startRealPostgres(['fsync=off', 'max_prepared_transactions=10'])
  onTestFinished(() => server.stop())
  await firstValue(server.url, 'create database stock')
  const urls = { orders: server.url, stock: server.url.replace(/postgres$/, 'stock') }
  const databases = { orders: poolOf(urls.orders), stock: poolOf(urls.stock) }
  for (const pool of Object.values(databases)) await pool.query('create table item (gid text)')
  const options = { log: urls.orders, databases }
  const running = [await start('released', options), await start('current', options)]
  const pivots = []
  const step = running[1].step('charge', {
    action: async () =>
      void pivots.push(await firstValue(urls.orders, 'select steps from fenbu_saga order by begun_ms desc')),
    cancel: async () => {},
  })
  const charge = () => running[1].run((tx) => Promise.all([tx.use(databases.orders), tx.call(step, null)]))
  await charge()

  await server.upgrade()
  await expect(start('current', options)).rejects.toMatchObject({ code: 'TX_LOG_COPIED' })
  const targets = Object.entries(urls).flatMap(([name, url]) => ['--database', `${name}=${url}`])
  const command = [
    commandOf(PACKAGES.current),
    'tx',
    'resolve',
    '--url',
    urls.orders,
    ...targets,
    '--replaced',
    ':log',
  ]
  await promisify(execFile)(process.execPath, command)
  for (const each of [...running, await start('current', options), await start('released', options)])
    await buy(each)

  // The sagas of a running process name the new server, so that others can resolve their pivots.
  const systemId = await firstValue(urls.orders, 'select system_identifier from pg_control_system()')
  expect(pivots[0]).not.toContain(systemId)
  await expect.poll(() => charge().then(() => pivots.at(-1))).toContain(systemId)

  const copy = (await sharedPostgres()).url
  await (await start('current', { ...options, log: copy })).close()
  const { rows } = await databases.orders.query(
    'select name, epoch, databases, lease_ends from fenbu_coordinator',
  )
  for (const row of rows)
    await poolOf(copy).query('insert into fenbu_coordinator values ($1, $2, $3, $4)', Object.values(row))
  await expect(start('current', { ...options, log: copy })).rejects.toMatchObject({ code: 'TX_LOG_COPIED' })
})
