// Waits that end at a timeout or an abort. They use the caller's `Timers`, so they also run on virtual time.
import type { Timers } from './world/timers.ts'

/** Longest delay of a timer, in ms (24.8 days). Node and browsers fire a longer one at once. */
export const TIMER_MS_MAX: number = 2 ** 31 - 1
/** Time for which a failed call waits for its cleanup, in ms. */
const UNDO_WAIT_MS = 500

/** Starts a wait, and returns the function that undoes it. That function is called once, however the wait ends. */
export type BeginWait<Value> = (
  resolve: (value: Value | PromiseLike<Value>) => void,
  reject: (error: unknown) => void,
) => () => void

export interface WaitBounds {
  /** Infinity sets no timer. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Creates the error of a timeout. */
  timedOut(): unknown
}

/**
 * Waits until `begin` settles the wait, or rejects with the signal's reason. With an aborted signal, `begin` is not
 * called. Every other wait of this file is built on this one.
 */
export function abortableWait<Value>(
  signal: AbortSignal | undefined,
  begin: BeginWait<Value>,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    let isSettled = false
    let undo: (() => void) | undefined
    const settle = <Result>(settleWith: (result: Result) => void, result: Result): void => {
      if (isSettled) return
      isSettled = true
      signal?.removeEventListener('abort', abort)
      // `undo` can run the application's code, which may throw.
      try {
        undo?.()
      } finally {
        settleWith(result)
      }
    }
    const fail = (error: unknown): void => settle(reject, error)
    const abort = (): void => fail(signal?.reason)
    signal?.addEventListener('abort', abort)
    try {
      undo = begin((value) => settle(resolve, value), fail)
      if (isSettled) undo()
    } catch (error) {
      fail(error)
    }
  })
}

/** Like `abortableWait`, and rejects with the error of `timedOut` after `timeoutMs`. */
export function boundedWait<Value>(
  timers: Timers,
  bounds: WaitBounds,
  begin: BeginWait<Value>,
): Promise<Value> {
  return abortableWait(bounds.signal, (resolve, reject) => {
    const undo = begin(resolve, reject)
    if (bounds.timeoutMs === Number.POSITIVE_INFINITY) return undo
    const timer = timers.after(bounds.timeoutMs, () => reject(bounds.timedOut()))
    return () => {
      timer.cancel()
      undo()
    }
  })
}

/** Resolves after `delayMs`, or rejects with the signal's reason. */
export function sleep(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return abortableWait(signal, (resolve) => {
    const timer = timers.after(delayMs, resolve)
    return () => timer.cancel()
  })
}

/** Settles like `promise`, or rejects with the signal's reason. The work behind the promise is not cancelled. */
export function abortable<Value>(promise: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  return signal === undefined ? promise : abortableWait(undefined, following(promise, signal))
}

/**
 * Like `abortable`, and settles like `onTimeout` if the promise is still pending after `timeoutMs`. Use `runWithTimeout`
 * for work that can be cancelled.
 */
export function withTimeout<Value>(
  timers: Timers,
  timeoutMs: number,
  promise: Promise<Value>,
  onTimeout: () => Value,
  signal?: AbortSignal,
): Promise<Value> {
  return abortableWait(undefined, (resolve, reject) => {
    const timer = timers.after(timeoutMs, () => resolve(Promise.resolve().then(onTimeout)))
    const removeListener = following(promise, signal)(resolve, reject)
    return () => {
      timer.cancel()
      removeListener()
    }
  })
}

/**
 * Runs `work` with a signal that aborts at the timeout or with the caller's signal, and then rejects with the same reason
 * without waiting for the work.
 */
export async function runWithTimeout<Value>(
  timers: Timers,
  { timeoutMs, signal, timedOut }: WaitBounds,
  work: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  const limit = new AbortController()
  const removeListener = onAbort(signal, (reason) => limit.abort(reason))
  const abort = (): unknown => limit.abort(timedOut())
  const timer = timeoutMs === Number.POSITIVE_INFINITY ? undefined : timers.after(timeoutMs, abort)
  try {
    return await abortableWait<Value>(limit.signal, (resolve, reject) =>
      following(work(limit.signal), undefined)(resolve, reject),
    )
  } finally {
    timer?.cancel()
    removeListener()
  }
}

