import type { DependentCall } from '../../call-context.ts'

interface Watched {
  readonly calls: Set<DependentCall>
  readonly listener: () => void
}

const watched = new WeakMap<AbortSignal, Watched>()

/** Aborts the call when the signal aborts. All calls of a signal share one listener, because Node warns above ten. */
export function watchSignal(signal: AbortSignal, call: DependentCall): void {
  const known = watched.get(signal)
  if (known !== undefined) {
    known.calls.add(call)
    return
  }
  const calls = new Set([call])
  const listener = (): void => {
    watched.delete(signal)
    for (const each of calls) each.abort(signal.reason)
  }
  watched.set(signal, { calls, listener })
  signal.addEventListener('abort', listener, { once: true })
}

/** Stops watching for a finished call. Removes the listener with the last call. */
export function unwatchSignal(signal: AbortSignal, call: DependentCall): void {
  const known = watched.get(signal)
  if (known === undefined) return
  known.calls.delete(call)
  if (known.calls.size > 0) return
  watched.delete(signal)
  signal.removeEventListener('abort', known.listener)
}
