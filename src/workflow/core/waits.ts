import { shown } from '../../platform/base/index.ts'
import type { Procedure, Settlement, WaitOperation } from './commands.ts'
import { newEntry } from './entries.ts'
import type { OwnedRun } from './owned-run.ts'
import {
  type Entry,
  isSignalClosed,
  isWaitFor,
  knownSignals,
  NEVER_MS,
  type RunRecord,
  type Signal,
  withEntry,
} from './run.ts'

/** Performs a sleep or a wait for a signal, or releases the run until that can end. Undefined if the run is cancelled first. */
export function* performWait(
  run: OwnedRun,
  index: number,
  operation: WaitOperation,
): Procedure<Settlement | undefined> {
  for (;;) {
    const { journal, outcome } = run.record
    const stored = journal[index]
    const signal = operation.kind === 'wait' ? signalFor(run.record, index, operation.name) : undefined
    if (stored?.state === 'completed') return { value: signal?.value }
    if (stored?.state === 'timed-out') return { value: undefined }
    if (outcome) return undefined

    const entry = stored ?? (yield* begin(run, index, operation))
    const nowMs = run.world.nowMs()
    const dueMs = entry.dueMs ?? NEVER_MS
    const isComplete = entry.kind === 'sleep' ? dueMs <= nowMs : signal !== undefined

    if (isComplete) run.progress(index, { ...entry, state: 'completed', endedMs: nowMs })
    else if (nowMs < dueMs) yield* run.trySuspend(withEntry(run.record, index, entry), dueMs)
    else {
      // A signal updates the same row. The function sees the timeout only when that is stored, and so has won.
      const ended: Entry = { ...entry, state: 'timed-out', endedMs: nowMs, closesSignal: !operation.keepOpen }
      if (yield* run.tryStore(withEntry(run.record, index, ended))) run.progress(index, ended)
    }
  }
}

/** The first signal of a name that the waits before `index` have not returned. */
function signalFor({ journal, signals }: RunRecord, index: number, name: string): Signal | undefined {
  const earlier = journal.filter(
    (entry, at) => at < index && entry.state === 'completed' && isWaitFor(entry, name),
  )
  return signals.filter((signal) => signal.name === name)[earlier.length]
}

function* begin(run: OwnedRun, index: number, operation: WaitOperation): Procedure<Entry> {
  const { kind, name, durationMs } = operation
  const code = 'WORKFLOW_FUNCTION_INVALID'

  // A sender that passes no key cannot send a second signal, and its equal values would be dropped as repeats.
  const known = knownSignals(run.record, name)
  const isSingle = known.length > 0 && known.every(({ key }) => key === undefined)
  if (kind === 'wait' && isSingle && !signalFor(run.record, index, name)) {
    const message = `the function waits again for the signal ${shown(name)}, which it has received: a run accepts one signal per name, so send each with its own key`
    yield* run.markStuck({ code, message })
  }
  if (durationMs === undefined && isSignalClosed(run.record.journal, name)) {
    const message = `the function waits without a timeout for the signal ${shown(name)}, which an earlier timeout has closed: pass keepOpen to the earlier wait, and cancel this run`
    yield* run.markStuck({ code, message })
  }

  const entry = yield* newEntry(run, index, operation, 'waiting')
  return durationMs === undefined ? entry : { ...entry, dueMs: entry.startedMs + durationMs }
}
