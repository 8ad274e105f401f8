import mysql from 'mysql2/promise'
import type pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { withSession } from '../../src/sql/table-database.ts'
import { startServer } from '../../src/testing/index.ts'
import {
  connect,
  listInDoubt,
  outsideTransaction,
  type Transaction,
  type Transactions,
  type TransactionsOptions,
} from '../../src/transaction/index.ts'
import { commitMarkerOf } from '../../src/transaction/resource/commit-markers.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { isPending } from '../../src/transaction/resource/mysql/ownership.ts'
import { isMySql, type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { type Bank, type BankServer, interrupt, startBankServer } from './bank.ts'
import { openFileBank } from './file-bank.ts'
import { itDetectsHeuristicRollbacks } from './heuristic-contract.ts'
import { itKeepsKeys } from './key-behaviour.ts'
import { connectWithManualTimeout, gate } from './manual-timeout.ts'
import { itDoesStepsForOthers } from './market.ts'
import { itKeepsMessages, itPassesOpenTransactions } from './messages-contract.ts'
import { interruptMysql, makeMysqlDatabase, openMixedBank } from './mixed-bank.ts'

let server: BankServer
let mariadb: RealMariaDb
beforeAll(async () => {
  ;[server, mariadb] = await Promise.all([startBankServer(), startRealMariaDb()])
})
afterAll(() => Promise.all([server.stop(), mariadb.stop()]))

const WAIT = { timeout: 30_000 }
const CONSTRAINT_FAILED = isMySql ? 3819 : 4025

interface Accounts extends Bank<mysql.Pool> {
  readonly transactions: Transactions
  move(amount?: number): Promise<void>
}

async function openAccounts(options: Partial<TransactionsOptions> = {}): Promise<Accounts> {
  const bank = await openMixedBank(server, mariadb.url)
  const { urls, left, right } = bank
  const transactions = await connect({
    log: urls.left,
    databases: { left, right },
    leaseMs: 1_000,
    commitTimeoutMs: 60_000,
    ...options,
  })
  onTestFinished(() => transactions.close())
  return {
    ...bank,
    transactions,
    move: (amount = 10) =>
      transactions.run(async (tx) => {
        await addLeft(tx, left, -amount)
        await addRight(tx, right, amount)
      }),
  }
}

async function addLeft(tx: Transaction, pool: pg.Pool, amount: number): Promise<void> {
  await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
}

async function addRight(tx: Transaction, pool: mysql.Pool, amount: number): Promise<void> {
  await (await tx.use(pool)).query('update account set balance = balance + ?', [amount])
}

describe('a transaction over PostgreSQL and MariaDB', () => {
  it('commits in both, and both show it afterwards', async () => {
    const { move, balances, prepared } = await openAccounts()
    await move()
    expect(await balances()).toEqual([90, 110])
    expect(await prepared()).toBe(0)
  })

  it('changes nothing if its function throws, or if one of them refuses', async () => {
    const { transactions, left, right, balances, isLocked } = await openAccounts()
    const run = transactions.run(async (tx) => {
      await addLeft(tx, left, -10)
      await addRight(tx, right, 10)
      await addRight(tx, right, -1_000)
    })
    await expect(run).rejects.toMatchObject({ errno: CONSTRAINT_FAILED })
    expect(await balances()).toEqual([100, 100])
    expect([await isLocked('left'), await isLocked('right')]).toEqual([false, false])
  })

  it('is briefly half visible to plain reads, and never to locking reads', async () => {
    const { transactions, left, right, move, isLocked } = await openAccounts()
    const total = (lockLeft: string, lockRight: string): Promise<number> =>
      transactions.run(async (tx) => {
        const inLeft = await (await tx.use(left)).query(`select balance from account ${lockLeft}`)
        const inRight = await (await tx.use(right)).query(`select balance from account ${lockRight}`)
        return inLeft.rows[0].balance + (inRight[0] as { readonly balance: number }[])[0]!.balance
      })
    let locked: Promise<number> | undefined
    const between = interruptMysql(right, /^xa commit/, 'before', async () => {
      await vi.waitFor(async () => expect(await isLocked('left')).toBe(false), WAIT)
      expect(await total('', '')).toBe(190)
      locked = total('for share', 'lock in share mode')
      // It waits for the right account, and has the left one.
      await vi.waitFor(async () => expect(await isLocked('left')).toBe(true), WAIT)
    })
    await move()
    expect(between.hasHappened).toBe(true)
    expect(await locked).toBe(200)
  })

  it('commits if one of them was only read', async () => {
    const { transactions, left, right, balances, prepared } = await openAccounts()
    await transactions.run(async (tx) => {
      await addLeft(tx, left, -10)
      await (await tx.use(right)).query('select balance from account')
    })
    await vi.waitFor(async () => expect(await prepared()).toBe(0), WAIT)
    expect(await balances()).toEqual([90, 100])
  })

  it('is refused for a user who could finish nothing after a crash, as in MySQL without a privilege', async () => {
    const { urls, left, right: admin } = await openAccounts()
    await admin.query('create user clerk@localhost')
    await admin.query('grant select, update on *.* to clerk@localhost')
    const right = mysql.createPool(urls.right.replace('root@', 'clerk@'))
    onTestFinished(() => right.end())
    const open = (): Promise<Transactions> => connect({ log: urls.left, databases: { left, right } })
    if (isMySql) await expect(open()).rejects.toThrow('grant xa_recover_admin')
    else await (await open()).close()
  })

  it('does not wait for ever for a row that others hold', async () => {
    const { transactions, right, move, balances } = await openAccounts({ lockTimeoutMs: 1_000 })
    await transactions.run(async (tx) => {
      await addRight(tx, right, 1)
      const other = transactions.run({ independent: true }, () => move())
      await expect(other).rejects.toMatchObject({ code: 'TX_CONFLICT', outcome: 'not-executed' })
    })
    expect(await balances()).toEqual([100, 101])
  })

  it('ends a deadlock that neither database can see', async () => {
    const { transactions, left, right, balances } = await openAccounts({ lockTimeoutMs: 1_000 })
    const sides = [(tx: Transaction) => addLeft(tx, left, -10), (tx: Transaction) => addRight(tx, right, 10)]
    const held = [gate(), gate()]
    const cross = (first: number, second: number): Promise<void> =>
      transactions.run(async (tx) => {
        await sides[first]!(tx)
        held[first]!.open()
        await held[second]!.opened
        await sides[second]!(tx)
      })
    const ends = await Promise.allSettled([cross(0, 1), cross(1, 0)])
    const codes = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason.code] : []))
    expect(new Set(codes)).toEqual(new Set(['TX_CONFLICT']))
    expect(await balances()).toEqual(codes.length === 1 ? [90, 110] : [100, 100])
  })

  it('has the server end its connection after twice its time, in case the process is frozen', async () => {
    const { transactions, right } = await openAccounts()
    const [rows] = await transactions.run(async (tx) =>
      (await tx.use(right)).query('select @@wait_timeout as seconds'),
    )
    expect(rows).toEqual([{ seconds: 60 }])
  })

  itDetectsHeuristicRollbacks(async () => {
    const { urls, left, right } = await openMixedBank(server, mariadb.url)
    return { log: urls.left, databases: { left, right } }
  })

  it('concludes nothing from a read-only server, even for a user who may write there', async () => {
    const { transactions, urls, right, balances } = await openAccounts({ leaseMs: 600_000 })
    const handler = transactions.idempotent('clerk', right, async () => {})
    await handler({}, { messageId: 'before' })
    const admin = await mysql.createConnection(mariadb.url)
    onTestFinished(() => admin.query('set global read_only = 0').finally(() => admin.end()))
    await admin.query('set global read_only = 1')

    await expect(handler({}, { messageId: 'during' })).rejects.toThrow('READ ONLY')
    await transactions.run(async (tx) => (await tx.use(right)).query('select * from account'))
    const database = databaseOf('right', right)
    const branchId = { transaction: 'lost/1/1', database: 'right' }
    const checks = [
      () => listInDoubt({ log: urls.left, databases: { right } }),
      () => withSession(database, (session) => database.markers.has(session, branchId)),
      () => withSession(database, (session) => database.dialect.complete(session, branchId, 'commit')),
    ]
    for (const check of checks)
      await expect(check(), String(check)).rejects.toMatchObject({ code: 'TX_OUTCOME_UNKNOWN' })
    expect(await balances()).toEqual([100, 100])
  })

  it.each([
    ['prepare', 'does not list its prepared branches', 'TX_ABORTED', [100, 100]],
    ['commit', 'cannot complete a prepared branch', undefined, [90, 110]],
  ])(
    'does not rely on an xa %s on a primary that was demoted meanwhile',
    async (statement, problem, code, expected) => {
      const { transactions, right, move, balances } = await openAccounts()
      const admin = await mysql.createConnection(mariadb.url)
      onTestFinished(() => admin.query('set global read_only = 0').finally(() => admin.end()))
      const demote = async () => void (await admin.query('set global read_only = 1'))
      interruptMysql(right, new RegExp(`^xa ${statement}`), 'before', demote)

      const moved = move().catch((error) => error.code)
      await expect
        .poll(() => transactions.problems, WAIT)
        .toContainEqual(expect.stringContaining(`right ${problem}: TX_OUTCOME_UNKNOWN`))
      await admin.query('set global read_only = 0')

      expect(await moved).toBe(code)
      await expect.poll(async () => (await admin.query('xa recover'))[0], WAIT).toEqual([])
      expect(await balances()).toEqual(expected)
    },
  )

  it('is not taken for pending when its commit marker is compacted while recovery reads it', async () => {
    const { right } = await openAccounts()
    const branch = { transaction: `${'0'.repeat(32)}/1/1`, database: 'right' }
    const { owner, low, high } = commitMarkerOf(branch)
    await right.query('insert into fenbu_receipt values (?, ?, ?)', [owner, low, high])
    const connection = await right.getConnection()
    onTestFinished(() => connection.release())
    let compacted = 0
    const query = async (text, values) => {
      const [rows] = await connection.query(text.replace('$1', '(?)'), values)
      if (!text.startsWith('select')) return rows
      compacted += (await right.query('delete from fenbu_receipt where owner = ?', [owner]))[0].affectedRows
      return rows.map(({ marker }) => ({ marker: String(marker) }))
    }

    expect(await isPending({ query }, branch)).toBe(false)
    expect(compacted).toBe(1)
  })

  it('is not reported as a success if an operator has rolled back its prepared branch', async () => {
    const { transactions, left, right } = await openAccounts()
    let rollBack: () => Promise<unknown>
    const acquired = []
    right.on('acquire', (connection) => acquired.push(connection))
    interruptMysql(right, /^xa commit/, 'before', async () => void (await rollBack()))
    const run = transactions.run(async (tx) => {
      await addLeft(tx, left, -10)
      await addRight(tx, right, 10)
      const { threadId } = await tx.use(right)
      const beneath = acquired.find((connection) => connection.threadId === threadId)
      rollBack = () => beneath.promise().query(`xa rollback '${tx.gid}','right'`)
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_PART_FORGOTTEN' })
  })

  it('lets a function that takes too long change nothing, whatever it still does', async () => {
    const { urls, left, right, balances, isLocked } = await openAccounts()
    const transactions = await connect({ log: urls.left, databases: { left, right }, timeoutMs: 500 })
    onTestFinished(() => transactions.close())
    let late: Promise<void> | undefined
    const run = transactions.run(async (tx) => {
      await addRight(tx, right, 10)
      const session = await tx.use(right)
      late = vi.waitFor(async () => {
        const refused = session.query('update account set balance = 0')
        await expect(refused).rejects.toMatchObject({ code: 'TX_OVER' })
      }, WAIT)
      await late
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    await late
    await vi.waitFor(async () => expect(await isLocked('right')).toBe(false), WAIT)
    expect(await balances()).toEqual([100, 100])
  })

  it('refuses what is asked after its end, also of a statement that was prepared in it', async () => {
    const { transactions, right, balances } = await openAccounts()
    const text = 'update account set balance = 0'
    const { session, statement } = await transactions.run(async (tx) => {
      const lent = await tx.use(right)
      return { session: lent, statement: await lent.prepare(text) }
    })
    for (const ask of [() => session.query(text), () => session.execute(text), () => statement.execute([])])
      await expect(ask()).rejects.toMatchObject({ code: 'TX_OVER' })
    expect(await balances()).toEqual([100, 100])
  })

  it('keeps its connections although the function releases them, and rolls back nothing of others', async () => {
    const { transactions, left, right, balances } = await openAccounts()
    const run = transactions.run(async (tx) => {
      await addLeft(tx, left, -10)
      await addRight(tx, right, 10)
      for (const lent of [await tx.use(left), await tx.use(right)]) (lent as pg.PoolClient).release()
      for (const pool of [left, right])
        await outsideTransaction(() => pool.query('create table note (text text)'))
      throw new Error('sold out')
    })
    await expect(run).rejects.toThrow('sold out')
    expect(await balances()).toEqual([100, 100])
    await Promise.all([left.query('select * from note'), right.query('select * from note')])
  })

  it('leaves neither the pool nor its function waiting for a statement when it times out', async () => {
    const right = mysql.createPool({ uri: mariadb.url, connectionLimit: 1 })
    onTestFinished(() => right.end())
    const { transactions, timeOut } = await connectWithManualTimeout({ right })
    let hanging: Promise<unknown> | undefined
    const run = transactions.run(async (tx) => {
      hanging = (await tx.use(right)).query('select sleep(600)')
      timeOut()
      await hanging
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expect(hanging).rejects.toMatchObject({ code: 'TX_OVER' })
    await right.query('select 1')
  })

  it('is refused where the log knows another database by the name', async () => {
    const { urls, left } = await openAccounts()
    const right = mysql.createPool(mariadb.url)
    onTestFinished(() => right.end())
    await expect(connect({ log: urls.left, databases: { left, right } })).rejects.toMatchObject({
      code: 'TX_WRONG_DATABASE',
    })
  })

  it('gives connections back as they were', async () => {
    const { transactions, right, move } = await openAccounts()
    const settings = async (): Promise<unknown> =>
      (
        await right.query(
          'select connection_id(), @@innodb_lock_wait_timeout, @@lock_wait_timeout, @@wait_timeout',
        )
      )[0]
    const before = await settings()
    await move()
    await transactions.run((tx) => addRight(tx, right, 1))
    await transactions.run((tx) => addRight(tx, right, -1_000)).catch(() => {})
    expect(await settings()).toEqual(before)
  })
})

describe('a step in the MariaDB of another service', () => {
  itDoesStepsForOthers(async () => {
    const { transactions: seller, right, balances } = await openAccounts()
    return {
      buyer: await (await openFileBank()).start(),
      seller,
      database: right,
      add: (tx, amount) => addRight(tx, right, amount),
      balance: async () => (await balances())[1],
    }
  })
})

describe.each([
  ['as it comes', {}, 'do 0'],
  [
    'with unusual settings',
    { charset: 'latin1', flags: ['-FOUND_ROWS'] },
    `set autocommit = 0, sql_mode = 'NO_BACKSLASH_ESCAPES', time_zone = '+08:00', default_storage_engine = MyISAM`,
  ],
])('events and handled messages in MariaDB %s', (_, options, settings) => {
  const open = async (): Promise<mysql.Pool> => {
    const pool = mysql.createPool({ uri: await makeMysqlDatabase(mariadb.url), ...options })
    pool.pool.on('connection', (connection) => connection.query(settings))
    onTestFinished(() => pool.end())
    return pool
  }
  itKeepsMessages(open)
  itPassesOpenTransactions(open)
})

describe.each([
  ['PostgreSQL', 'left'],
  ['MariaDB', 'right'],
] as const)('a key in %s', (_, side) => {
  itKeepsKeys(async () => {
    const { urls, left, right, balances } = await openMixedBank(server, mariadb.url)
    const databases = { left, right }
    return {
      balances,
      async start(options) {
        const transactions = await connect({
          log: urls.left,
          databases,
          keys: { database: databases[side] },
          ...options,
        })
        onTestFinished(() => transactions.close())
        return transactions
      },
      move: (tx) => addLeft(tx, left, -10).then(() => addRight(tx, right, 10)),
      database: databases[side],
      query: (text) => (side === 'left' ? left.query(text) : right.query(text)),
    }
  })
})

describe('a MariaDB that is killed with -9', () => {
  it.each([
    ['before it is asked to prepare', 'aborted', /^xa end/, 'before'],
    ['while it prepares', 'either', /^xa prepare/, 'sent'],
    ['when it has prepared, and its reply is lost', 'aborted', /^xa prepare/, 'lost'],
    ['before it receives the decision', 'committed', /^xa commit/, 'before'],
    ['while it commits', 'committed', /^xa commit/, 'sent'],
    ['when it has committed, and its reply is lost', 'committed', /^xa commit/, 'lost'],
  ] as const)('%s: %s', async (_, ends, statement, when) => {
    const { right, move, balances, prepared } = await openAccounts()
    const killed = interruptMysql(right, statement, when, () => mariadb.restart())
    const ended = await move().then(
      () => 'committed',
      (error) => {
        expect(error).toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
        return 'aborted'
      },
    )
    if (ends !== 'either') expect(ended).toBe(ends)
    expect(killed.hasHappened).toBe(true)
    await vi.waitFor(async () => expect(await prepared()).toBe(0), WAIT)
    expect(await balances()).toEqual(ended === 'committed' ? [90, 110] : [100, 100])
  })
})

describe('a prepared branch of MariaDB that waits for the decision', () => {
  /** With the log in a database of its own. */
  async function openApart() {
    const { left: log, urls } = await server.open()
    return { ...(await openAccounts({ log: urls.left })), log }
  }

  it.each([
    ['MariaDB', 'before', () => mariadb.restart()],
    ['the log', 'sent', () => server.restart()],
  ] as const)('is kept if %s is killed with -9', async (_, when, kill) => {
    const { move, balances, prepared } = await openApart()
    const killed = interrupt(/insert into fenbu_decision/, when, kill)
    await move()
    expect(killed.hasHappened).toBe(true)
    await expect.poll(prepared).toBe(0)
    expect(await balances()).toEqual([90, 110])
  })

  it('is kept until a full log has room again', async () => {
    const { transactions, log, move, balances, prepared } = await openApart()
    await log.query(`create function is_full() returns trigger language plpgsql as
      $$begin raise 'no space left on device' using errcode = 'disk_full'; end$$;
      create trigger is_full before insert on fenbu_decision execute function is_full()`)
    const moving = move()
    await expect.poll(() => transactions.problems).toEqual([expect.stringContaining('no space left')])
    expect([await prepared(), await balances()]).toEqual([2, [100, 100]])
    await log.query('drop trigger is_full on fenbu_decision')
    await moving
    await expect.poll(balances).toEqual([90, 110])
  })
})

it.each(['a log on PostgreSQL', 'a replicated log'])(
  'a key in MariaDB has a nested run, a step and an event done once although its commit is not answered: %s',
  async (decider) => {
    const { urls, left, right, balances } = await openMixedBank(server, mariadb.url)
    const tree =
      decider === 'a replicated log' && (await startServer({ only: ['coordination'], tickMs: 2_000 }))
    if (tree) onTestFinished(() => tree.close())
    const received: string[] = []
    const receive = (what: string) => async () => void received.push(what)
    const topic = { name: 'moved', publish: receive('event') }
    const transactions = await connect({
      log: tree ? tree.url : urls.left,
      databases: { right, left },
      keys: { database: right },
      service: 'shop',
      topics: [topic],
    })
    onTestFinished(() => transactions.close())
    const pay = transactions.step('pay', {
      action: receive('action'),
      confirm: receive('confirm'),
      cancel: receive('cancel'),
    })
    const commit = interruptMysql(right, /^xa commit/, 'lost', async () => {})
    const buy = () =>
      transactions.run({ key: 'a' }, () =>
        transactions.run(async (tx) => {
          await tx.call(pay, {})
          await (await tx.use(left)).query('update account set balance = balance - 10')
          await (await tx.use(right)).query('update account set balance = balance + 10')
          await tx.publish(topic, 10)
          return tx.gid
        }),
      )
    expect(new Set(await Promise.all([buy(), buy(), buy()])).size).toBe(1)
    await expect
      .poll(async () => [commit.hasHappened, received.sort(), await balances(), transactions.problems])
      .toEqual([true, ['action', 'confirm', 'event'], [90, 110], []])
  },
)
