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
  close(): Promise<void>
}

/** Timeout of a call, in ms. */
export const CALL_MS = 5_000
