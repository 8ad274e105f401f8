/** Any JSON value. */
export type HistoryValue =
  | null
  | boolean
  | number
  | string
  | readonly HistoryValue[]
  | { readonly [name: string]: HistoryValue }

/**
 * One event of a history, with Jepsen's field names. An operation starts with `invoke`, and completes with `ok` (it has
 * a result), `fail` (it definitely did not happen) or `info` (indeterminate: it may take effect at any later time, or
 * never).
 */
export interface HistoryEvent {
  /** A sequential client. After an `info`, the client continues as a new process. */
  readonly process: number
  readonly type: 'invoke' | 'ok' | 'fail' | 'info'
  /** The name of the operation. */
  readonly f: string
  /** The key that the operation accesses; null if the object has no keys. */
  readonly key: string | null
  /** The arguments in `invoke`, the result in `ok`, a reason or null in the others. */
  readonly value: HistoryValue
  /** Nanoseconds on a clock that never goes back. */
  readonly time: number
  /** Position in the history, from 0. */
  readonly index: number
}
