// Warnings about single runs. An outage affects thousands at once, so each has a rate limit for each workflow.
import { describeError, propertyOf, shown, withoutQuotedValues } from '../platform/base/index.ts'
import { warn, warnOfHook } from '../platform/telemetry/index.ts'
import { labelOf, type Run, type RunKey, runLabel, type StoredError } from './core/index.ts'
import { loggedErrorOf } from './values.ts'

/** Takes only the stack of `thrown`, because drivers and HTTP clients keep parameters in its other properties. */
export function warnOfFailedRun(run: RunKey, stored: StoredError, thrown: unknown): void {
  const error = loggedErrorOf({ ...stored, data: undefined })
  const stack = propertyOf(thrown, 'stack')
  if (typeof stack === 'string') error.stack = withoutQuotedValues(stack, thrown)
  warnOfRun(run, 'failure', 'has failed', error)
}

export function warnOfUnusedRetry(run: RunKey): void {
  const text =
    'has thrown without having run a step, and the option retry applies only to its steps and transactions: put the work into flow.step'
  warnOfRun(run, 'retry', text)
}

export function warnOfUnconfirmedLease(run: RunKey): void {
  const text =
    'was told to stop, because its worker could not renew the lease in time, and is continued when the database answers: check that the database is up, and that it accepts one connection for each worker beside the pools'
  warnOfRun(run, 'renewal', text)
}

export function warnOfSkippedTicks(run: RunKey, count: number): void {
  const text = `is still unfinished, and the last ${count} ticks of its schedule were skipped for it: see what it waits for with fenbu workflow show, and cancel it if it hangs; the options timeoutMs and overlap can prevent this`
  warnOfRun(run, 'skipped', text)
}

/** Does nothing unless the journal of the restarted run has a failed outcome of `flow.all`. */
export function warnOfReplayedFailures(run: Run): void {
  for (const entry of run.record.journal) {
    const failed = entry.outcomes?.filter((outcome) => typeof outcome === 'object').length
    if (!failed) continue

    const text = `was restarted, but the failed children of ${labelOf(entry)} (${failed} of ${shown(entry.children?.name)}) do not run again, and flow.all returns the same outcomes: to repeat their work, start a run with another id`
    warnOfRun(run, 'restart', text)
  }
}

function warnOfRun(run: RunKey, topic: string, predicate: string, error?: unknown): void {
  warnOfHook(`${topic} ${run.name}`, 'FenbuWorkflow', () => ({
    problem: `${runLabel(run)} ${predicate}`,
    error,
  }))
}

/** One damaged row must not affect other runs. It is claimed and reported again whenever its lease expires. */
export function warnOfFailure(key: RunKey, error: unknown): undefined {
  warn(`${runLabel(key)} cannot be executed: ${describeError(error)}`, { type: 'FenbuWorkflow' })
  return undefined
}
