// The functions of the application whose writes belong in a transaction, as far as they have called the running code.
// `sql/local/bypass-check.ts` enters the scopes. They are kept here, because engines and adapters must leave them.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { ContextStore } from './context-store.ts'

/** One call of an inbox handler, a guarded function, `flow.transaction` or the function of `run`. */
export interface HandlerScope {
  /** The function, for messages. */
  readonly name: string
  /** The way to write in its transaction, for messages. */
  readonly remedy: string
  /** The identities of the observed clients on which it has that transaction. */
  readonly clients: ReadonlySet<object>
  /** True until the function has ended. The async context outlives it. */
  isRunning(): boolean
}

export interface ScopedContext {
  /** Outermost first. Empty within `outsideTransaction`, and otherwise undefined if there is none. */
  readonly scopes?: readonly HandlerScope[] | undefined
}

/** One store for scopes, steps and transactions, because on Node 20 each slows all promises. */
export const transactionContexts: ContextStore<ScopedContext> = new AsyncLocalStorage<ScopedContext>()

export function currentScopes(): ScopedContext['scopes'] {
  return transactionContexts.getStore()?.scopes
}

export function inScopes<Result>(scopes: ScopedContext['scopes'], action: () => Result): Result {
  const context = transactionContexts.getStore()
  return context?.scopes === scopes ? action() : transactionContexts.run({ ...context, scopes }, action)
}

/** Runs fenbu's own statements on a client of the application. They commit by themselves, even if a handler has caused them. */
export function asOwnWork<Result>(action: () => Result): Result {
  return inScopes(undefined, action)
}
