import type { Clock } from '../../../platform/base/index.ts'
import { type DedupeStatus, type KeyEntry, KeyTable, rpcError } from '../../core/index.ts'
import type { DedupeStore } from './dedupe-store.ts'

/** An in-memory store of idempotency keys. At its limits it evicts the oldest results and counts the evictions. */
export class MemoryDedupeStore implements DedupeStore {
  readonly id = undefined
  readonly ttlMs: number
  readonly maxAnswerBytes: number
  readonly #clock: Clock
  readonly #table: KeyTable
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

  async begin(key: string, digest: string): Promise<KeyEntry | undefined> {
    const nowMs = this.#clock.monotonicMs()
    this.#table.expire(nowMs)
    const known = this.#table.get(key)
    if (known !== undefined) return known
    while (this.#table.size >= this.#maxEntries) this.#makeRoom()
    this.#table.begin(key, digest, nowMs)
    return undefined
  }

  async answer(key: string, answer: Uint8Array): Promise<void> {
    this.#table.answer(key, answer)
    while (this.#table.bytes > this.#maxBytes && this.#table.evict()) this.#evicted++
  }

  async forget(key: string): Promise<void> {
    this.#table.delete(key)
  }

  #makeRoom(): void {
    if (!this.#table.evict())
      throw rpcError(
        'RPC_KEYS_FULL',
        `${this.#table.size} calls with idempotency keys are running; maxEntries allows no more`,
      )
    this.#evicted++
  }
}
