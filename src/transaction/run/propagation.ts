// Transaction propagation: a nested `run` joins the enclosing transaction, like `REQUIRED` in JTA (ADR 124).

import { AsyncContext } from '../../platform/async-context/index.ts'
import type { Method } from '../../platform/orm/internal.ts'
import type { TableDatabase } from '../../platform/sql/internal.ts'
import { currentContext, inContext, observeCheckouts, txError } from '../../platform/sql/internal.ts'
import { warn, warnOfUnfinishedWork } from '../../platform/telemetry/index.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { TransactionContext } from './context.ts'
import type { AmbientTransaction } from './transaction.ts'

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

/**
 * Fails with `TX_NESTED` instead of deadlocking if an enclosing transaction holds the write lock of this SQLite file.
 */
export function checkNotHeld({ name, file }: TableDatabase): void {
  const { enclosing }: TransactionContext = currentContext()
  const holder = file && enclosing?.find((transaction) => transaction.holds(file))
  if (!holder) return
  const text = `${name} is an SQLite file that the enclosing transaction ${holder.gid} holds: do this before that transaction uses the file, use its tx, or use a file that holds neither its changes nor its key`
  throw txError('TX_NESTED', text)
}

/**
 * Warns once if the function of one of `owner`'s transactions takes a connection from the pool: its statements there
 * commit by themselves. Returns a function that removes the check.
 */
export function warnOfBypass(owner: object, database: string, checkout: Method): () => void {
  let hasWarned = false
  return observeCheckouts(checkout, () => {
    const { joinable }: TransactionContext = currentContext()
    if (hasWarned || joinable?.owner !== owner || !joinable.transaction.isWorking) return
    hasWarned = true
    warn(
      `${database} was queried directly inside the transaction ${joinable.transaction.gid}. That query is not part of the transaction, and is not rolled back with it: use the result of tx.use()`,
      { type: 'FenbuBypassedTransaction' },
    )
  })
}
