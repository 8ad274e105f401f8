import type { DedupeStatus, KeyEntry } from '../../core/index.ts'

/**
 * A provider's store of idempotency keys and their results. A process runs at most one `begin` per key at a time. A
 * store shared by several processes must serialize theirs.
 */
export interface DedupeStore {
  /**
   * Identifies the stored data, not the process: consumers assume that providers with the same id share their keys. 1
   * to 64 letters, digits, `-` or `_`. Undefined if the store is not durable; it is then not announced to consumers.
   */
  readonly id: string | undefined
  /** Time for which a key is kept after `begin`, in ms. A store with an id must never drop a key earlier. */
  readonly ttlMs: number
  /** Maximum size of a stored result, in bytes. */
  readonly maxAnswerBytes: number
  readonly status: DedupeStatus
  /**
   * Returns the entry of a known key. Otherwise records the key as started, durably if the store has an id, and returns
   * undefined. If it can do neither, it must fail with the outcome `not-executed`, such as `RPC_KEYS_FULL`.
   */
  begin(key: string, digest: string): Promise<KeyEntry | undefined>
  /** Stores the result. Resolves once it is as durable as the store guarantees. */
  answer(key: string, answer: Uint8Array): Promise<void>
  /** Removes the key of a call that had no effect or returned a stream. */
  forget(key: string): Promise<void>
}

/** A store that belongs to one instance, so that a repeat would run again on any other. */
export interface LocalStore extends DedupeStore {
  /** True if `begin` would return an entry. */
  hasLocally(key: string): boolean
}
