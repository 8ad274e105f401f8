import pg from 'pg'
import { onTestFinished, vi } from 'vitest'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'

/** The initial balance of each account. */
export const START = 100

/** A server whose databases each hold one account, of which `id` is 1. */
export interface BankServer {
  /** Two new databases; their accounts have 100 each. The tables of decisions are in the first. */
  open(): Promise<Bank>
  /** Kills it with -9 and starts it again. */
  restart(): Promise<void>
  stop(): Promise<void>
}

export interface Bank<Right = pg.Pool> {
  readonly urls: { readonly left: string; readonly right: string }
  readonly left: pg.Pool
  readonly right: Right
  /** The balances that plain reads see now. */
  balances(): Promise<readonly [left: number, right: number]>
  /** Whether an orphaned transaction locks the account. */
  isLocked(side: 'left' | 'right'): Promise<boolean>
  /** Prepared transactions of both. */
  prepared(): Promise<number>
}

export async function startBankServer(): Promise<BankServer> {
  // Unforced writes stay in memory, so a server that is killed loses them.
  const settings = ['max_prepared_transactions=3000', 'fsync=off', 'wal_writer_delay=10s']
  const { url, restart, stop } = await startRealPostgres(settings)
  let databases = 0
  const create = async (side: string): Promise<string> => {
    const name = `${side}_${databases++}`
    const admin = new pg.Client(url)
    await admin.connect()
    await admin.query(`create database ${name}`)
    await admin.end()
    return url.replace(/postgres$/, name)
  }
  return bankServer(create, restart, stop)
}

/** Banks on the run's shared PostgreSQL, which cannot be restarted. */
export async function sharedBankServer(): Promise<BankServer> {
  const { stop } = await sharedPostgres()
  const restart = () => Promise.reject(new Error('a test that restarts its server needs startBankServer'))
  return bankServer(async () => (await sharedPostgres()).url, restart, stop)
}

function bankServer(
  create: (side: string) => Promise<string>,
  restart: () => Promise<void>,
  stop: () => Promise<void>,
): BankServer {
  return {
    async open() {
      const urls = { left: await create('left'), right: await create('right') }
      const [left, right] = [poolOf(urls.left), poolOf(urls.right)]
      for (const pool of [left, right])
        await pool.query(`create table account (id int primary key, balance int not null check (balance >= 0));
          insert into account values (1, ${START})`)
      const of = (pool: pg.Pool, text: string): Promise<number> =>
        pool.query(text).then(({ rows }) => Number(rows[0]?.n))
      return {
        urls,
        left,
        right,
        balances: async () => {
          const text = 'select balance as n from account'
          return [await of(left, text), await of(right, text)]
        },
        isLocked: async (side) => {
          const text = 'select count(*) as n from (select from account for update skip locked) as free'
          return (await of(side === 'left' ? left : right, text)) === 0
        },
        prepared: () => {
          const names = [urls.left, urls.right].map((each) => `'${each.split('/').at(-1)}'`)
          return of(left, `select count(*) as n from pg_prepared_xacts where database in (${names})`)
        },
      }
    },
    restart,
    stop,
  }
}

/** The message that commits a lone branch. The background tasks end their statements with `; commit` on the same line. */
export const ONE_PHASE_COMMIT = /;\ncommit$/

/**
 * Runs the action once: before this process sends a matching statement, right after that, or when the reply has arrived,
 * which may then be lost. The statement and its reply wait for the action.
 */
export function interrupt(
  statement: RegExp,
  when: 'before' | 'sent' | 'after' | 'lost',
  action: () => Promise<void>,
): { readonly hasHappened: boolean } {
  const interruption = { hasHappened: false }
  const send = pg.Client.prototype.query as (this: pg.Client, ...args: unknown[]) => Promise<unknown>
  async function interrupted(ask: () => Promise<unknown>): Promise<unknown> {
    if (when === 'before') await action()
    const answer = ask()
    // Its reply arrives after the interruption.
    const received = answer.then(
      (result) => () => result,
      (error) => () => {
        throw error
      },
    )
    if (when === 'after' || when === 'lost') await received
    if (when !== 'before') await action()
    if (when === 'lost') throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
    return (await received)()
  }
  const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (
    this: pg.Client,
    ...args: unknown[]
  ) {
    const { text = String(args[0]) } = args[0] as { readonly text?: string }
    if (interruption.hasHappened || !statement.test(text)) return send.apply(this, args)
    interruption.hasHappened = true
    return interrupted(() => send.apply(this, args))
  } as never)
  onTestFinished(() => spy.mockRestore())
  return interruption
}

/** Sends the statement that ends a transaction past the lent client, on the driver's client beneath it. */
export function endBeneath(lent: object, statement: 'commit' | 'rollback'): Promise<unknown> {
  return pg.Client.prototype.query.call(lent, statement) as Promise<unknown>
}

export function poolOf(url: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, max: 10 })
  pool.on('error', () => {})
  onTestFinished(() => pool.end())
  return pool
}
