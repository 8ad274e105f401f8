import { expect, it, onTestFinished } from 'vitest'
import { currentCall, type ServiceOptions } from '../../src/rpc/index.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { NODE_WORLD } from '../../src/sql/world.ts'
import { endRemoteBranch } from '../../src/transaction/coordinator/in-doubt.ts'
import {
  connect,
  type DatabaseHandle,
  listInDoubt,
  type Transaction,
  type TransactionsOptions,
} from '../../src/transaction/index.ts'
import { openDecisionLog } from '../../src/transaction/log/open.ts'
import { resolveTransactionsOptions } from '../../src/transaction/options.ts'
import { remoteBranchName } from '../../src/transaction/remote/protocol.ts'
import { databaseOf, databasesOf } from '../../src/transaction/resource/databases.ts'
import { SETTLE_MS } from '../../src/transaction/run/runner.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { callFrom, MemoryRegistry, serve } from '../rpc/fixture.ts'
import { add, type FileBank, openFileBank } from './file-bank.ts'

export const GID = 'caller/1/1'
export const REGRET = new Error('changed my mind')

const LONG_MS = 600_000
const LONG_TIMEOUTS = {
  timeoutMs: LONG_MS,
  lockTimeoutMs: LONG_MS,
  commitTimeoutMs: LONG_MS,
  leaseMs: LONG_MS,
}

export async function execute(tx: Transaction, database: DatabaseHandle, text: string): Promise<void> {
  await ((await tx.use(database)) as { query(text: string): Promise<unknown> }).query(text)
}

export function read<Row>(database: DatabaseHandle, text: string): Promise<readonly Row[]> {
  const opened = databaseOf('database', database)
  return withSession(opened, async (session) => {
    const rows = await session.query<Row>(text)
    // Without autocommit the read would keep its snapshot and its locks.
    if (opened.dialect.rollbackSql) await session.query(opened.dialect.rollbackSql)
    return rows
  })
}

/** However slow the machine is, its `run` ends only when the services have answered to the decision. */
async function startBuyer({ log, left }: FileBank): Promise<Transactions> {
  const options = resolveTransactionsOptions({ log, databases: { left }, ...LONG_TIMEOUTS })
  const after = (ms: number, action: () => void) =>
    NODE_WORLD.timers.after(ms === SETTLE_MS ? LONG_MS : ms, action)
  const decisions = await openDecisionLog(log, ['left'], LONG_MS)
  const buyer = new Transactions(decisions, databasesOf({ left }), options, {
    ...NODE_WORLD,
    timers: { after },
  })
  onTestFinished(() => buyer.close())
  return buyer.open()
}

/** A buyer and a seller with an account of 100 each, who share neither database nor log. */
export async function openTrade(stock: DatabaseHandle, options: Partial<TransactionsOptions> = {}) {
  const bank = await openFileBank()
  const registry = new MemoryRegistry()
  const targets = { log: `sqlite:${bank.folder}/seller.db`, databases: { stock } }
  const hooks = {
    within: async (_: Transaction): Promise<unknown> => undefined,
    beforeAnswer: async () => {},
  }
  const startSeller = async (service = 'stock') => {
    const seller = await connect({ ...targets, ...LONG_TIMEOUTS, ...options })
    onTestFinished(() => seller.close())
    const methods = seller.participant(stock, {
      async take(tx, amount: number) {
        await execute(tx, stock, `update account set balance = balance - ${amount} where id = 1`)
        await hooks.within(tx)
        return tx.gid
      },
      open: (tx, id: number) => execute(tx, stock, `insert into account values (${id}, 5)`),
    })
    const provided = {
      ...methods,
      take: (amount: number) => methods.take(amount).finally(hooks.beforeAnswer),
      plain: async () => currentCall().method,
    }
    const failures: unknown[] = []
    const onHandlerFailure = ({ error }) => failures.push(error)
    await (await serve(registry, { onHandlerFailure })).provide(service, provided)
    const clientWith = (more: Pick<ServiceOptions, 'mode'>) =>
      callFrom(registry).service<typeof provided>(service, more)
    const client = clientWith({})
    /** The calls of one remote branch, without a transaction that keeps them in order. */
    const part = client.with({ metadata: { 'fenbu-part': remoteBranchName(GID, 'secret') } })
    return { seller, provided, client, clientWith, part, failures }
  }
  const [buyer, first] = await Promise.all([startBuyer(bank), startSeller()])
  const service = buyer.service('stock', first.client)
  return {
    ...first,
    buyer,
    service,
    hooks,
    targets,
    registry,
    startSeller,
    buy: (then: (tx: Transaction) => Promise<unknown> = async () => {}) =>
      buyer.run(async (tx) => {
        expect(await service.in(tx).take(10)).toBe(tx.gid)
        await add(tx, bank.left, 10)
        await then(tx)
      }),
    /** The balances that plain reads see, and the number of branches that the seller has prepared. */
    books: async () => [
      (await bank.balances())[0],
      Number((await read<{ n: unknown }>(stock, 'select sum(balance) as n from account'))[0]!.n),
      (await listInDoubt(targets)).length,
    ],
  }
}

