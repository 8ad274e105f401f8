import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { DDL, indexed } from '../../src/sql/index.ts'
import type { Session } from '../../src/sql/session.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { forgetDatabase, markRepaired } from '../../src/transaction/coordinator/in-doubt.ts'
import {
  connect,
  declarePoolReserve,
  listInDoubt,
  type Transaction,
  type Transactions,
} from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { postgresMarkers } from '../../src/transaction/resource/postgres/commit-markers.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import {
  type Bank,
  type BankServer,
  endBeneath,
  interrupt,
  ONE_PHASE_COMMIT,
  poolOf,
  startBankServer,
} from './bank.ts'
import { itDetectsHeuristicRollbacks } from './heuristic-contract.ts'
import { connectWithManualTimeout, gate } from './manual-timeout.ts'

let server: BankServer
beforeAll(async () => {
  server = await startBankServer()
})
afterAll(() => server.stop())

type Times = Partial<Record<'timeoutMs' | 'lockTimeoutMs' | 'commitTimeoutMs' | 'leaseMs', number>>

async function transactionsOf({ urls, left, right }: Bank, times: Times = {}): Promise<Transactions> {
  const transactions = await connect({ log: urls.left, databases: { left, right }, ...times })
  onTestFinished(() => transactions.close())
  return transactions
}

async function add(tx: Transaction, pool: pg.Pool, amount: number): Promise<void> {
  await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
}