/**
 * Waits briefly while a call that was aborted or has timed out gives back what it took, because its caller may
 * try again at once, or exit. On a slow or silent engine, the cleanup continues in the background.
 */
export function awaitUndo(timers: Timers, cleanup: Promise<unknown>): Promise<unknown> {
  return withTimeout(timers, UNDO_WAIT_MS, cleanup, () => {})
}

/**
 * Calls `listener` when the signal aborts, or at once if it has. Returns a function that removes the listener.
 * Unlike `watchSignal`, it keeps the listener's async context and its order among the application's listeners.
 */
export function onAbort(signal: AbortSignal | undefined, listener: (reason: unknown) => void): () => void {
  const notify = (): void => listener(signal?.reason)
  if (signal?.aborted) notify()
  else signal?.addEventListener('abort', notify)
  return () => signal?.removeEventListener('abort', notify)
}

/**
 * Starts a generator whose signal aborts when its reader leaves. A plain generator queues `return` and `throw` behind
 * a pending `next`, so one that waits for an event would never end.
 */
export function abortingOnReturn<Item>(
  generate: (left: AbortSignal, leave: (reason: unknown) => void) => AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  const left = new AbortController()
  const generator = generate(left.signal, (reason) => left.abort(reason))
  const aborting =
    <Value, Result>(leave: (value: Value) => Result) =>
    (value: Value): Result => {
      left.abort()
      return leave.call(generator, value)
    }
  return Object.assign(generator, { return: aborting(generator.return), throw: aborting(generator.throw) })
}

function following<Value>(promise: Promise<Value>, signal: AbortSignal | undefined): BeginWait<Value> {
  return (resolve, reject) => {
    promise.then(resolve, reject)
    if (!signal?.aborted) return onAbort(signal, reject)
    // Queued behind the promise's callback: a result that is already there wins over an earlier abort.
    void Promise.resolve(signal).then(({ reason }) => reject(reason))
    return () => {}
  }
}

/** True for a promise of any realm or library. Throws if the getter of `then` does. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
  )
}

interface Abortable {
  abort(reason: unknown): void
}

interface Watched {
  readonly calls: Set<Abortable>
  readonly listener: () => void
}

const watched = new WeakMap<AbortSignal, Watched>()

/** Aborts the call when the signal aborts. All calls of a signal share one listener, because Node warns above ten. */
export function watchSignal(signal: AbortSignal, call: Abortable): void {
  const known = watched.get(signal)
  if (known !== undefined) {
    known.calls.add(call)
    return
  }
  const calls = new Set([call])
  const listener = (): void => {
    watched.delete(signal)
    signal.removeEventListener('abort', listener)
    for (const each of calls) each.abort(signal.reason)
  }
  watched.set(signal, { calls, listener })
  signal.addEventListener('abort', listener)
}

/** Stops watching for a finished call. Removes the listener with the last call. */
export function unwatchSignal(signal: AbortSignal, call: Abortable): void {
  const known = watched.get(signal)
  if (known === undefined) return
  known.calls.delete(call)
  if (known.calls.size > 0) return
  watched.delete(signal)
  signal.removeEventListener('abort', known.listener)
}

/**
 * A signal that aborts with the first of its sources. They refer to it only until then, or until `unlink`.
 *
 * It replaces `AbortSignal.any`. On Node 20, each call of that leaves an entry in its sources for as long as
 * they live, and its result is never collected while it has a listener, even after it has aborted.
 */
export class LinkedSignal {
  readonly #controller = new AbortController()
  readonly #sources: readonly AbortSignal[]
  readonly signal: AbortSignal = this.#controller.signal

  constructor(sources: readonly (AbortSignal | undefined)[]) {
    this.#sources = sources.filter((source): source is AbortSignal => Boolean(source))
    const aborted = this.#sources.find((source) => source.aborted)
    if (aborted) this.abort(aborted.reason)
    else for (const source of this.#sources) watchSignal(source, this)
  }

  abort(reason?: unknown): void {
    this.unlink()
    this.#controller.abort(reason)
  }

  unlink(): void {
    for (const source of this.#sources) unwatchSignal(source, this)
  }
}
