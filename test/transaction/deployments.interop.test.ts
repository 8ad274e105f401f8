import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import { postgresFindings } from '../../src/sql/connection/index.ts'
import { endRemoteBranch } from '../../src/transaction/coordinator/in-doubt.ts'
import { connect, listInDoubt, openSqlite } from '../../src/transaction/index.ts'
import { Branch } from '../../src/transaction/resource/branch.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { preparedIn } from '../../src/transaction/resource/operations.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { poolOf } from './bank.ts'
import { interruptMysql, leaveMysqlBranch, mysqlPoolOf } from './mixed-bank.ts'

const WAIT = { timeout: 30_000 }

async function newLog() {
  const directory = await mkdtemp(`${tmpdir()}/fenbu-deployment-`)
  onTestFinished(() => rm(directory, { recursive: true }))
  return `sqlite:${directory}/log.db`
}

/** Two schemas and a log. All deployments give their databases the same names. */
async function deploy() {
  const urls = { orders: (await sharedMariaDb()).url, stock: (await sharedMariaDb()).url }
  const databases = { orders: mysqlPoolOf(urls.orders), stock: mysqlPoolOf(urls.stock) }
  for (const pool of Object.values(databases)) await pool.query('create table sale (id int primary key)')
  const log = await newLog()
  const start = async () => {
    const transactions = await connect({ log, databases, leaseMs: 1_000 })
    onTestFinished(() => transactions.close())
    return transactions
  }
  await (await start()).close()
  const flags = Object.entries(urls).flatMap(([name, url]) => ['--database', `${name}=${url}`])
  return {
    log,
    urls,
    databases,
    start,
    tx: (...words: string[]) => fenbu('tx', ...words, '--url', log, ...flags),
    sales: async () => (await databases.stock.query('select id from sale'))[0],
    /** Adds a coordinator whose lease has expired, and the decision to commit its transaction `gid`. */
    async record(coordinator: string, gid?: string) {
      const file = await openSqlite(log)
      await file.query(`insert into fenbu_coordinator values ($1, 1, '["orders","stock"]', 0, 1000)`, [
        coordinator,
      ])
      if (gid)
        await file.query(`insert into fenbu_decision values ($1, $2, '["stock"]', 0)`, [gid, coordinator])
      await file.close()
    },
  }
}

describe('two deployments on one MariaDB server', () => {
  it.each(['does not know', 'is a copy that knows'])(
    'staging neither lists nor ends a branch of production, if its log %s the coordinator',
    async (knowledge) => {
      const [production, staging] = [await deploy(), await deploy()]
      const coordinator = randomUUID()
      const gid = `${coordinator}/1/1`
      await production.record(coordinator, gid)
      if (knowledge.includes('copy')) await staging.record(coordinator)
      await leaveMysqlBranch(production.urls.stock, gid, 'stock', 'insert into sale values (1)')

      expect((await staging.start()).problems).toEqual([])
      expect(await listInDoubt(staging)).toEqual([])
      expect((await staging.tx('resolve', '--roll-back-unknown')).stdout).toBe('0 finished\n')
      const branch = Branch.recovered(databaseOf('stock', staging.databases.stock), gid as TransactionId)
      await expect.poll(() => branch.abort(), WAIT).toBe(true)

      expect(await listInDoubt(production)).toMatchObject([{ gid, state: 'committed', databases: ['stock'] }])
      await production.start()
      await expect.poll(production.sales, WAIT).toEqual([{ id: 1 }])
    },
  )

  it.each([
    ['--commit-unknown', [{ id: 1 }]],
    ['--roll-back-unknown', []],
  ])('a branch that cannot be proved to belong here is ended by its id: %s', async (flag, sales) => {
    const [production, staging] = [await deploy(), await deploy()]
    const gid = `${randomUUID()}/1/1`
    await leaveMysqlBranch(production.urls.stock, gid, 'stock', 'insert into sale values (1)')
    expect(await listInDoubt(staging, gid)).toMatchObject([{ gid, state: 'unknown' }])
    expect(await staging.tx('resolve', flag, gid)).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '1 finished\n',
    })
    expect([await listInDoubt(production), await production.sales()]).toEqual([[], sales])
  })

  it('a branch of a remote caller is listed only where it was prepared', async () => {
    const [production, staging] = [await deploy(), await deploy()]
    const name = `abcdefghijkl/${randomUUID()}/1/1`
    const connection = await production.databases.stock.getConnection()
    await connection.query('create table fenbu_part (name varbinary(64) primary key, outcome longblob)')
    const xid = `'${name}','stock'`
    const marker = `insert into fenbu_part values ('${name}', 'committed')`
    for (const text of [`xa start ${xid}`, marker, `xa end ${xid}`, `xa prepare ${xid}`])
      await connection.query(text)
    connection.destroy()
    expect(await listInDoubt(staging)).toEqual([])
    expect(await listInDoubt(production)).toMatchObject([{ gid: name, state: 'called' }])
    expect(await endRemoteBranch(production, name, 'abort')).toBe(true)
  })
})

