import type { Timers } from '../../../base/index.ts'

export interface WaitBounds {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  /** What the wait rejects with when the time is over. */
  timedOut(): Error
}

/**
 * A wait that ends in its time. `begin` is handed what ends it, with an error if it failed, and returns what is to be
 * undone afterwards, however it ended.
 */
export function boundedWait(
  timers: Timers,
  { timeoutMs, signal, timedOut }: WaitBounds,
  begin: (end: (error?: unknown) => void) => () => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    let isSettled = false
    let undo = (): void => {}
    const end = (error?: unknown): void => {
      if (isSettled) return
      isSettled = true
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
      undo()
      if (error === undefined) resolve()
      else reject(error)
    }
    const onAbort = (): void => end(signal?.reason)
    // What has arrived while this side was late is read first.
    const timer = timers.after(timeoutMs, () => setImmediate(() => end(timedOut())))
    signal?.addEventListener('abort', onAbort, { once: true })
    undo = begin(end)
    if (isSettled) undo()
  })
}
