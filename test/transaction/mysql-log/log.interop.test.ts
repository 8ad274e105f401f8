import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, listInDoubt } from '../../../src/transaction/index.ts'
import { openDecisionLog } from '../../../src/transaction/log/open.ts'
import { mysqlDialect } from '../../../src/transaction/resource/mysql/dialect.ts'
import { startProxySql } from '../../interop/proxy-sql.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import { commitOf, join, viewOf } from '../decisions-contract.ts'
import { openFileBank } from '../file-bank.ts'
import { COMMITTED, openFile, openPivotShop } from '../pivot-shop.ts'
import { mysqlLogOf, spyOnMysql } from '../test-log.ts'
import { expectNoFallbackToXa, itIsALog, itRunsSagas, openersOf, stepOf } from './contracts.ts'

const newUrl = async () => (await sharedMariaDb()).url

/** The URL with a new account that may only read and write rows. */
async function withRowAccount(url: string, limits = ''): Promise<string> {
  const { query } = mysqlLogOf(url)
  const username = `log_${randomUUID().slice(0, 8)}`
  const accounts = `${username}@'%', ${username}@localhost`
  await query(`create user ${accounts} ${limits}`)
  onTestFinished(() => query(`drop user ${accounts}`))
  await query(`grant select, insert, update, delete on ${url.split('/').at(-1)}.* to ${accounts}`)
  return Object.assign(new URL(url), { username }).href
}

