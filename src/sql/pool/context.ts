import { type ScopedContext, transactionContexts } from '../../platform/async-context/internal.ts'
import type { ConnectionHolder } from './core/index.ts'

/** The context of the running code, which is preserved across `await`. Modules extend it with optional members. */
export interface Context extends ScopedContext {
  /** The holder of the connections of the innermost transaction or inbox handler that has called this code. */
  readonly holder?: ConnectionHolder | undefined
}

export const NO_CONTEXT: Context = {}

export function currentContext(): Context {
  return transactionContexts.getStore() ?? NO_CONTEXT
}

export function inContext<Result>(context: Context, action: () => Result): Result {
  return transactionContexts.run(context, action)
}
