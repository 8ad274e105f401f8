import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { withSession } from '../../src/sql/table-database.ts'
import { forgetDatabase } from '../../src/transaction/coordinator/in-doubt.ts'
import { connect, listInDoubt, type TransactionsOptions } from '../../src/transaction/index.ts'
import { openDecisionLog } from '../../src/transaction/log/open.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { preparedIn } from '../../src/transaction/resource/operations.ts'
import { firstValue, startFailoverPair } from '../interop/postgres-failover.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { ONE_PHASE_COMMIT, poolOf, sharedBankServer } from './bank.ts'
import { openFileBank } from './file-bank.ts'
import { gate } from './manual-timeout.ts'

const LONG = { timeoutMs: 600_000, commitTimeoutMs: 60_000, lockTimeoutMs: 600_000, leaseMs: 600_000 }
const UNKNOWN = { code: 'TX_OUTCOME_UNKNOWN' }

function own(server) {
  onTestFinished(() => (server.stop ?? server.close)())
  return server
}

async function start(options: TransactionsOptions) {
  const transactions = await connect({ ...LONG, ...options })
  onTestFinished(() => transactions.close())
  return transactions
}

/** A pool. After `loseNext`, it holds back the reply to a matching statement until `until` resolves, and then loses it. */
function losingReply(connectionString: string, statement: RegExp, until: Promise<void>) {
  const executed = gate()
  let isArmed = false
  class Client extends pg.Client {
    query(...args) {
      if (!isArmed || !statement.test(args[0].text ?? args[0])) return super.query(...args)
      isArmed = false
      return super.query(...args).then(async () => {
        executed.open()
        await until
        throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
      })
    }
  }
  const pool = new pg.Pool({ connectionString, Client }).on('error', () => {})
  onTestFinished(() => pool.end())
  return {
    pool,
    /** Resolves when the server has executed the statement. */
    loseNext() {
      isArmed = true
      return executed.opened
    },
  }
}

it('concludes nothing from a standby that lags, and completes every commit after its promotion', async () => {
  const pair = await startFailoverPair(own, 'synchronous')
  const stock = poolOf((await sharedPostgres()).url)
  const onPair = poolOf(pair.url)
  for (const pool of [stock, onPair]) await pool.query('create table item (name text)')
  const insert = async (tx, pool, name) => (await tx.use(pool)).query('insert into item values ($1)', [name])
  const names = async (pool) =>
    (await pool.query('select name from item order by 1')).rows.map(({ name }) => name)
  const moved = gate()

  // Two commits whose replies are lost with the primary: of a pivot and of a prepared branch.
  const pivot = losingReply(pair.url, ONE_PHASE_COMMIT, moved.opened)
  const withPivot = await start({ log: (await openFileBank()).log, databases: { pivot: pivot.pool } })
  const settled = []
  const step = withPivot.step('charge', {
    action: async () => {},
    confirm: async () => void settled.push('confirm'),
    cancel: async () => void settled.push('cancel'),
  })
  await withPivot.pivotsOpened
  const branch = losingReply(pair.url, /^commit prepared/, moved.opened)
  const withBranch = await start({
    log: (await openFileBank()).log,
    databases: { branch: branch.pool, other: stock },
  })
  const log = await openDecisionLog(pair.url, [], LONG.leaseMs)
  onTestFinished(() => log.close())

  await pair.lag()
  const executed = [pivot, branch].map((each) => each.loseNext())
  onTestFinished(moved.open)
  const runs = Promise.all([
    withPivot.run((tx) => Promise.all([tx.call(step, null), insert(tx, pivot.pool, 'pivot')])),
    withBranch.run((tx) => Promise.all([insert(tx, branch.pool, 'branch'), insert(tx, stock, 'branch')])),
  ])
  await Promise.race([Promise.all(executed), runs])
  const xid = await firstValue(pair.url, 'select txid_current()')
  await pair.failOver()
  moved.open()
  // If an assertion fails, `close` waits for the runs. A second promotion is refused.
  onTestFinished(() => pair.promote().catch(() => {}))

  // The standby shows none of them, and each coordinator keeps asking.
  const standby = poolOf(pair.url)
  expect(await names(standby)).toEqual([])
  const reported = [withPivot, withBranch].map(async (transactions) => {
    await expect.poll(() => transactions.problems.join()).toMatch(/read-only transaction|during recovery/)
  })
  // A run that concludes a rollback rejects.
  await Promise.race([Promise.all(reported), runs])

  // The other checks refuse it too.
  const database = databaseOf('standby', standby)
  const branchId = { transaction: 'lost/1/1', database: 'standby' }
  const checks = [
    () => preparedIn(database),
    () => withSession(database, (session) => database.markers.has(session, branchId)),
    () => withSession(database, (session) => database.dialect.hasCommitted(session, { xid, server: '' })),
    () => listInDoubt({ log: pair.url, databases: { stock } }),
  ]
  for (const check of checks) await expect(check(), String(check)).rejects.toMatchObject(UNKNOWN)
  for (const read of [() => log.known(['lost']), () => log.sagas.decisionOf('lost/1/1')])
    await expect.poll(() => read().catch(String)).toMatch('read-only transaction')
  await expect(start({ log: pair.url, databases: { stock } })).rejects.toMatchObject({
    code: 'TX_UNAVAILABLE',
  })

  await pair.promote()
  await runs
  await expect.poll(() => names(stock)).toEqual(['branch'])
  expect(await names(standby)).toEqual(['branch', 'pivot'])
  await expect.poll(() => settled).toEqual(['confirm'])
  for (const transactions of [withPivot, withBranch])
    await expect.poll(() => transactions.problems).toEqual([])
})

