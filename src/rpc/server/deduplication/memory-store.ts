import type { Clock } from '../../../platform/base/index.ts'
import { type DedupeStatus, type KeyEntry, KeyTable } from '../../core/index.ts'
import type { LocalStore } from './dedupe-store.ts'
import { EvictedKeys } from './evicted-keys.ts'

/**
 * An in-memory store of idempotency keys. At its limits it evicts the oldest results, and keeps only a hash of their keys. It
 * never refuses a new key: running calls may exceed `maxEntries`, because the server limits their number.
 */
export class MemoryDedupeStore implements LocalStore {
  readonly id = undefined
  readonly ttlMs: number
  readonly maxAnswerBytes: number
  readonly #clock: Clock
  readonly #table: KeyTable
  readonly #evictedKeys = new EvictedKeys()
  readonly #maxEntries: number
  readonly #maxBytes: number
  #evicted = 0

  constructor(
    clock: Clock,
    limits: { readonly ttlMs: number; readonly maxEntries: number; readonly maxBytes: number },
  ) {
    this.#clock = clock
    this.ttlMs = limits.ttlMs
    this.maxAnswerBytes = limits.maxBytes
    this.#table = new KeyTable(limits.ttlMs)
    this.#maxEntries = limits.maxEntries
    this.#maxBytes = limits.maxBytes
  }

  get status(): DedupeStatus {
    return { keys: this.#table.size, bytes: this.#table.bytes, evicted: this.#evicted }
  }

  hasLocally(key: string): boolean {
    const nowMs = this.#clock.monotonicMs()
    this.#table.expire(nowMs)
    return this.#table.get(key) !== undefined || this.#evictedKeys.has(key, nowMs)
  }

  async begin(key: string, digest: string): Promise<KeyEntry | undefined> {
    const nowMs = this.#clock.monotonicMs()
    this.#table.expire(nowMs)
    const known = this.#table.get(key)
    if (known !== undefined) return known
    // The digest was evicted with the result, so every repeat counts as unanswered.
    if (this.#evictedKeys.has(key, nowMs)) return { digest, answer: undefined }

    this.#table.begin(key, digest, nowMs)
    this.#evictToLimits()
    return undefined
  }

  async answer(key: string, answer: Uint8Array): Promise<void> {
    this.#table.answer(key, answer)
    this.#evictToLimits()
  }

  async forget(key: string): Promise<void> {
    this.#table.delete(key)
  }

  #evictToLimits(): void {
    while (this.#table.size > this.#maxEntries || this.#table.bytes > this.#maxBytes) {
      const evicted = this.#table.evict()
      if (evicted === undefined) return
      this.#evictedKeys.add(evicted.key, evicted.expiresMs)
      this.#evicted++
    }
  }
}
