/** A scheduled timer. Cancelling it after it has fired, or twice, has no effect. */
export interface Timer {
  cancel(): void
}

export interface Timers {
  /** Calls `action` once, not before `delayMs` milliseconds of monotonic time have passed. */
  after(delayMs: number, action: () => void): Timer
}
