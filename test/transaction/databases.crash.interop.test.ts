import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type Transaction, type Transactions } from '../../src/transaction/index.ts'
import { type Bank, type BankServer, interrupt, ONE_PHASE_COMMIT, poolOf, startBankServer } from './bank.ts'

/** The right account is on a server of its own. */
let [leftServer, rightServer]: readonly BankServer[] = []
beforeAll(async () => {
  ;[leftServer, rightServer] = await Promise.all([startBankServer(), startBankServer()])
})
afterAll(() => Promise.all([leftServer!.stop(), rightServer!.stop()]))

const WAIT = { timeout: 30_000 }

interface Accounts {
  readonly left: Bank
  readonly right: Bank
  readonly transactions: Transactions
  move(): Promise<void>
  /** What both accounts have, once nothing is in doubt any more. */
  settled(): Promise<readonly number[]>
}

async function openAccounts(log: 'left' | 'right' = 'left', commitTimeoutMs = 30_000): Promise<Accounts> {
  const banks = { left: await leftServer!.open(), right: await rightServer!.open() }
  const databases = { left: banks.left.left, right: banks.right.right }
  const transactions = await connect({
    log: log === 'left' ? banks.left.urls.right : banks.right.urls.left,
    databases,
    commitTimeoutMs,
    leaseMs: 1_000,
  })
  onTestFinished(() => transactions.close())
  const add = async (tx: Transaction, side: 'left' | 'right', amount: number): Promise<void> => {
    await (await tx.use(databases[side])).query('update account set balance = balance + $1', [amount])
  }
  return {
    ...banks,
    transactions,
    move: () =>
      transactions.run(async (tx) => {
        await add(tx, 'left', -10)
        await add(tx, 'right', 10)
      }),
    async settled() {
      await vi.waitFor(async () => {
        expect([await banks.left.prepared(), await banks.right.prepared()]).toEqual([0, 0])
      }, WAIT)
      return [(await banks.left.balances())[0], (await banks.right.balances())[1]]
    },
  }
}

interface Kill {
  readonly title: string
  readonly statement: RegExp
  readonly when: 'before' | 'sent' | 'lost'
  readonly ends: 'aborted' | 'committed' | 'either'
}

const KILLS: readonly Kill[] = [
  {
    title: 'before it is asked to prepare',
    statement: /prepare transaction.*right/,
    when: 'before',
    ends: 'aborted',
  },
  {
    title: 'while it prepares',
    statement: /prepare transaction.*right/,
    when: 'sent',
    ends: 'either',
  },
  {
    title: 'when it has prepared, and its reply is lost',
    statement: /prepare transaction.*right/,
    when: 'lost',
    ends: 'aborted',
  },
  {
    title: 'after its prepare',
    statement: /insert into fenbu_decision/,
    when: 'before',
    ends: 'committed',
  },
  {
    title: 'before it receives the decision',
    statement: /commit prepared.*right/,
    when: 'before',
    ends: 'committed',
  },
  { title: 'while it commits', statement: /commit prepared.*right/, when: 'sent', ends: 'committed' },
  {
    title: 'when it has committed, and its reply is lost',
    statement: /commit prepared.*right/,
    when: 'lost',
    ends: 'committed',
  },
]

describe('a database that is killed with -9', () => {
  it.each(KILLS.map((kill) => [kill.title, kill.ends, kill] as const))(
    '%s: %s',
    async (_, ends, { statement, when }) => {
      const accounts = await openAccounts()
      const killed = interrupt(statement, when, () => rightServer!.restart())
      const ended = await accounts.move().then(
        () => 'committed',
        (error) => {
          expect(error).toMatchObject({ code: 'TX_ABORTED', outcome: 'not-executed' })
          return 'aborted'
        },
      )
      if (ends !== 'either') expect(ended).toBe(ends)
      expect(killed.hasHappened).toBe(true)
      expect(await accounts.settled()).toEqual(ended === 'committed' ? [90, 110] : [100, 100])
    },
  )

  it('during a one-phase commit: the lost transaction is not confused with a later one that has its id', async () => {
    const accounts = await openAccounts('left', 5_000)
    const killed = interrupt(ONE_PHASE_COMMIT, 'before', async () => {
      await rightServer!.restart()
      // They get the numbers of those that were lost.
      const other = poolOf(accounts.right.urls.right)
      for (let i = 0; i < 20; i++) await other.query('update account set balance = balance + 1')
    })
    const run = accounts.transactions.run(async (tx) => {
      await (await tx.use(accounts.right.right)).query('update account set balance = 0')
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_OUTCOME_UNKNOWN' })
    expect(killed.hasHappened).toBe(true)
    await vi.waitFor(async () => expect((await accounts.right.balances())[1]).toBe(120), WAIT)
  })
})

it('a prepared branch that an operator has rolled back is not reported as a success', async () => {
  const { right, move } = await openAccounts()
  interrupt(/commit prepared.*right/, 'before', async () => {
    const { rows } = await right.right.query(
      'select gid from pg_prepared_xacts where database = current_database()',
    )
    await right.right.query(`rollback prepared '${rows[0].gid}'`)
  })
  await expect(move()).rejects.toMatchObject({ code: 'TX_PART_FORGOTTEN' })
})

describe('a decision log that is killed with -9', () => {
  it.each(['before', 'sent', 'lost'] as const)(
    '%s a decision: the transaction ends everywhere as it says',
    async (when) => {
      const accounts = await openAccounts('right')
      const killed = interrupt(/insert into fenbu_decision/, when, () => rightServer!.restart())
      await accounts.move()
      expect(killed.hasHappened).toBe(true)
      expect(await accounts.settled()).toEqual([90, 110])
    },
  )
})

describe('a decision log that accepts no writes', () => {
  it('blocks no caller: the outcome is unknown, others do not begin to commit, and it ends in time', async () => {
    const accounts = await openAccounts('left', 300)
    const log = accounts.left.right
    await log.query(`create function is_full() returns trigger language plpgsql as
      $$begin raise 'no space left on device' using errcode = 'disk_full'; end$$;
      create trigger is_full before insert on fenbu_decision execute function is_full()`)
    await expect(accounts.move()).rejects.toMatchObject({
      code: 'TX_OUTCOME_UNKNOWN',
      message: expect.stringContaining('no space left'),
    })
    expect(accounts.transactions.problems).toEqual([expect.stringContaining('no space left')])
    // No other transaction prepares for a decision that could not be written.
    const other = accounts.transactions.run(async (tx) => {
      for (const pool of [accounts.left.left, accounts.right.right])
        await (await tx.use(pool)).query('create table other ()')
    })
    await expect(other).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringContaining('no space left'),
    })
    await log.query('drop trigger is_full on fenbu_decision')
    expect(await accounts.settled()).toEqual([90, 110])
    await vi.waitFor(() => expect(accounts.transactions.problems).toEqual([]), WAIT)
  })
})