describe('a transaction over two PostgreSQL databases', () => {
  it('commits in both, and both show it afterwards', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const result = await transactions.run(async (tx) => {
      await Promise.all([add(tx, bank.left, -10), add(tx, bank.right, 10)])
      return 'moved'
    })
    expect(result).toBe('moved')
    expect(await bank.balances()).toEqual([90, 110])
    expect(await bank.prepared()).toBe(0)
  })

  it('changes nothing if its function throws, and passes on what that threw', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const soldOut = new Error('sold out')
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      throw soldOut
    })
    await expect(run).rejects.toBe(soldOut)
    expect(await bank.balances()).toEqual([100, 100])
    expect([await bank.isLocked('left'), await bank.isLocked('right')]).toEqual([false, false])
  })

  it('changes nothing if one of them finds at the end that it cannot commit', async () => {
    const bank = await server.open()
    await bank.right.query(`create table note (account int references account deferrable initially deferred)`)
    const transactions = await transactionsOf(bank)
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await (await tx.use(bank.right)).query('insert into note values (2)')
    })
    await expect(run).rejects.toMatchObject({
      code: 'TX_ABORTED',
      outcome: 'not-executed',
      message: expect.stringContaining('note_account_fkey'),
      cause: { code: '23503' },
    })
    expect(await bank.balances()).toEqual([100, 100])
    await vi.waitFor(async () => expect(await bank.prepared()).toBe(0), 30_000)
  })

  it('changes nothing if a statement fails that was not awaited', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank, { leaseMs: 600_000 })
    const lent = new Promise<pg.PoolClient>((resolve) => bank.right.once('acquire', resolve))
    let late: Promise<unknown> | undefined
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      const right = await lent
      interrupt(/prepare transaction.*right/, 'before', async () => {
        late = right.query('update account set balance = -1')
        await expect(late).rejects.toMatchObject({ code: '23514' })
      })
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    expect(late).toBeDefined()
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('is briefly half visible to plain reads, and never to locking reads', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const total = (lock: string): Promise<number> =>
      transactions.run(async (tx) => {
        const pools = [await tx.use(bank.left), await tx.use(bank.right)]
        const answers = await Promise.all(
          pools.map((pool) => pool.query(`select balance from account ${lock}`)),
        )
        return answers.reduce((sum, { rows }) => sum + rows[0].balance, 0)
      })
    let locked: Promise<number> | undefined
    const between = interrupt(/^commit prepared.*right/, 'before', async () => {
      await vi.waitFor(async () => expect(await bank.isLocked('left')).toBe(false), 30_000)
      expect(await total('')).toBe(190)
      locked = total('for share')
      // It waits for the right account, and has the left one.
      await vi.waitFor(async () => expect(await bank.isLocked('left')).toBe(true), 30_000)
    })
    await transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
    })
    expect(between.hasHappened).toBe(true)
    expect(await locked).toBe(200)
  })

  it('needs four round trips for one change: begin, the change, prepare, commit', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank, { leaseMs: 600_000 })
    let answers = 0
    bank.right.once('acquire', (client) => client.connection.on('readyForQuery', () => answers++))
    await transactions.run((tx) => Promise.all([add(tx, bank.left, -10), add(tx, bank.right, 10)]))
    expect(answers).toBe(4)
  })

  it('has begun with its first statement, however that is asked, and shows nothing of its own in the answer', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const text = 'update account set balance = 0 returning id'
    const ways: readonly ((client: Pick<pg.PoolClient, 'query'>) => Promise<unknown>)[] = [
      (client) => client.query(text),
      (client) => client.query({ name: 'named', text }),
      (client) => new Promise((resolve) => client.query(text, (_, result) => resolve(result))),
      (client) => new Promise((resolve) => client.query(new pg.Query(text)).on('end', resolve)),
      (client) => new Promise(setImmediate).then(() => client.query(text)),
    ]
    for (const ask of ways) {
      const run = transactions.run(async (tx) => {
        throw await ask(await tx.use(bank.left))
      })
      await expect(run).rejects.toMatchObject({ command: 'UPDATE', rows: [{ id: 1 }] })
    }
    await transactions.run((tx) => tx.use(bank.left))
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('runs no statement if it could not begin', async () => {
    const bank = await server.open()
    const left = new pg.Pool({ connectionString: bank.urls.left, max: 1 })
    left.on('error', () => {})
    onTestFinished(() => left.end())
    const transactions = await transactionsOf({ ...bank, left }, { leaseMs: 600_000 })
    // Another caller returns a connection that is in a failed transaction.
    const spoiled = await left.connect()
    await expect(spoiled.query('begin; select 1 / 0')).rejects.toMatchObject({ code: '22012' })
    await spoiled.query('')
    spoiled.release()
    const run = transactions.run(async (tx) => {
      const client = await tx.use(left)
      await client.query('select $1', [1]).catch(() => {})
      await client.query('rollback; update account set balance = 0').catch(() => {})
    })
    await expect(run).rejects.toMatchObject({ code: '25P02' })
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('commits what a function has changed, and what was left of a rollback to a savepoint', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    await transactions.run(async (tx) => {
      await (await tx.use(bank.left)).query('do $$begin update account set balance = 90; end$$')
      await add(tx, bank.right, 10)
      await (await tx.use(bank.right)).query('savepoint own; delete from account; rollback to own')
    })
    expect(await bank.balances()).toEqual([90, 110])
  })

  it('limits each statement, unless the connection has a limit of its own', async () => {
    const bank = await server.open()
    const left = new pg.Pool({ connectionString: bank.urls.left, max: 1, idleTimeoutMillis: 0 })
    onTestFinished(() => left.end())
    const transactions = await transactionsOf({ ...bank, left })
    const limit = (): Promise<string> =>
      transactions.run(async (tx) => {
        const { rows } = await (await tx.use(left)).query('show statement_timeout')
        return rows[0].statement_timeout
      })
    expect([await limit(), await limit()]).toEqual(['30s', '30s'])
    await left.query(`set statement_timeout = '50s'`)
    expect([await limit(), await limit()]).toEqual(['50s', '50s'])
  })

  it('refuses a Kysely over SQLite, and says what it takes', async () => {
    const { urls, left } = await server.open()
    const { Kysely, SqliteDialect } = (await thirdPartyPackage('kysely')) as KyselyPackage
    const right = new Kysely({ dialect: new SqliteDialect({}) })
    await expect(connect({ log: urls.left, databases: { left, right } })).rejects.toThrow(
      'pass the result of openSqlite()',
    )
  })

  it('takes Kysely beside a pool', async () => {
    const bank = await server.open()
    const { Kysely, PostgresDialect } = (await thirdPartyPackage('kysely')) as KyselyPackage
    const right = new Kysely({ dialect: new PostgresDialect({ pool: bank.right }) })
    const transactions = await connect({
      log: bank.urls.left,
      databases: { left: bank.left, right },
    })
    onTestFinished(() => transactions.close())
    await transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await (await tx.use(right)).updateTable('account').set({ balance: 110 }).execute()
    })
    expect(await bank.balances()).toEqual([90, 110])
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await (await tx.use(right)).updateTable('account').set({ balance: -1 }).execute()
    })
    await expect(run).rejects.toMatchObject({ code: '23514' })
    const kept = await transactions.run((tx) => tx.use(right))
    const late = kept.withoutPlugins().updateTable('account').set({ balance: 0 })
    await expect(late.execute()).rejects.toMatchObject({ code: 'TX_OVER' })
    await expect(kept.executeQuery(late.compile())).rejects.toMatchObject({ code: 'TX_OVER' })
    expect(await bank.balances()).toEqual([90, 110])
  })

  it('refuses statements from one task of its function after another task has failed', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const text = 'update account set balance = balance + 1'
    let left!: Pick<pg.PoolClient, 'query'>
    let writing: Promise<never> | undefined
    const write = async (): Promise<never> => {
      for (;;) await left.query(text)
    }
    const run = transactions.run(async (tx) => {
      left = await tx.use(bank.left)
      writing = write()
      await Promise.all([writing, add(tx, bank.right, -1_000)])
    })
    await expect(run).rejects.toMatchObject({ code: '23514' })
    await expect(writing).rejects.toMatchObject({ code: 'TX_OVER' })
    expect(await new Promise((resolve) => left.query(text, resolve))).toMatchObject({ code: 'TX_OVER' })
    expect(() => left.query(new pg.Query(text))).toThrow('after the end')
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('frees two pools whose connections wait for each other, once it times out', async () => {
    const { urls, balances } = await server.open()
    const [left, right] = [urls.left, urls.right].map((connectionString) => {
      const pool = new pg.Pool({ connectionString, max: 1 })
      onTestFinished(() => pool.end())
      // The default reserve would admit only one of the two transactions.
      declarePoolReserve(pool, 0)
      return pool
    }) as [pg.Pool, pg.Pool]
    const { transactions, timeOut } = await connectWithManualTimeout({ left, right })
    const met = gate()
    let arrived = 0
    const waits: Promise<unknown>[] = []
    const cross = async (first: pg.Pool, second: pg.Pool): Promise<void> => {
      const run = transactions.run(async (tx) => {
        await add(tx, first, -10)
        if (++arrived === 2) met.open()
        await met.opened
        if (waits.push(tx.use(second).catch(({ code }) => code)) === 2) timeOut()
        await gate().opened
      })
      await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    }
    await Promise.all([cross(left, right), cross(right, left)])
    expect(await Promise.all(waits)).toEqual(['TX_OVER', 'TX_OVER'])
    await transactions.run((tx) => Promise.all([add(tx, left, -1), add(tx, right, 1)]))
    await expect.poll(balances).toEqual([99, 101])
  })

  it('distinguishes two databases of the same server, for every role', async () => {
    const { urls, left, right } = await server.open()
    await left.query('create role clerk login')
    const start = async (stock: pg.Pool): Promise<void> =>
      (await connect({ log: urls.left, databases: { stock } })).close()
    await start(right)
    await left.query(`update fenbu_coordinator set lease_ends = now() - interval '1 s'`)
    const other = poolOf(urls.left.replace('postgres@', 'clerk@'))
    expect((await other.query('select current_user')).rows).toEqual([{ current_user: 'clerk' }])
    await expect(start(other)).rejects.toMatchObject({ code: 'TX_WRONG_DATABASE' })
    await forgetDatabase(urls.left, 'stock')
    await start(other)
  })

  it('refuses a copy of its log, and waits for no lease from before the clock was set back', async () => {
    const { urls, left, right } = await server.open()
    const start = async (log: string): Promise<void> =>
      (await connect({ log, databases: { left, right } })).close()
    await start(urls.left)
    await left.query(`update fenbu_coordinator set lease_ends = now() + interval '1 h'`)
    const { rows } = await left.query('select name, epoch, databases, lease_ends from fenbu_coordinator')
    await start(urls.left)
    const late = await left.query(`select from fenbu_coordinator where lease_ends > now() + interval '10 s'`)
    expect(late.rowCount).toBe(0)

    await start(urls.right)
    await right.query('insert into fenbu_coordinator values ($1, $2, $3, $4)', Object.values(rows[0]))
    await expect(start(urls.right)).rejects.toMatchObject({ code: 'TX_LOG_COPIED' })
  })

  it('ends a deadlock that neither database can see, and one that is run again succeeds', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank, { lockTimeoutMs: 300 })
    let [arrived, both] = [0, () => {}]
    const met = new Promise<void>((resolve) => {
      both = resolve
    })
    const moves = [
      [bank.left, bank.right],
      [bank.right, bank.left],
    ].map(([from, to]) => async (tx: Transaction) => {
      await add(tx, from!, -10)
      if (++arrived === 2) both()
      await met
      await add(tx, to!, 10)
    })
    const ends = await Promise.allSettled(moves.map((move) => transactions.run(move)))
    expect(ends.map(({ status }) => status)).toContain('rejected')
    for (const [index, end] of ends.entries()) {
      if (end.status === 'fulfilled') continue
      expect(end.reason).toMatchObject({
        code: 'TX_CONFLICT',
        outcome: 'not-executed',
        cause: { code: '55P03' },
      })
      // On a slow disk the other one may hold its rows for longer than this one would wait.
      for (const side of ['left', 'right'] as const)
        await vi.waitFor(async () => expect(await bank.isLocked(side)).toBe(false), 30_000)
      await transactions.run(moves[index]!)
    }
    expect(await bank.balances()).toEqual([100, 100])
  })

  it('lets a function that takes too long change nothing, whatever it still does', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank, { timeoutMs: 500 })
    let late: Promise<unknown> = Promise.resolve()
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      const right = await tx.use(bank.right)
      late = vi.waitFor(async () => {
        const changed = await right.query('update account set balance = 0').catch((error) => error.code)
        expect(changed).toBe('TX_OVER')
      }, 30_000)
      await late
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
    await late
    await vi.waitFor(async () => expect(await bank.isLocked('right')).toBe(false), 30_000)
    expect(await bank.balances()).toEqual([100, 100])
  })

  it.each(['returns', 'throws'])('reports a commit past the lent client if the function %s', async (end) => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const run = transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await add(tx, bank.right, 10)
      await endBeneath(await tx.use(bank.right), 'commit')
      if (end === 'throws') throw new Error('sold out')
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN', outcome: 'unknown' })
  })

  it('knows whether a lone database has committed, though its answer was lost', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    const lost = interrupt(ONE_PHASE_COMMIT, 'lost', async () => {})
    await transactions.run((tx) => add(tx, bank.left, -100))
    expect(lost.hasHappened).toBe(true)
    expect(await bank.balances()).toEqual([0, 100])
  })

  itDetectsHeuristicRollbacks(async () => {
    const { urls, left, right } = await server.open()
    return { log: urls.left, databases: { left, right } }
  })

  it.each([
    'update account set balance = 1; set local search_path = elsewhere',
    'do $$begin update account set balance = 1; end$$',
  ])('is a success if an operator commits its prepared branch: %s', async (text) => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank)
    await transactions.run(async (tx) => {
      await add(tx, bank.left, -10)
      await (await tx.use(bank.right)).query(text)
      interrupt(/^commit prepared.*right/, 'before', async () => {
        await bank.right.query(`commit prepared 'fenbu:${tx.gid}:right'`)
      })
    })
    expect(await bank.balances()).toEqual([90, 1])
  })

  it.each([
    ['fenbu_receipt', (session: Session) => postgresMarkers().create(session)],
    [
      'work',
      (session: Session) =>
        DDL.postgres.create(session, indexed('postgres', 'work', 'a text, b text, c text', 'a'), 'work'),
    ],
  ])(
    'does not wait for a prepared branch in the table %s, which another process created a moment earlier',
    async (name, make) => {
      const { right } = await server.open()
      const database = databaseOf('right', right)
      const earlier = interrupt(/pg_advisory_xact_lock/, 'before', async () => {
        await withSession(database, make)
        await right.query(`begin; insert into ${name} values ('a', 'b', 'c'); prepare transaction '${name}'`)
      })
      await withSession(database, async (session) => {
        await session.query('set lock_timeout = 1')
        await make(session)
      })
      expect(earlier.hasHappened).toBe(true)
      await right.query(`commit prepared '${name}'`)
    },
  )

  it('is not reported as lost by a process that sees the commit markers of another schema first', async () => {
    const bank = await server.open()
    await bank.right.query('create schema shop')
    const right = poolOf(`${bank.urls.right}?options=-c%20search_path%3Dshop,public`)
    const transactions = await transactionsOf({ ...bank, right }, { leaseMs: 600_000 })
    await bank.right.query('create table public.fenbu_receipt (like shop.fenbu_receipt)')
    await transactions.run((tx) => Promise.all([add(tx, bank.left, -10), add(tx, right, 10)]))
    await expect.poll(bank.prepared).toBe(0)
    const operator = { log: bank.urls.left, databases: { left: bank.left, right: bank.right } }
    expect(await listInDoubt(operator)).toEqual([])

    const { rows } = await bank.left.query(`insert into fenbu_decision
      select name || '/1/9', name, '{right}' from fenbu_coordinator returning transaction`)
    expect(await markRepaired(operator, rows[0].transaction)).toBe(true)
    expect((await bank.right.query('table shop.fenbu_receipt')).rowCount).toBe(2)
  })

  it('prepares nothing without a commit marker, and names the privileges that it needs', async () => {
    const bank = await server.open()
    await bank.right.query('create role teller login; grant all on account to teller')
    const right = poolOf(bank.urls.right.replace('postgres@', 'teller@'))
    await expect(transactionsOf({ ...bank, right })).rejects.toThrow('right has no table fenbu_receipt')
    await transactionsOf(bank)
    const transactions = await transactionsOf({ ...bank, right })
    const move = () => transactions.run((tx) => Promise.all([add(tx, bank.left, -10), add(tx, right, 10)]))
    await expect(move()).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringContaining('permission denied for table fenbu_receipt'),
    })
    await bank.right.query('grant select, insert, delete on fenbu_receipt to teller')
    await move()
    expect(await bank.balances()).toEqual([90, 110])
  })

  it('gives connections back as they were, also those that have prepared something', async () => {
    const { urls, left } = await server.open()
    const right = new pg.Pool({ connectionString: urls.right, max: 1 })
    onTestFinished(() => right.end())
    const state = async (): Promise<unknown> =>
      (
        await right.query(`select pg_backend_pid() as connection, txid_current_if_assigned() as transaction,
          name, setting from pg_settings where name ~ 'timeout'`)
      ).rows
    const before = await state()
    const transactions = await connect({ log: urls.left, databases: { left, right } })
    onTestFinished(() => transactions.close())
    for (const amount of [1, -1_000]) {
      const run = transactions.run(async (tx) => {
        await add(tx, left, 1)
        await add(tx, right, amount)
      })
      await run.catch((error) => expect(error).toMatchObject({ code: '23514' }))
      expect(await state()).toEqual(before)
    }
  })

  it('leaves open what it was given', async () => {
    const { urls, left, right } = await server.open()
    const log = new pg.Client(urls.left)
    await log.connect()
    onTestFinished(() => log.end())
    const transactions = await connect({ log, databases: { left, right } })
    await transactions.run((tx) => add(tx, left, 1))
    await transactions.close()
    for (const open of [log, left, right])
      expect((await open.query('select 1 as one')).rows).toEqual([{ one: 1 }])
  })

  it('does not begin where a server prepares no transactions, and says how to change that', async () => {
    const { url, stop } = await startRealPostgres()
    onTestFinished(stop)
    const databases = { left: poolOf(url), right: poolOf(url) }
    await expect(connect({ log: url, databases })).rejects.toMatchObject({
      code: 'TX_PREPARE_DISABLED',
      message: expect.stringContaining('alter system set max_prepared_transactions'),
    })
  })
})

/** The members used of Kysely, which only the tests install. */
interface KyselyPackage {
  readonly Kysely: new (options: { readonly dialect: unknown }) => Kysely
  readonly PostgresDialect: new (options: { readonly pool: pg.Pool }) => unknown
  readonly SqliteDialect: new (options: object) => unknown
}

interface Kysely {
  connection(): { execute<Result>(callback: (session: Kysely) => Promise<Result>): Promise<Result> }
  updateTable(table: string): { set(values: object): { execute(): Promise<unknown>; compile(): object } }
  withoutPlugins(): Kysely
  executeQuery(query: object): Promise<unknown>
}
