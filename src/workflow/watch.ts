// The method `watch`.
import { isDeepStrictEqual } from 'node:util'
import { isOverdue, type Run, type RunKey } from './core/index.ts'
import type { Runtime } from './runtime.ts'
import { type RunStatus, runStateOf, statusOf } from './status.ts'
import { notFound } from './store/run-store.ts'

/** A run as it was read. Its state also depends on the time. */
interface Reading {
  readonly run: Run
  readonly nowMs: number
}

/**
 * Each `next` is one wait in the shared poll for a status that differs from the last. Between two of them nothing is
 * polled or buffered, so a slow consumer gets the latest status, and one that never returns costs nothing.
 */
export function watchRun(
  { results, store }: Runtime,
  key: RunKey,
  signal: AbortSignal | undefined,
): AsyncIterableIterator<RunStatus> {
  let last: Reading | undefined
  let isReturned = false
  let endWait: (() => void) | undefined

  function accepts(run: Run): boolean {
    const reading = { run, nowMs: store.clock.nowMs() }
    const isNew = last === undefined || differs(last, reading)

    // The run was deleted, and its id has started another.
    if (last && last.run.record.startedMs !== run.record.startedMs) throw notFound(key)
    last = reading
    return isNew
  }

  function onWait(end: () => void): void {
    endWait = end
  }

  async function* statuses(): AsyncGenerator<RunStatus, void> {
    while (!isReturned && last?.run.record.endedMs === undefined) {
      await results.waitForChange(key, { known: last?.run, accepts, onWait }, signal)
      if (last && !isReturned) yield statusOf(last.run, last.nowMs)
    }
  }

  // A generator would return only after the next change, as when a stream whose client has left is destroyed.
  const generator = statuses()
  return {
    next: () => generator.next(),
    return() {
      isReturned = true
      endWait?.()
      return generator.return()
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}

function differs(a: Reading, b: Reading): boolean {
  if (a.run.stamp !== b.run.stamp) return !isDeepStrictEqual(withoutLease(a), withoutLease(b))
  return (
    runStateOf(a.run, a.nowMs) !== runStateOf(b.run, b.nowMs) ||
    isOverdue(a.run, a.nowMs) !== isOverdue(b.run, b.nowMs)
  )
}

/** The renewal of a lease is no change. */
function withoutLease({ run, nowMs }: Reading): object {
  const status = statusOf(run, nowMs)
  return run.owner === undefined ? status : { ...status, dueAt: undefined }
}