/** The contract of remote branches, for every dialect. */
export function itTakesPartForCallers(open: () => Promise<DatabaseHandle>): void {
  it('is prepared and invisible when the call returns, and commits or rolls back with the caller', async () => {
    const { buy, books } = await openTrade(await open())
    await buy(async () => expect(await books()).toEqual([100, 100, 1]))
    await expect.poll(books).toEqual([110, 90, 0])
    await expect(buy(() => Promise.reject(REGRET))).rejects.toBe(REGRET)
    await expect.poll(books).toEqual([110, 90, 0])
  })

  it('receives the decision on its own connection, while all others of two instances wait for its row', async () => {
    const { buy, books, startSeller, buyer, service } = await openTrade(await open())
    await startSeller()
    await buy()
    await Promise.all(Array.from({ length: 24 }, () => buyer.run((tx) => service.in(tx).take(1))))
    await expect.poll(books).toEqual([110, 66, 0])
  })

  it('is done once however often its call comes, and ended by any instance', async () => {
    const { part, books, startSeller } = await openTrade(await open(), { lockTimeoutMs: 200 })
    const other = (await startSeller('other')).part
    await part.take(10)
    const refused = { code: expect.stringMatching(/TX_STEP_OVER|TX_CONFLICT/) }
    for (const each of [part, other]) await expect(each.take(10)).rejects.toMatchObject(refused)
    expect(await other.fenbuPart('prepared', GID, 'secret')).toBe('prepared')
    for (const each of [other, part])
      await expect.poll(() => each.fenbuPart('committed', GID, 'secret')).toBe('committed')
    await expect(part.take(10)).rejects.toMatchObject({ code: 'TX_STEP_OVER' })
    expect(await books()).toEqual([100, 90, 0])
  })

  it.each(['first', 'second'])('refuses a %s call that comes after the rollback', async (which) => {
    const { part, books } = await openTrade(await open())
    if (which === 'second') await part.take(10)
    expect(await part.fenbuPart('rolled back', GID, 'secret')).toBe('rolled back')
    await expect(part.take(10)).rejects.toMatchObject({ code: 'TX_STEP_OVER' })
    expect(await books()).toEqual([100, 100, 0])
  })

  it('reports a heuristic rollback to the caller', async () => {
    const { buy, seller, targets, startSeller, registry } = await openTrade(await open())
    const run = buy(async () => {
      await seller.close()
      registry.remove('instance-1')
      await endRemoteBranch(targets, (await listInDoubt(targets))[0]!.gid, 'abort')
      await startSeller()
    })
    await expect(run).rejects.toMatchObject({ code: 'TX_PART_FORGOTTEN' })
  })
}

/** For databases that lock rows rather than a whole file. */
export function itTakesSeveralCalls(open: () => Promise<DatabaseHandle>): void {
  it('commits two calls for different rows together, and neither of two for the same row', async () => {
    const { buy, service, books } = await openTrade(await open(), { lockTimeoutMs: 200 })
    await expect(buy((tx) => service.in(tx).take(1))).rejects.toMatchObject({ code: 'TX_CONFLICT' })
    await expect.poll(books).toEqual([100, 100, 0])
    await buy((tx) => service.in(tx).open(2))
    await expect.poll(books).toEqual([110, 95, 0])
  })
}
