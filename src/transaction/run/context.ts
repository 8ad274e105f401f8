import { AsyncLocalStorage } from 'node:async_hooks'
import type { AsyncContext } from '../../async-context/index.ts'
import { ambientCall } from '../../rpc/internal.ts'
import type { RunningStep } from '../saga/step.ts'
import type { AmbientTransaction } from './transaction.ts'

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
}

export const NO_CONTEXT: Context = { enclosing: [] }

/**
 * One store for steps and transactions, because on Node 20 each slows all promises. `call`: the RPC call being handled.
 */
const storage = new AsyncLocalStorage<{ readonly context: Context; readonly call: unknown }>()

export function currentContext(): Context {
  const here = storage.getStore()
  const call = ambientCall()
  // The handler of an in-process RPC call may inherit the async context of an unrelated call, so a context counts only
  // within the call that set it. This also applies to tasks that the handler leaves running.
  return here && (call === undefined || call === here.call) ? here.context : NO_CONTEXT
}

export function inContext<Result>(context: Context, action: () => Result): Result {
  return storage.run({ context, call: ambientCall() }, action)
}