it('repeats no transaction id after a failover has lost a lease, and rolls back what was prepared under it', async () => {
  const pair = await startFailoverPair(own, 'asynchronous')
  const { left, right, prepared } = await (await sharedBankServer()).open()
  const options = { log: pair.url, databases: { left, right } }
  const gidOf = (transactions) => transactions.run(async ({ gid }) => gid)
  await (await start(options)).close()

  // The standby misses two restarts, so a counter would not even reach the lost epoch again.
  await pair.lag()
  const first = await start(options)
  const lost = [await gidOf(first)]
  await first.close()
  const second = await start({ ...options, leaseMs: 2_000 })
  lost.push(await gidOf(second))
  await second.close()
  await right.query(`begin; update account set balance = 0; prepare transaction 'fenbu:${lost[1]}:right'`)
  await pair.failOver()
  await pair.promote()

  const next = await gidOf(await start(options))
  expect(lost).not.toContain(next)
  expect(next.split('/')[0]).toBe(lost[0].split('/')[0])
  await expect.poll(prepared).toBe(0)
})

it('refuses a server that was made read-only, but lets a read-only role list transactions', async () => {
  const { urls, right } = await (await sharedBankServer()).open()
  await (await start({ log: urls.left, databases: { right } })).close()
  const asReader = (url) => `${url}?options=-c%20default_transaction_read_only%3Don`
  const reader = () => ({ log: asReader(urls.left), databases: { right: poolOf(asReader(urls.right)) } })
  expect(await listInDoubt(reader())).toEqual([])

  await right.query(`alter database ${urls.right.split('/').at(-1)} set default_transaction_read_only = on`)
  const demoted = { log: urls.left, databases: { right: poolOf(urls.right) } }
  await expect(listInDoubt(demoted)).rejects.toMatchObject(UNKNOWN)
})

it('starts beside a running process once an operator has declared its server replaced, as after pg_upgrade', async () => {
  const { urls, left, right } = await (await sharedBankServer()).open()
  const options = { log: urls.left, databases: { left, right } }
  await start(options)
  // The lease of the running process names the former server. `release/rolling/decision-log.deep` runs the real pg_upgrade.
  await left.query(
    `update fenbu_coordinator set databases = regexp_replace(databases::text, '@\\d+/', '@1/', 'g')::text[]`,
  )
  await expect(start(options)).rejects.toMatchObject({
    code: 'TX_LOG_COPIED',
    message: expect.stringMatching('pg_upgrade, run fenbu tx resolve --replaced :log'),
  })

  await forgetDatabase(urls.left, ':log', undefined, options.databases)
  await start(options)

  // The lease of the new process still protects the databases, also from a second such command.
  await forgetDatabase(urls.left, 'right', undefined, { right: left })
  await expect(start({ log: urls.left, databases: { right: left } })).rejects.toMatchObject({
    code: 'TX_WRONG_DATABASE',
  })
})
