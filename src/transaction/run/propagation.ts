// Transaction propagation: a nested `run` joins the enclosing transaction, like `REQUIRED` in JTA (ADR 124).

import { AsyncContext } from '../../platform/async-context/index.ts'
import type { HandlerScope } from '../../platform/async-context/internal.ts'
import { assert, checkFunction } from '../../platform/base/index.ts'
import { warnOfUnfinishedWork } from '../../platform/telemetry/index.ts'
import { type ClientObserver, isKysely, kyselyOrm } from '../../sql/clients/internal.ts'
import type { CheckedClient } from '../../sql/internal.ts'
import { BypassCheck, currentContext, holderOf, inContext, txError } from '../../sql/internal.ts'
import type { DatabaseHandle } from '../resource/handle.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { TransactionContext } from './context.ts'
import type { AmbientTransaction } from './transaction.ts'

/** By the `Transactions` whose databases it observes. */
const bypassChecks = new WeakMap<object, BypassCheck>()

/**
 * The transaction that a `run` of `owner` joins, or undefined if it starts a new one. Fails with `TX_NESTED` if it
 * cannot join the enclosing transaction.
 */
export function transactionToJoin(
  owner: object,
  databases: ReadonlyMap<unknown, ResourceManager>,
  key: string | undefined,
): AmbientTransaction | undefined {
  const { joinable }: TransactionContext = currentContext()
  // A task that outlives a successful function starts its own transaction. After a failure that would commit partial
  // work.
  if (joinable === undefined || joinable.transaction.hasSucceeded) return undefined
  const { transaction } = joinable
  if (joinable.owner === owner && key === undefined) return transaction
  const names = [...databases.values()].map(({ name }) => name).join(', ')
  const why =
    joinable.owner === owner
      ? `it has the key ${key}. Pass that to the outermost run`
      : 'it belongs to another connect(). Pass all databases to one connect(), make it a step (tx.call)'
  const text = `a run over ${names} cannot join ${transaction.gid}: ${why}, or pass { independent: true } to commit it separately`
  throw txError('TX_NESTED', text)
}

/** Runs `work` with `transaction` as the ambient transaction. */
export function enclose<Result>(owner: object, transaction: AmbientTransaction, work: () => Result): Result {
  const { step, enclosing = [] }: TransactionContext = currentContext()
  const working = enclosing.filter(({ isWorking }) => isWorking)
  const joinable = { transaction, owner, caller: AsyncContext.current() }
  const context: TransactionContext = {
    step,
    joinable,
    enclosing: [...working, transaction],
    holder: transaction.holder,
    // A function that is still running after its time limit must not write either.
    scopes: bypassChecks.get(owner)?.scopesOf(() => !transaction.hasReturned),
  }
  return inContext(context, work)
}

/** Waits for running transactions, and warns if the one that has called this code is rolled back unfinished meanwhile. */
export async function awaitTransactions(running: Iterable<Promise<unknown>>): Promise<void> {
  const { enclosing }: TransactionContext = currentContext()
  const own = enclosing?.findLast(({ isWorking }) => isWorking)
  await Promise.allSettled(running)

  if (own && !own.isWorking && !own.hasReturned)
    warnOfUnfinishedWork(
      `${own.gid} called close() or flush(), and was rolled back before its function returned`,
    )
}

/** Fails with `TX_NESTED` if one of the handlers that have called `run` holds a transaction of the observer's client. */
export function checkNotBesideHandler(
  callers: readonly HandlerScope[],
  observer: ClientObserver | undefined,
): void {
  const holder = observer && holderOf(callers, observer)
  if (!holder) return
  const text = `${holder.name} called run() for the database of its own transaction, which a run cannot join, so a retry would repeat that run: ${holder.remedy}, or give the run a key. If it must commit by itself, pass { independent: true }`
  throw txError('TX_NESTED', text)
}

/** The Kysely instance that stands for a group of databases. */
export function groupClientOf(handle: DatabaseHandle): CheckedClient {
  assert(isKysely(handle), 'a group of databases is a Kysely instance')
  return kyselyOrm('transaction connect: a database', handle)
}

/**
 * Starts to refuse writes on these handles that bypass a transaction of `owner`. The members of a group are not the
 * application's pools, so the group's own Kysely instance is observed. Returns a function that ends this.
 */
export function refuseBypass(
  owner: object,
  handles: readonly DatabaseHandle[],
  databases: ReadonlyMap<DatabaseHandle, ResourceManager>,
): () => void {
  const clients = handles.map((handle): CheckedClient => {
    const database = databases.get(handle)
    if (database) return { dialect: database.dialect.tables!.dialect, observer: database.observer }
    return groupClientOf(handle)
  })

  const check = new BypassCheck(clients, {
    name: 'the function of run(), or of a guarded, idempotent or participant method,',
    remedy: 'write through the result of tx.use()',
  })
  bypassChecks.set(owner, check)
  return () => check.close()
}

/**
 * Runs `work` outside of the transaction of the calling inbox handler, guarded function, `flow.transaction` or `run`, and
 * resolves with its result. A write through the client or pool then commits by itself instead of failing with `TX_BYPASSED`:
 * it survives a rollback, and a retry repeats it. A `run` in `work` starts a transaction of its own.
 *
 * ```ts
 * await outsideTransaction(() =>
 *   pool.query('insert into attempt (order_id) values ($1)', [orderId]),
 * )
 * ```
 *
 * It does not leave the ambient transaction of another library. The write needs a second connection, and must not wait for a row that the transaction has locked.
 */
export async function outsideTransaction<Result>(work: () => Result): Promise<Awaited<Result>> {
  checkFunction('outsideTransaction', 'work', work)
  const { joinable: _, ...others }: TransactionContext = currentContext()
  // The queries of Prisma, Drizzle and Knex start only when they are awaited.
  return await inContext({ ...others, scopes: [] }, async () => await work())
}
