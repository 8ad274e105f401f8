/** What is known of one piece of work. */
export interface KeyEntry {
  /** Of the arguments: the same work has the same. */
  readonly digest: string
  /** Undefined while it is being done, or if whoever did it ended before it could say. */
  readonly answer: Uint8Array | undefined
}

/** How a store of keys is at one moment. */
export interface DedupeStatus {
  /** Keys that are known. */
  readonly keys: number
  /** Of keys and answers, about. */
  readonly bytes: number
  /** Answers that were dropped before their time; none where there is an id. */
  readonly evicted: number
}

interface Entry {
  readonly digest: string
  readonly expiresMs: number
  answer: Uint8Array | undefined
  bytes: number
}

/** What an entry takes beyond its key and answer, bytes: maps, objects, the digest. */
const ENTRY_BYTES = 256

/**
 * Keys of work that was begun, and its answers, until their time is up. All have the same time to live, so that the
 * oldest is always the first to go. Who adds looks whether there is room.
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

  /** Of keys and answers, about. */
  get bytes(): number {
    return this.#bytes
  }

  get(key: string): KeyEntry | undefined {
    return this.#entries.get(key)
  }

  begin(key: string, digest: string, nowMs: number): void {
    this.restore(key, digest, nowMs + this.#ttlMs)
  }

  /** The same for one that was begun in an earlier life. */
  restore(key: string, digest: string, expiresMs: number): void {
    this.delete(key)
    const bytes = ENTRY_BYTES + 2 * key.length
    this.#entries.set(key, { digest, expiresMs, answer: undefined, bytes })
    this.#bytes += bytes
  }

  /** Nothing happens if its time is up already. */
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

  /** Drops those whose time is up. */
  expire(nowMs: number): void {
    for (const [key, { expiresMs }] of this.#entries) {
      if (expiresMs > nowMs) return
      this.delete(key)
    }
  }

  /** Drops the oldest that has its answer; false if there is none. */
  evict(): boolean {
    for (const [key, { answer }] of this.#entries) {
      if (answer === undefined) continue
      this.delete(key)
      return true
    }
    return false
  }

  /** The one that was begun first. */
  oldest(): string | undefined {
    for (const key of this.#entries.keys()) return key
    return undefined
  }
}
