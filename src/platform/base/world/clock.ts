/** A monotonic clock for deadlines and a wall clock for timestamps. Their values must not be mixed. */
export interface Clock {
  /** Milliseconds (with fraction) since an arbitrary start; never goes back. */
  monotonicMs(): number
  /** Milliseconds since 1970 UTC; may jump in either direction. */
  wallMs(): number
}
