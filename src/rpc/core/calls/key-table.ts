/** The stored state of one idempotency key. */
export interface KeyEntry {
  /** Digest of the arguments, which detects a key reused for another request. */
  readonly digest: string
  /** The encoded result. Undefined while the call is running, if its process died before storing the result, or after an eviction. */
  readonly answer: Uint8Array | undefined
}

/** Current size of an idempotency-key store. */
export interface DedupeStatus {
  /** Number of stored keys. */
  readonly keys: number
  /** Approximate size of keys and results, in bytes. */
  readonly bytes: number
  /** Number of results evicted before their TTL. Always 0 for a durable store. */
  readonly evicted: number
}

interface Entry {
  readonly digest: string
  readonly expiresMs: number
  answer: Uint8Array | undefined
  bytes: number
}

/** Estimated overhead of an entry beyond its key and result, in bytes. */
const ENTRY_BYTES = 256

/**
 * Idempotency keys and their results, in memory. All entries have the same TTL, so they expire in insertion order. The
 * caller enforces size limits.
 */
export class KeyTable {
  readonly #entries = new Map<string, Entry>()
  readonly #ttlMs: number
  #bytes = 0

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs
  }

  get size(): number {
    return this.#entries.size
  }

  /** Approximate size of keys and results. */
  get bytes(): number {
    return this.#bytes
  }

  get(key: string): KeyEntry | undefined {
    return this.#entries.get(key)
  }

  begin(key: string, digest: string, nowMs: number): void {
    this.restore(key, digest, nowMs + this.#ttlMs)
  }

  /** Adds an entry with a given expiry time, as during recovery. */
  restore(key: string, digest: string, expiresMs: number): void {
    this.delete(key)
    const bytes = ENTRY_BYTES + 2 * key.length
    this.#entries.set(key, { digest, expiresMs, answer: undefined, bytes })
    this.#bytes += bytes
  }

  /** Stores a result. Does nothing if the key has expired. */
  answer(key: string, answer: Uint8Array): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    const more = answer.length - (entry.answer?.length ?? 0)
    entry.answer = answer
    entry.bytes += more
    this.#bytes += more
  }

  delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#bytes -= entry.bytes
  }

  /** Removes expired entries. */
  expire(nowMs: number): void {
    for (const [key, { expiresMs }] of this.#entries) {
      if (expiresMs > nowMs) return
      this.delete(key)
    }
  }

  /** Evicts the oldest entry that has a result. Returns undefined if there is none. */
  evict(): { readonly key: string; readonly expiresMs: number } | undefined {
    for (const [key, { answer, expiresMs }] of this.#entries) {
      if (answer === undefined) continue
      this.delete(key)
      return { key, expiresMs }
    }
    return undefined
  }

  /** Returns the oldest key. */
  oldest(): string | undefined {
    for (const key of this.#entries.keys()) return key
    return undefined
  }
}
