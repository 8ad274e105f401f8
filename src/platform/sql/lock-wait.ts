import { nodeUnrefTimers } from '../engines/index.ts'
import { warn } from '../telemetry/index.ts'

/** Time after which a wait is reported, in ms. It is short, because the caller may give up soon. */
const REPORT_MS = 2_000

/** Warns once if a statement that needs a lock has no answer for a while. `holder` says who may have it. */
export function warningOfWait<Result>(
  statement: Promise<Result>,
  waiter: string,
  holder: string,
): Promise<Result> {
  const timer = nodeUnrefTimers.after(REPORT_MS, () =>
    warn(
      `${waiter} has waited ${REPORT_MS} ms for the database, probably for ${holder}. If the process of that transaction is frozen or gone, end its session in the database`,
      { type: 'FenbuLockWait' },
    ),
  )
  const cancel = (): void => timer.cancel()
  statement.then(cancel, cancel)
  return statement
}
