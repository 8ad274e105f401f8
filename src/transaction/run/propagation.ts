// Transaction propagation: a nested `run` joins the enclosing transaction, like `REQUIRED` in JTA (ADR 124).
import { AsyncContext } from '../../platform/async-context/index.ts'
import { txError } from '../../platform/sql/errors.ts'
import { currentContext, inContext } from '../../platform/sql/pool/context.ts'
import type { ResourceManager, TableDatabase } from '../resource/resource-manager.ts'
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
  const { joinable } = currentContext()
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
  const { step, enclosing } = currentContext()
  const working = enclosing.filter(({ isWorking }) => isWorking)
  const joinable = { transaction, owner, caller: AsyncContext.current() }
  return inContext({ step, joinable, enclosing: [...working, transaction], holder: transaction.holder }, work)
}

/**
 * Fails with `TX_NESTED` instead of deadlocking if an enclosing transaction holds the write lock of this SQLite file.
 */
export function checkNotHeld({ name, file }: TableDatabase): void {
  const holder = file && currentContext().enclosing.find((transaction) => transaction.holds(file))
  if (!holder) return
  const text = `${name} is an SQLite file that the enclosing transaction ${holder.gid} holds: do this before that transaction uses the file, use its tx, or use a file that holds neither its changes nor its key`
  throw txError('TX_NESTED', text)
}