describe('the log on MariaDB', () => {
  describe('with an account that may only read and write rows', () => {
    itIsALog(newUrl, async (url) => {
      await (await join(url)).close()
      return withRowAccount(url)
    })
  })
  itRunsSagas(newUrl)

  it('reports missing tables to an account without CREATE, and with createTables: false', async () => {
    const url = await newUrl()
    const { left } = await openFileBank()
    const missing = {
      code: 'ENGINE_TABLE_MISSING',
      message: expect.stringMatching(/fenbu schema .*--for log/),
    }
    await expect(connect({ log: await withRowAccount(url), databases: { left } })).rejects.toMatchObject(
      missing,
    )
    const options = { log: url, databases: { left }, createTables: false }
    await expect(connect(options)).rejects.toMatchObject(missing)
    expect((await mysqlLogOf(url).query('show tables')).rows).toEqual([])

    await (await connect({ ...options, createTables: true })).close()
    expect((await closing(connect(options))).problems).toEqual([])
  })

  it('waits for one of its connections if the account may open no more', async () => {
    const url = await newUrl()
    await (await join(url)).close()
    const { sagas } = await join(await withRowAccount(url, 'with max_user_connections 5'))
    const gids = Array.from({ length: 40 }, (_, at) => `a/1/${at}`)
    await Promise.all(gids.map((gid) => sagas.add(gid, [stepOf(1)])))
    const decided = await Promise.all(gids.map((gid) => sagas.decide(gid, 'cancel')))
    expect(decided.map(({ gid }) => gid)).toEqual(gids)
  })

  it('refuses a client with sql_safe_updates, which would keep finished sagas', async () => {
    const connection = await mysql.createConnection(await newUrl())
    onTestFinished(() => connection.end())
    await connection.query('set sql_safe_updates = 1')
    await expect(openDecisionLog(connection, [], 10_000)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })

  it.each([
    ['is refused', 'a-group', 'OFF', /multi-primary mode.*group_replication_single_primary_mode = ON/],
    ['is accepted', 'a-group', 'ON', /^opened$/],
    ['is accepted', '', 'OFF', /^opened$/],
  ])('%s with the replication group %j and single-primary mode %s', async (_, group, mode, outcome) => {
    // MariaDB has no Group Replication. The deep run asks MySQL.
    const connection = await mysql.createConnection(await newUrl())
    onTestFinished(() => connection.end())
    const settings = `select 'group_replication_group_name' as Variable_name, '${group}' as Value
      union select 'group_replication_single_primary_mode', '${mode}'`
    const query = connection.query.bind(connection)
    connection.query = (statement, values) =>
      query(
        statement.sql?.includes('group_replication') ? { ...statement, sql: settings } : statement,
        values,
      )

    const opening = closing(openDecisionLog(connection, [], 10_000))
    expect(await opening.then(() => 'opened', String)).toMatch(outcome)
  })

  it('stores steps in Chinese, also a batch that exceeds max_allowed_packet', async () => {
    const url = await newUrl()
    const { sagas } = await join(url)
    // A character takes six bytes of a statement, so 60 of these exceed MariaDB's 16 MiB. The last saga is inserted alone.
    const inputs = [...Array(60).fill(60_000), 1_000_000].map((length) => JSON.stringify('茶'.repeat(length)))
    const added = await Promise.all(inputs.map((input, at) => sagas.add(`a/1/${at}`, [stepOf(1, input)])))
    expect(added).not.toContain(false)
    for (const at of [0, 59, 60])
      expect((await sagas.decide(`a/1/${at}`, 'cancel')).steps[0].input === inputs[at]).toBe(true)
  })

  it('sends as many statements as the log on PostgreSQL for the polls of an idle process', async () => {
    const [toMysql, toPostgres] = [spyOnMysql(), vi.spyOn(pg.Client.prototype, 'query')]
    onTestFinished(() => toPostgres.mockRestore())
    const count = async (url: string, spy): Promise<number> => {
      const log = await join(url)
      const lease = await log.acquire()
      // The check of replication follows the acquisition.
      if (spy === toMysql) await vi.waitUntil(() => JSON.stringify(spy.mock.calls).includes('semi_sync'))
      const poll = async (): Promise<void> => {
        await lease.renew()
        await log.acquireExpired([], [lease.name])
        await log.sagas.undecided()
        await log.sagas.leaseDue(['take'])
      }
      await poll()
      spy.mockClear()
      await poll()
      return spy.mock.calls.length
    }
    const counts = [
      await count(await newUrl(), toMysql),
      await count((await sharedPostgres()).url, toPostgres),
    ]
    expect(counts).toEqual([4, 4])
  })

  it('keeps a transaction prepared while it refuses the decision', async () => {
    const [log, { left, right, balances }] = [mysqlLogOf(await newUrl()), await openFileBank()]
    const transactions = await closing(
      connect({ log: log.url, databases: { left, right }, commitTimeoutMs: 600_000 }),
    )
    await log.query(
      `create trigger is_full before insert on fenbu_decision for each row signal sqlstate '45000' set message_text = 'no space left'`,
    )
    const moving = transactions.run(async (tx) => {
      await (await tx.use(left)).query('update account set balance = 90')
      await (await tx.use(right)).query('update account set balance = 110')
    })
    await expect.poll(() => transactions.problems).toEqual([expect.stringContaining('no space left')])
    expect(await balances()).toEqual([100, 100])
    await log.query('drop trigger is_full')
    await moving
    await expect.poll(balances).toEqual([90, 110])
  })

  it('is refused as a copy under another name', async () => {
    const [url, copy, { left }] = [await newUrl(), mysqlLogOf(await newUrl()), await openFileBank()]
    await closing(connect({ log: url, databases: { left } }))
    await (await openDecisionLog(copy.url, [], 1)).close()
    await copy.query(`insert into fenbu_coordinator select * from ${url.split('/').at(-1)}.fenbu_coordinator`)
    await expect(connect({ log: copy.url, databases: { left } })).rejects.toMatchObject({
      code: 'TX_LOG_COPIED',
    })
  })

  it.each([
    ['MySQL', undefined],
    ['SQLite', openFile],
  ])(
    'does not fall back from a pivot to XA on a server that is unfit for it, with a log on %s',
    async (_, openLog) => {
      const unfit = vi.spyOn(mysqlDialect, 'whyCannotPrepare').mockResolvedValue('it is version 8.0.33')
      onTestFinished(() => unfit.mockRestore())
      await expectNoFallbackToXa(newUrl, openLog)
    },
  )

  it('falls back from a pivot to XA on a server that is fit for it', async () => {
    const shop = await openPivotShop(...openersOf(newUrl))
    const { buy } = await shop.start()
    await expect(buy(() => shop.ask('drop table fenbu_barrier'))).rejects.toMatchObject({
      code: 'TX_ABORTED',
    })
    await expect.poll(shop.sagas).toEqual([])
    await buy()
    expect([shop.done.slice(-3), await shop.purchases()]).toEqual([COMMITTED, 1])
  })

  it('sends no read to the replica of a proxy', async () => {
    const proxy = await startProxySql(await newUrl())
    const log = await join(proxy.url)
    const lease = await log.acquire()
    const commit = commitOf(lease, 1)
    expect([await lease.write([commit]), await lease.renew()]).toEqual([true, true])
    expect(await (await viewOf(proxy.url)).decided(lease.name)).toEqual([commit])
    await log.sagas.add(commit.transaction, [stepOf(1)])
    await log.sagas.postpone(
      await log.sagas.decide(commit.transaction, 'cancel'),
      [stepOf(1)],
      0,
      'it is down',
    )
    expect(await log.sagas.leaseDue(['take'])).toHaveLength(1)
    expect(await listInDoubt({ log: proxy.url, databases: {} })).toMatchObject([{ gid: commit.transaction }])
    expect(proxy.replicaReads).toEqual([])
  })
})
