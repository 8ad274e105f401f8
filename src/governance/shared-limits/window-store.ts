/** A fixed window after a take. */
export interface WindowCount {
  /** Number of takes in the window, with this one and those that were refused. */
  readonly count: number
  /** Time until the window ends, in whole ms and at least 1. */
  readonly resetMs: number
}

export interface WindowRequest {
  /** The limiter's name, its `windowMs` and a digest of the key, joined by `@`. No bucket has such a name. */
  readonly window: string
  readonly windowMs: number
  /** Accepts a Redis that evicts keys. */
  readonly allowEviction: boolean
}

/**
 * Fixed windows in an engine, timed by the engine's clock. A window begins with the first take after the previous one has
 * ended. The engine stores only the count, so processes may differ in their `permits`.
 */
export interface WindowStore {
  /** Counts one take atomically. Rejects if the engine refuses it, or does not answer in time. */
  count(request: WindowRequest, timeoutMs: number): Promise<WindowCount>
  /** Ends the window, if there is one. */
  reset(window: string, timeoutMs: number): Promise<void>
  /** True if the error says that the engine works, but has no room for this request. */
  isFull(error: unknown): boolean
}
