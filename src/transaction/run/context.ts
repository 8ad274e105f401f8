import { AsyncLocalStorage } from 'node:async_hooks'
import { ambientCall } from '../../rpc/internal.ts'
import type { RunningStep } from '../saga/running-step.ts'
import type { OpenTransaction } from './open-transaction.ts'

/** What the running code is a part of, also after `await`. */
export interface Context {
  readonly step?: RunningStep | undefined
  /** The one that `run` joins, and the `Transactions` that began it. A step commits at once, and so has none. */
  readonly joinable?: { readonly transaction: OpenTransaction; readonly owner: object }
  /** All transactions whose functions have led here, and may be waiting for it. */
  readonly enclosing: readonly OpenTransaction[]
}

export const NO_CONTEXT: Context = { enclosing: [] }

/** One for steps and transactions: on Node 20 each makes all promises dearer. `call`: the one that was being handled. */
const storage = new AsyncLocalStorage<{ readonly context: Context; readonly call: unknown }>()

export function currentContext(): Context {
  const here = storage.getStore()
  const call = ambientCall()
  // A call from this very process may be handled in the wake of any other: only the call knows what it is for.
  // That holds for what its handler has left running, too.
  return here && (call === undefined || call === here.call) ? here.context : NO_CONTEXT
}

export function inContext<Result>(context: Context, action: () => Result): Result {
  return storage.run({ context, call: ambientCall() }, action)
}
