// The transaction `onAbort` of a definition, which follows the compensations of a failed or cancelled run.
import { type Attempt, ON_ABORT_INDEX, type Procedure, type Write } from './commands.ts'
import { CONFLICT_BACKOFF_MS, CONFLICT_BACKOFF_MS_MAX, CONFLICTS_MAX } from './effects.ts'
import { reasonOf } from './entries.ts'
import type { OwnedRun } from './owned-run.ts'
import { type Encoded, owesOnAbort, type Run } from './run.ts'

/** The run as a worker executes it. Like a compensation, an `onAbort` stays owed if a deploy removes it. */
export function withOnAbort(run: Run, isDeclared: boolean): Run {
  const { onAbort } = run.record
  const isOpen = onAbort === 'unknown' || (onAbort === undefined && isDeclared)
  return isOpen ? { ...run, record: { ...run.record, onAbort: isDeclared ? 'declared' : undefined } } : run
}

/** Returns once the transaction has committed together with the record that says so. If it fails, the run becomes stuck. */
export function* performOnAbort(run: OwnedRun): Procedure<void> {
  const step = { gid: `${run.record.uid}/onAbort`, number: 0, operation: 'cancel' } as const

  for (let conflicts = 0; owesOnAbort(run.record); ) {
    if (!(yield* run.tryAnnounce(run.record, run.world.onAbortMs))) continue

    let write: Write | undefined
    const commitOf = (_: Encoded, found?: Run): Write | undefined => {
      if (found && !run.tryMerge(found)) return undefined
      write = run.writeOf({ ...run.record, onAbort: 'done' })
      return write
    }
    const attempt = (yield {
      type: 'transact',
      index: ON_ABORT_INDEX,
      step,
      value: undefined,
      commitOf,
    }) as Attempt
    if (attempt.type === 'succeeded' && write) return run.committed(write)

    // The failure may be the lost reply to a commit. The renewal either finds that commit, or makes it impossible.
    if (write) yield* run.renew()
    if (!owesOnAbort(run.record)) return

    if (attempt.type === 'defect') return yield* run.markStuck(attempt.defect)
    if (attempt.type !== 'failed') return yield* run.release()
    if (attempt.reason !== 'conflict' || conflicts === CONFLICTS_MAX) {
      const message = `onAbort has failed, and is retried (${reasonOf(attempt.error)})`
      return yield* run.markStuck({ code: 'WORKFLOW_COMPENSATION_FAILED', message })
    }
    yield { type: 'sleep', delayMs: run.backoffMs(CONFLICT_BACKOFF_MS, CONFLICT_BACKOFF_MS_MAX, conflicts++) }
  }
}
