import { AsyncLocalStorage } from 'node:async_hooks'
import type { AmbientTransaction } from '../../../transaction/run/transaction.ts'
import type { RunningStep } from '../../../transaction/saga/step.ts'
import type { AsyncContext } from '../../async-context/index.ts'
import type { ConnectionHolder } from '../../base/index.ts'

/** The ambient transaction and saga step of the running code. It is preserved across `await`. */
export interface Context {
  readonly step?: RunningStep | undefined
  /**
   * The transaction that `run` joins, and the `Transactions` that began it. Absent in a step, which commits at once.
   */
  readonly joinable?: {
    readonly transaction: AmbientTransaction
    readonly owner: object
    /** The async context of the caller of `run`. */
    readonly caller: AsyncContext
  }
  /** All transactions whose functions have called this code and may be waiting for it. */
  readonly enclosing: readonly AmbientTransaction[]
  /** The holder of the connections of the innermost transaction or inbox handler that has called this code. */
  readonly holder?: ConnectionHolder | undefined
}

export const NO_CONTEXT: Context = { enclosing: [] }

/** The context in which fenbu takes a connection for itself. It differs from `NO_CONTEXT` only in its identity. */
export const OWN_CHECKOUT: Context = { enclosing: [] }

/** One store for steps and transactions, because on Node 20 each slows all promises. */
const storage = new AsyncLocalStorage<Context>()

export function currentContext(): Context {
  return storage.getStore() ?? NO_CONTEXT
}

export function inContext<Result>(context: Context, action: () => Result): Result {
  return storage.run(context, action)
}
