import type { Timer } from '../platform/base/index.ts'
import { nodeUnrefTimers } from '../platform/host/index.ts'
import { warnOfHook } from '../platform/telemetry/index.ts'

/** Time after which a wait is reported, in ms. It is short, because the caller may give up soon. */
const REPORT_MS = 2_000

/** By transaction: the number of its statements that have no answer, and the timer of the first. */
const waits = new WeakMap<object, { pending: number; timer?: Timer }>()

/**
 * Warns if a statement that needs a lock has no answer for a while. `holder` says who may have the lock. The
 * statements of one `transaction` queue behind each other, so each answer restarts their common timer.
 */
export function warningOfWait<Result>(
  statement: Promise<Result>,
  waiter: string,
  holder: string,
  transaction: object = statement,
): Promise<Result> {
  const report = (): void =>
    warnOfHook(waiter, 'FenbuLockWait', () => ({
      problem: `${waiter} has waited ${REPORT_MS} ms for the database, probably for ${holder}. If the process of that transaction is frozen or gone, end its session in the database`,
    }))

  const wait = waits.get(transaction) ?? { pending: 0 }
  waits.set(transaction, wait)
  if (wait.pending++ === 0) wait.timer = nodeUnrefTimers.after(REPORT_MS, report)

  const answered = (): void => {
    wait.timer?.cancel()
    if (--wait.pending > 0) wait.timer = nodeUnrefTimers.after(REPORT_MS, report)
  }
  statement.then(answered, answered)
  return statement
}
