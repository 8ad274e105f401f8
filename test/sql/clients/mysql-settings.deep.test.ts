// A primary with `binlog_format = STATEMENT` and `sql_safe_updates`, and its replica.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { rebalance } from '../../../src/dal/internal.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect as connectLocks, SqlFence } from '../../../src/lock/index.ts'
import { runStep } from '../../../src/platform/step/index.ts'
import { openMysqlRows } from '../../../src/registry/leased/mysql/mysql-rows.ts'
import { openMysqlBackend } from '../../../src/session/backends/mysql.ts'
import { connect, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { databases } from '../../dal/databases.ts'
import { contentsOf, twoFullSources } from '../../dal/rebalance.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { openPivotShop } from '../../transaction/pivot-shop.ts'
import { openMysqlPool } from '../../transaction/pools.ts'
import { closing, openDatabase, recordingTopic } from './databases.ts'

const REPLICATION = {
  debian: {
    follow: (port) =>
      `change master to master_host = '127.0.0.1', master_port = ${port}, master_user = 'root'`,
    position: 'show master status',
    wait: 'master_pos_wait',
  },
  conda: {
    follow: (port) =>
      `change replication source to source_host = '127.0.0.1', source_port = ${port}, source_user = 'root', get_source_public_key = 1`,
    position: 'show binary log status',
    wait: 'source_pos_wait',
  },
}

describe.each(['debian', 'conda'])('settings of the server: %s', (build) => {
  const made = databases('mariadb')
  const servers = []
  let [primary, replica, count] = [undefined, undefined, 0]
  const rows = async (on, text) => (await on.query(text))[0]

  beforeAll(async () => {
    for (const id of [1, 2])
      servers.push(
        await startRealMariaDb(build, [
          `--server-id=${id}`,
          '--log-bin=binlog',
          '--binlog-format=STATEMENT',
          '--sync-binlog=1',
        ]),
      )
    ;[primary, replica] = await Promise.all(servers.map(({ url }) => mysql.createConnection(url)))
    await primary.query('set global sql_safe_updates = 1')
    await replica.query(REPLICATION[build].follow(new URL(servers[0].url).port))
    await replica.query('start replica')
  }, 180_000)

  afterAll(async () => {
    await Promise.all([primary?.end(), replica?.end()])
    for (const server of servers) await server.stop()
  })

  async function newDatabase() {
    const name = `test_${++count}`
    await primary.query(`create database ${name} character set utf8mb4`)
    return servers[0].url.replace(/mysql$/, name)
  }

  async function newPool(setting?: string) {
    const pool = mysql.createPool(await newDatabase())
    if (setting) pool.pool.on('connection', (each) => each.query(`set ${setting}`))
    onTestFinished(() => pool.end())
    await pool.query('create table item (item_id int primary key)')
    return pool
  }

  async function inTransaction(pool, work) {
    const connection = await pool.getConnection()
    await connection.query('begin')
    await work(connection)
    await connection.query('commit')
    connection.release()
  }

  async function tablesOf(on, name) {
    const tables = (await rows(on, `show tables from ${name}`)).flatMap(Object.values)
    const read = async (table) => [
      table,
      (await rows(on, `select * from ${name}.${table}`)).map((row) => JSON.stringify(row)).sort(),
    ]
    return Object.fromEntries(await Promise.all(tables.map(read)))
  }

  /** Compares the newest database with its copy. */
  async function expectReplicated() {
    const [{ File, Position }] = await rows(primary, REPLICATION[build].position)
    await replica.query(`do ${REPLICATION[build].wait}('${File}', ${Position}, 30)`)
    expect(await rows(replica, 'show replica status')).toMatchObject([{ Last_SQL_Error: '' }])
    expect(await tablesOf(replica, `test_${count}`)).toEqual(await tablesOf(primary, `test_${count}`))
  }

  it('the outbox and the inbox work and replicate, also with sql_select_limit', async () => {
    const [pool, plain, ordered] = [
      await newPool('sql_select_limit = 1'),
      recordingTopic(),
      { ...recordingTopic(true), name: 'keyed' },
    ]
    const outbox = await closing(openOutbox(pool, { service: 'shop', topics: [plain, ordered] }))
    const inbox = await closing(openInbox(pool))
    await inTransaction(pool, async (tx) => {
      await tx.query('insert into item values (1)')
      await inbox.once(tx, { consumer: 'stock', messageId: 'm' }, () =>
        tx.query('insert into item values (2)'),
      )
      for (const n of [1, 2, 3]) {
        await outbox.publish(tx, plain, n)
        await outbox.publish(tx, ordered, n, { key: 'k' })
      }
    })
    await runStep({ gid: 'g', number: 1, operation: 'action' }, () =>
      inTransaction(pool, (tx) => inbox.guard(tx, () => tx.query('insert into item values (3)'))),
    )
    await vi.waitFor(async () => {
      expect(await rows(pool, 'select 1 from fenbu_event')).toEqual([])
    }, 15_000)
    expect([plain.events().sort(), ordered.events()]).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ])
    await Promise.all([outbox.close(), inbox.close()])
    await expectReplicated()
  })

  it('the writes of locks, counters and the registry reach a read-only replica', async () => {
    await replica.query('set global read_only = 1')
    onTestFinished(() => replica.query('set global read_only = 0'))
    const url = await newDatabase()
    const locks = connectLocks(url)
    onTestFinished(() => locks.close())
    await (await locks.lock('sku')).close()
    for (const sum of [1, 2]) expect(await locks.counter('invoice').add(1)).toBe(sum)
    await locks.close()

    const registry = await closing(
      openMysqlRows(url, { root: 'shop', sessionTimeoutMs: 60_000, createTables: true }),
    )
    const call = { signal: new AbortController().signal }
    for (const id of ['a', 'b']) await registry.put(['stock', id], { digest: '1', record: 'e30=' }, call)
    expect(await registry.renew(['stock', 'a'], '1', call)).toBe(true)
    await registry.remove(['stock', 'b'], call)
    await expectReplicated()
  })

  it('an insert after a rollback is still refused', async () => {
    const [pool, topic] = [await newPool(), recordingTopic()]
    const outbox = await closing(openOutbox(pool, { service: 'shop', topics: [topic] }))
    await inTransaction(pool, async (tx) => {
      await outbox.publish(tx, topic, 0)
      await tx.query('commit and chain')
      await outbox.publish(tx, topic, 1)
      await tx.query('rollback')
      await expect(outbox.publish(tx, topic, 2)).rejects.toMatchObject({ code: 'TX_NOT_IN_TRANSACTION' })
    })
  })

  // The package of MySQL has no mysqlbinlog.
  if (build === 'debian')
    it('the binary log can be replayed on the same server', async () => {
      await primary.query('flush binary logs')
      const [{ File }] = await rows(primary, 'show master status')
      const [pool, topic] = [await newPool(), recordingTopic()]
      const outbox = await closing(openOutbox(pool, { service: 'shop', topics: [topic] }))
      await inTransaction(pool, async (tx) => {
        await tx.query('insert into item values (1)')
        await outbox.publish(tx, topic, 1)
      })
      await outbox.close()
      const [{ folder }] = await rows(primary, 'select @@datadir as folder')
      const input = execFileSync('mariadb-binlog', ['--no-defaults', join(folder, File)])
      const before = await tablesOf(primary, `test_${count}`)
      await primary.query(`drop database test_${count}`)
      execFileSync(
        'mariadb',
        ['--no-defaults', '-h127.0.0.1', `-P${new URL(servers[0].url).port}`, '-uroot', '--comments'],
        { input },
      )
      expect(await tablesOf(primary, `test_${count}`)).toEqual(before)
    })

  it('run commits in two databases with a key, and the identity replicates', async () => {
    const [a, b, log] = [await newPool(), await newPool(), await openDatabase('sqlite')]
    const transactions = await closing(connect({ log: log.url, databases: { a, b }, keys: { database: b } }))
    for (const _ of [1, 2])
      await transactions.run({ key: 'k' }, async (tx) => {
        for (const pool of [a, b]) await (await tx.use(pool)).query('insert into item values (1)')
      })
    expect(transactions.problems).toEqual([])
    await transactions.close()
    await expectReplicated()
  })

  it('a pivot commits without falling back to two-phase commit', async () => {
    const url = await newDatabase()
    const shop = await openPivotShop(async () => [url, await openMysqlPool({ uri: url })])
    const { buy, transactions } = await shop.start()
    let sagas: unknown
    shop.onCall = async () => {
      sagas = await shop.sagas()
    }
    await buy()
    await transactions.close()
    expect(sagas).toMatchObject([{ steps: ['(commit in orders)', 'reserve', 'charge'] }])
    await expectReplicated()
  })

  it('sessions, ids and the fence work and replicate', async () => {
    const pool = await newPool()
    const url = servers[0].url.replace(/mysql$/, `test_${count}`)
    const sessions = await closing(
      openMysqlBackend(url, { timeoutMs: 30_000, createTables: true, poolSize: 10 }),
    )
    const session = { text: '{}', ttlMs: 0 }
    expect(await sessions.write('s', await sessions.write('s', undefined, session), session)).toBeDefined()
    expect(await sessions.sweep()).toBe(1)
    await sessions.write('t', undefined, session)
    const ids = await closing(connectIds(url))
    for (const _ of [1, 2]) await ids.strict('order').take()
    await ids.close()
    const fence = new SqlFence({ dialect: 'mysql' })
    await pool.query(fence.ensureTable)
    const execute = async (text, values) => (await pool.query(text, values))[0].affectedRows
    await fence.check(execute, 'sku/42', { domain: 'd', value: 1n })
    await expectReplicated()
  })

  it('a rebalance moves rows, and statements of the application stay checked', async () => {
    const sources = async () => ({
      ds0: await newDatabase(),
      ds1: await newDatabase(),
      ds2: await newDatabase(),
    })
    const { db, after, contents } = await twoFullSources({ ...made, sources }, 100)
    await expect(db.deleteFrom('regions').execute()).rejects.toThrow('safe update')
    // A copy that differs is discarded.
    await expect(rebalance(after, { onProgress: ({ phase }) => expect(phase).toBe('copy') })).rejects.toThrow(
      "to be 'copy'",
    )
    await primary.query(`update test_${count}.orders_1 set note = 'changed'`)
    await expect(rebalance(after)).rejects.toThrow('checksum')
    await rebalance(after)
    const grown = made.sharded(after)
    expect(await contentsOf(grown)).toEqual(contents)
    await Promise.all([db.destroy(), grown.destroy()])
    await expectReplicated()
  })
})
