/**
 * A key-value store with compare-and-set, for engines without fenced locks. A call that fails or returns false may
 * still have written.
 */
export interface Store {
  read(key: string): Promise<string | undefined>
  /**
   * Writes `text` if the value equals `before`, or is absent and `before` is undefined. Returns true once the write is
   * durable.
   */
  swap(key: string, before: string | undefined, text: string): Promise<boolean>
  /** Adds to an integer atomically, as `add` of a `RecordStore` does. */
  add(key: string, by: number): Promise<number | undefined>
  /** A number that changes with each answer of the server, since a call takes several round trips. */
  answers?(): number
  /** `silentMs`: the time for which the cleanup has already waited for an answer. */
  close(silentMs?: number): Promise<void>
}

/** Timeout of a call, in ms. */
export const CALL_MS = 5_000
