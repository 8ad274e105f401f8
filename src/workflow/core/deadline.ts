import type { Procedure, Settlement } from './commands.ts'
import { newEntry } from './entries.ts'
import type { OwnedRun } from './owned-run.ts'
import { withEntry } from './run.ts'

/**
 * Removes the run's deadline. Another process cancels the run through the same row, so the function continues only when the
 * removal is stored, and so has won. Undefined if the run is cancelled first.
 */
export function* clearDeadline(
  run: OwnedRun,
  index: number,
  name: string,
): Procedure<Settlement | undefined> {
  while (index === run.record.journal.length) {
    yield* run.storeDueOutcome()
    if (run.record.outcome) return undefined

    const begun = yield* newEntry(run, index, { kind: 'clearDeadline', name }, 'completed')
    const entry = { ...begun, endedMs: begun.startedMs }
    if (yield* run.tryStore({ ...withEntry(run.record, index, entry), deadlineMs: undefined }))
      run.progress(index, entry)
  }
  return { value: undefined }
}
