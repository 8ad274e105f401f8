/** A scheduled timer. Cancelling it after it has fired, or twice, has no effect. */
export interface Timer {
  cancel(): void
}

export interface Timers {
  /**
   * Calls `action` once, not before `delayMs` milliseconds of monotonic time have passed, and after the input that has
   * arrived by then was read. So a stall of this process does not time out a peer that has answered.
   */
  after(delayMs: number, action: () => void): Timer
  /** Calls `action` at once, outside the async context of the caller. Virtual timers need not have it. */
  readonly detach?: (action: () => void) => void
}
