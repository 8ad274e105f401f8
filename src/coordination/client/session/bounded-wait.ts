import type { Timers } from '../../../base/index.ts'

export interface WaitBounds {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  /** Creates the error for a timeout. */
  timedOut(): Error
}

/**
 * Waits with a timeout and an abort signal. `begin` receives the function that ends the wait, with an error on failure,
 * and returns a cleanup function that runs however the wait ends.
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
    // setImmediate lets data that arrived during a stall be read before the timeout is declared.
    const timer = timers.after(timeoutMs, () => setImmediate(() => end(timedOut())))
    signal?.addEventListener('abort', onAbort, { once: true })
    undo = begin(end)
    if (isSettled) undo()
  })
}
