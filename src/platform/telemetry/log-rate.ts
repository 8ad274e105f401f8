import { runDetached } from '../async-context/index.ts'

/** Each key is logged at most `RECORDS_MAX` times in a window. */
const RECORDS_MAX = 10
const WINDOW_MS = 10_000

/** Occurrences of each event or hook in its current window. */
const windows = new Map<string, { count: number }>()

/** Counts a record, and returns whether to log it. A window that has dropped some reports them at its end. */
export function admitRecord(key: string, onSuppressed: (count: number) => void): boolean {
  const open = windows.get(key)
  if (open !== undefined) return ++open.count <= RECORDS_MAX

  const window = { count: 1 }
  windows.set(key, window)
  const close = (): void => {
    if (windows.get(key) !== window) return
    windows.delete(key)
    if (window.count > RECORDS_MAX) onSuppressed(window.count - RECORDS_MAX)
  }
  runDetached(() => setTimeout(close, WINDOW_MS).unref())
  return true
}

/** Discards the open windows without a report, so that tests which share a process do not share the limit. */
export function resetLogRate(): void {
  windows.clear()
}
