import type { Clock, Timers } from '../base/index.ts'
import { nodeClock, nodeUpkeep } from '../engines/index.ts'

/** The clock and timers of the transaction manager. Tests pass virtual ones. */
export interface TransactionWorld {
  readonly clock: Clock
  /** These timers do not keep the process alive. */
  readonly timers: Timers
}

export const NODE_WORLD: TransactionWorld = { clock: nodeClock, timers: nodeUpkeep }

export function pause({ timers }: TransactionWorld, ms: number): Promise<void> {
  return new Promise((resolve) => timers.after(ms, resolve))
}

/** What the promise gives, or what `late` does if that takes longer. */
export function within<Result>(
  { timers }: TransactionWorld,
  ms: number,
  promise: Promise<Result>,
  late: () => Result,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(Promise.resolve().then(late)))
    promise.then(
      (result) => {
        timer.cancel()
        resolve(result)
      },
      (error) => {
        timer.cancel()
        reject(error)
      },
    )
  })
}
