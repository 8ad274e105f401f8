import { shown } from '../../platform/base/index.ts'
import type { Procedure, Settlement, WaitOperation } from './commands.ts'
import { newEntry } from './entries.ts'
import type { OwnedRun } from './owned-run.ts'
import { type Entry, isSignalClosed, isWaitFor, NEVER_MS, wasRead, withEntry } from './run.ts'

/** Performs a sleep or a wait for a signal, or releases the run until that can end. Undefined if the run is cancelled first. */
export function* performWait(
  run: OwnedRun,
  index: number,
  operation: WaitOperation,
): Procedure<Settlement | undefined> {
  for (;;) {
    const { journal, signals, outcome } = run.record
    const stored = journal[index]
    const signalOf = (entry: Entry) => signals.find(({ name }) => isWaitFor(entry, name))
    if (stored?.state === 'completed') return { value: signalOf(stored)?.value }
    if (stored?.state === 'timed-out') return { value: undefined }
    if (outcome) return undefined

    const entry = stored ?? (yield* begin(run, index, operation))
    const nowMs = run.world.nowMs()
    const dueMs = entry.dueMs ?? NEVER_MS
    const isComplete = entry.kind === 'sleep' ? dueMs <= nowMs : signalOf(entry) !== undefined

    if (isComplete) run.progress(index, { ...entry, state: 'completed', endedMs: nowMs })
    else if (nowMs < dueMs) yield* run.trySuspend(withEntry(run.record, index, entry), dueMs)
    else {
      // A signal updates the same row. The function sees the timeout only when that is stored, and so has won.
      const ended: Entry = { ...entry, state: 'timed-out', endedMs: nowMs, closesSignal: !operation.keepOpen }
      if (yield* run.tryStore(withEntry(run.record, index, ended))) run.progress(index, ended)
    }
  }
}

function* begin(run: OwnedRun, index: number, operation: WaitOperation): Procedure<Entry> {
  const { kind, name, durationMs } = operation
  const code = 'WORKFLOW_FUNCTION_INVALID'

  // A loop around such a wait would handle the same signal again and again.
  if (kind === 'wait' && wasRead(run.record, name)) {
    const message = `the function waits again for the signal ${shown(name)}, which it has received: a run accepts one signal per name, so give each its own name`
    yield* run.markStuck({ code, message })
  }
  if (durationMs === undefined && isSignalClosed(run.record.journal, name)) {
    const message = `the function waits without a timeout for the signal ${shown(name)}, which an earlier timeout has closed: pass keepOpen to the earlier wait, and cancel this run`
    yield* run.markStuck({ code, message })
  }

  const entry = yield* newEntry(run, index, operation, 'waiting')
  return durationMs === undefined ? entry : { ...entry, dueMs: entry.startedMs + durationMs }
}
