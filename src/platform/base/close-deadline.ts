import { abortableWait } from './async.ts'
import type { Timer, Timers } from './world/timers.ts'

/** Time for which the cleanup of a handle waits for an engine that answers nothing, in ms. */
export const CLOSE_SILENCE_MS = 5_000
/** Time that the end of a connection gets even if its engine has been silent for longer, in ms. */
const DISCONNECT_MS_MIN = 1_000
/** Silence is counted in ticks of this many ms, so that a pause of this process uses up only one. */
const TICK_MS = 100

/** The time for ending a connection on which a request has already waited `silentMs` for an answer, in ms. */
export function disconnectTimeMs(silentMs: number, limitMs: number = CLOSE_SILENCE_MS): number {
  return Math.max(limitMs - silentMs, Math.min(limitMs, DISCONNECT_MS_MIN))
}

/**
 * Limits the cleanup of a `close`, such as the release of leases, which an engine would also do by itself later.
 *
 * It limits silence, not duration: each answer starts the time again, so a slow engine gets the whole cleanup.
 * All waits share the time, whether they overlap or follow each other. A client and its handles therefore use
 * one instance. Time counts only during a wait, so the waits for the application's work use none of it.
 */
export class CloseDeadline {
  readonly #timers: Timers
  readonly #answers: () => number
  readonly #waiters = new Set<() => void>()
  #timer: Timer | undefined
  #seenAnswers: number | undefined
  #silentMs = 0

  /** `answers` returns a number that changes with each answer of the engine, such as the bytes received. */
  constructor(timers: Timers, answers: () => number) {
    this.#timers = timers
    this.#answers = answers
  }

  /** The time that was spent in waits since the last answer, in ms. */
  get silentMs(): number {
    return this.#answers() === this.#seenAnswers ? this.#silentMs : 0
  }

  /**
   * Settles like `cleanup`, or resolves at the deadline. After the deadline, a step still gets one tick for the
   * part that needs no engine. The cleanup is not cancelled: the caller ends it by closing the connection.
   *
   * `silentMs` is the time for which the engine has been silent before this call.
   */
  wait(cleanup: Promise<unknown> | undefined, silentMs = 0): Promise<void> {
    return abortableWait<void>(undefined, (resolve, reject) => {
      Promise.resolve(cleanup).then(() => resolve(), reject)
      this.#record(Math.max(this.silentMs, CLOSE_SILENCE_MS - disconnectTimeMs(silentMs)))
      if (this.#waiters.size === 0) this.#startTick()
      this.#waiters.add(resolve)

      return () => {
        this.#waiters.delete(resolve)
        if (this.#waiters.size === 0) this.#timer?.cancel()
      }
    })
  }

  #startTick(): void {
    this.#timer = this.#timers.after(TICK_MS, () => {
      this.#record(this.silentMs + TICK_MS)
      if (this.#silentMs < CLOSE_SILENCE_MS) this.#startTick()
      else for (const resolve of [...this.#waiters]) resolve()
    })
  }

  #record(silentMs: number): void {
    this.#silentMs = silentMs
    this.#seenAnswers = this.#answers()
  }
}

/**
 * The one closing of a handle, for which all callers of `close` wait. `closing ??= close()` is not enough if the
 * closing calls a listener before its first `await`: that listener could start a second closing.
 */
export class SharedClosing {
  #hasBegun = false
  #promise: Promise<void> | undefined

  /** The first call runs `close` synchronously. Every call settles like that one. */
  run(close: () => Promise<void>): Promise<void> {
    if (this.#hasBegun) return this.#promise ?? Promise.resolve().then(() => this.#promise)
    this.#hasBegun = true
    this.#promise = close()
    return this.#promise
  }
}