it('a MariaDB branch that commits after recovery has listed it is not reported as waiting for its connection', async () => {
  const { databases, start } = await deploy()
  const stock = databaseOf('stock', databases.stock)
  const transactions = await start()
  let listed: readonly { transaction: TransactionId }[] = []
  interruptMysql(databases.stock, /^xa commit/, 'before', async () => {
    listed = await preparedIn(stock)
  })
  await transactions.run(async (tx) => {
    for (const pool of Object.values(databases))
      await (await tx.use(pool)).query('insert into sale values (1)')
  })
  await expect.poll(() => listed.length, WAIT).toBe(1)
  await expect.poll(async () => (await databases.stock.query('select id from sale'))[0], WAIT).toHaveLength(1)
  // The coordinator has forgotten the transaction, so it answers the outdated listing with a presumed abort.
  const branch = Branch.recovered(stock, listed[0]!.transaction)
  expect([await branch.abort(), branch.problem]).toEqual([true, undefined])
})

describe('two deployments on one PostgreSQL server', () => {
  it('doctor counts the old prepared transactions of its own database only', async () => {
    const [production, staging] = [poolOf((await sharedPostgres()).url), poolOf((await sharedPostgres()).url)]
    const gid = `fenbu:${randomUUID()}/1/1:stock`
    await production.query(`begin; prepare transaction '${gid}'`)
    const advice = async (pool: typeof staging) => {
      const ask = async (text: string) => (await pool.query(text.replace('1 min', '0 s'))).rows
      return (await postgresFindings(ask)).filter(({ todo }) => todo.includes('fenbu tx list')).length
    }
    const counts = [await advice(production), await advice(staging)]
    await production.query(`rollback prepared '${gid}'`)
    expect(counts).toEqual([1, 0])
  })

  it('an unknown branch in another schema is rolled back only by its id', async () => {
    const [{ url }, log] = [await sharedPostgres(), await newLog()]
    const stock = poolOf(url)
    await (await connect({ log, databases: { stock } })).close()
    await stock.query(
      'create schema production; create table production.sale (id int); create table sale (id int)',
    )
    const [foreign, own] = [`${randomUUID()}/1/1`, `${randomUUID()}/1/1`]
    await stock.query(
      `begin; insert into production.sale values (1); prepare transaction 'fenbu:${foreign}:stock'`,
    )
    await stock.query(`begin; insert into sale values (1); prepare transaction 'fenbu:${own}:stock'`)
    const resolve = (...words: string[]) =>
      fenbu('tx', 'resolve', '--roll-back-unknown', ...words, '--url', log, '--database', `stock=${url}`)
    expect(await resolve()).toMatchObject({ exitCode: EXIT.FAILED, stderr: expect.stringContaining(foreign) })
    expect(await listInDoubt({ log, databases: { stock } })).toMatchObject([{ gid: foreign }])
    expect(await resolve(foreign)).toMatchObject({ exitCode: EXIT.OK })
    expect(await listInDoubt({ log, databases: { stock } })).toEqual([])
  })
})

it('refuses a MariaDB pool without a database, and names the pool', async () => {
  const { href } = Object.assign(new URL((await sharedMariaDb()).url), { pathname: '' })
  await expect(
    connect({ log: await newLog(), databases: { stock: mysqlPoolOf(href) } }),
  ).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('the database of the pool stock'),
  })
})
