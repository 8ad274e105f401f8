import { AsyncLocalStorage } from 'node:async_hooks'
import type { ConnectionHolder } from '../../base/internal.ts'

/** The context of the running code, which is preserved across `await`. Modules extend it with optional members. */
export interface Context {
  /** The holder of the connections of the innermost transaction or inbox handler that has called this code. */
  readonly holder?: ConnectionHolder | undefined
}

export const NO_CONTEXT: Context = {}

/** The context in which fenbu takes a connection for itself. It differs from `NO_CONTEXT` only in its identity. */
export const OWN_CHECKOUT: Context = {}

/** One store for steps and transactions, because on Node 20 each slows all promises. */
const storage = new AsyncLocalStorage<Context>()

export function currentContext(): Context {
  return storage.getStore() ?? NO_CONTEXT
}

export function inContext<Result>(context: Context, action: () => Result): Result {
  return storage.run(context, action)
}
