import { expect, it, onTestFinished } from 'vitest'
import type { Session } from '../../src/sql/session.ts'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { markRepaired } from '../../src/transaction/coordinator/in-doubt.ts'
import { listInDoubt, type Transaction, type TransactionsOptions } from '../../src/transaction/index.ts'
import { openDecisionLog } from '../../src/transaction/log/open.ts'
import { resolveTransactionsOptions } from '../../src/transaction/options.ts'
import { databasesOf } from '../../src/transaction/resource/databases.ts'
import type { Dialect, ResourceManager } from '../../src/transaction/resource/resource-manager.ts'
import { SETTLE_MS } from '../../src/transaction/run/runner.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { read } from './services-contract.ts'

type Targets = Pick<TransactionsOptions, 'log' | 'databases'>

const WAIT = { timeout: 30_000 }
const LONG_MS = 600_000

/** A process that changes the accounts in `left` and `right`. The test controls when it retries. */
class Teller {
  transactions!: Transactions
  /** The end of the next branch in `right`, regardless of the decision. The reply is lost. */
  next: 'commit' | 'rollback' | undefined
  /** Whether `right` is unreachable for that branch afterwards. */
  isCutOff = false
  gid = ''
  #cutOffFrom = ''
  #nowMs = 0
  #targets!: Targets
  #right!: ResourceManager

  static async start(targets: Targets): Promise<Teller> {
    const teller = new Teller()
    const databases = new Map(databasesOf(targets.databases))
    const handle = targets.databases['right']!
    teller.#targets = targets
    teller.#right = databases.get(handle)!
    databases.set(handle, { ...teller.#right, dialect: teller.#faulty(teller.#right.dialect) })
    // The log's lease is long. This one only sets the interval of the renewals, scans and compactions.
    const options = resolveTransactionsOptions({
      ...targets,
      timeoutMs: LONG_MS,
      commitTimeoutMs: LONG_MS,
      leaseMs: 400,
    })
    const decisions = await openDecisionLog(targets.log, ['left', 'right'], LONG_MS)
    const clock = { ...NODE_WORLD.clock, monotonicMs: () => teller.#nowMs }
    // `run` waits for phase two as long as the database is reachable.
    const after = (ms: number, action: () => void) =>
      NODE_WORLD.timers.after(ms === SETTLE_MS ? (teller.isCutOff ? 0 : LONG_MS) : ms, action)
    teller.transactions = new Transactions(decisions, databases, options, {
      ...NODE_WORLD,
      clock,
      timers: { after },
    })
    onTestFinished(() => teller.transactions.close())
    await teller.transactions.open()
    return teller
  }

  move(): Promise<void> {
    return this.transactions.run(async (tx: Transaction) => {
      this.gid = tx.gid
      for (const handle of Object.values(this.#targets.databases))
        await ((await tx.use(handle)) as unknown as Session).query('update account set balance = balance + 1')
    })
  }

  /** Advances the clock so that all retries are due. */
  later(): this {
    this.#nowMs += 30_000
    return this
  }

  async markers(): Promise<number> {
    return (await read(this.#targets.databases['right']!, 'select * from fenbu_receipt')).length
  }

  #faulty(dialect: Dialect): Dialect {
    const end: Dialect['complete'] = async (session, part, decision) => {
      // A recovery scan may send a rollback for a branch that it listed before its commit.
      const next = decision === 'commit' && part.transaction === this.gid ? this.next : undefined
      if (next) this.next = undefined
      if (next === undefined && part.transaction !== this.#cutOffFrom)
        return dialect.complete(session, part, decision)
      if (next) await dialect.complete(session, part, next)
      if (this.isCutOff) this.#cutOffFrom = part.transaction
      this.later()
      throw new Error('the connection was reset')
    }
    return new Proxy(dialect, {
      get(_, name: keyof Dialect) {
        const member = name === 'complete' ? end : dialect[name]
        return typeof member === 'function' ? member.bind(dialect) : member
      },
    })
  }
}

/** The contract of every dialect, as `right`, for prepared branches that have disappeared. */
export function itDetectsHeuristicRollbacks(open: () => Promise<Targets>): void {
  const errorFor = (gid: string): unknown =>
    expect.stringMatching(`${gid} is committed, but its branch in right .*fenbu tx resolve --repaired ${gid}`)

  it('distinguishes a committed branch from a lost one when the reply to the commit is lost', async () => {
    const targets = await open()
    const teller = await Teller.start(targets)
    teller.next = 'commit'
    await teller.move()
    teller.next = 'rollback'
    const error = await teller.move().catch((thrown) => thrown)
    const { gid } = teller
    expect(error).toMatchObject({ code: 'TX_PART_FORGOTTEN', message: errorFor(gid) })

    // One marker remains for all transactions before it, and one for all after it.
    for (let moves = 0; moves < 10; moves++) await teller.move()
    await expect.poll(() => teller.later().markers(), WAIT).toBeLessThan(3)
    expect(teller.transactions.problems).toEqual([errorFor(gid)])
    expect(await listInDoubt(targets)).toMatchObject([{ gid, state: 'committed', forgotten: ['right'] }])

    expect([await markRepaired(targets, teller.gid), await markRepaired(targets, gid)]).toEqual([false, true])
    expect(await listInDoubt(targets)).toEqual([])
    await expect.poll(() => teller.later().transactions.problems, WAIT).toEqual([])
    await expect.poll(() => teller.later().markers(), WAIT).toBe(1)
  })

  it('distinguishes them in each recovering process, and without any', async () => {
    const targets = await open()
    const gids: string[] = []
    for (const end of ['commit', 'rollback'] as const) {
      const teller = await Teller.start(targets)
      Object.assign(teller, { next: end, isCutOff: true })
      await teller.move()
      gids.push(teller.gid)
      await expect.poll(() => teller.transactions.problems.join(), WAIT).toContain('was reset')
      teller.isCutOff = false
      await teller.move()
      await teller.transactions.close()
    }
    const gid = gids[1]!
    for (let starts = 0; starts < 2; starts++) {
      expect(await listInDoubt(targets)).toMatchObject([{ gid, forgotten: ['right'] }])
      const next = await Teller.start(targets)
      await expect.poll(() => next.later().transactions.problems, WAIT).toEqual([errorFor(gid)])
      await next.transactions.close()
    }
  })
}
