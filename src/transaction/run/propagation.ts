import { txError } from '../errors.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { currentContext, inContext } from './context.ts'
import type { OpenTransaction } from './open-transaction.ts'

/**
 * The transaction that a `run` of `owner` becomes a part of; undefined if it is one of its own. Fails with `TX_NESTED` if
 * it is called within one that it cannot join.
 */
export function transactionToJoin(
  owner: object,
  databases: ReadonlyMap<unknown, ResourceManager>,
  key: string | undefined,
): OpenTransaction | undefined {
  const { joinable } = currentContext()
  // What a function has left running is on its own. Not so if it has failed: that would commit the rest of its work.
  if (joinable === undefined || joinable.transaction.hasSucceeded) return undefined
  const { transaction } = joinable
  if (joinable.owner === owner && key === undefined) return transaction
  const names = [...databases.values()].map(({ name }) => name).join(', ')
  const why =
    joinable.owner === owner
      ? `it has the key ${key}. Give that to the outermost run`
      : 'it belongs to another connect(). Give all databases to one connect(), make it a step (tx.call)'
  const text = `a run over ${names} cannot join ${transaction.gid}: ${why}, or say { independent: true } to let it commit by itself`
  throw txError('TX_NESTED', text)
}

/** Runs the function of a transaction so that those which are begun in it know of it. */
export function enclose<Result>(owner: object, transaction: OpenTransaction, work: () => Result): Result {
  const { step, enclosing } = currentContext()
  const working = enclosing.filter(({ isWorking }) => isWorking)
  return inContext({ step, joinable: { transaction, owner }, enclosing: [...working, transaction] }, work)
}

/** Fails with `TX_NESTED` where waiting would be a deadlock: an SQLite file has one writer, and that waits for this code. */
export function checkNotHeld({ name, file }: ResourceManager): void {
  const holder = file && currentContext().enclosing.find((transaction) => transaction.holds(file))
  if (!holder) return
  const text = `${name} is an SQLite file that the enclosing transaction ${holder.gid} holds: do this before that uses the file, with its tx, or in a file that has neither its work nor its key`
  throw txError('TX_NESTED', text)
}
