import type { AsyncContext } from '../../platform/async-context/index.ts'
import type { RunningStep } from '../../platform/step/index.ts'
import type { Context } from '../../sql/internal.ts'
import type { AmbientTransaction } from './transaction.ts'

/** The ambient transaction and saga step of the running code. */
export interface TransactionContext extends Context {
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
  readonly enclosing?: readonly AmbientTransaction[]
}
