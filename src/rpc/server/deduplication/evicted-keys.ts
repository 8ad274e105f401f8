import { createHash, randomBytes } from 'node:crypto'

/** Number of keys that are remembered at least. Beyond it, the oldest are forgotten before they expire. */
const EVICTED_KEYS_MIN = 1_000_000
/** Size of one table. A slot has 16 bytes, so a table has 1 MiB, and all tables have at most 21 MiB. */
const TABLE_SLOTS: number = 2 ** 16
const TABLE_KEYS = 50_000
/** The newest table may be nearly empty. */
const TABLES_MAX: number = EVICTED_KEYS_MIN / TABLE_KEYS + 1

/** The first 64 bits of a key's SHA-256. With a million keys, a new one collides with a probability below 10^-13. */
interface KeyHash {
  readonly high: number
  readonly low: number
  /** The slot at which its search starts. */
  readonly start: number
}

/**
 * The idempotency keys whose results were evicted, as short hashes, so that a repeat is refused instead of running again. Hashes
 * are added to the newest of several tables, and only whole tables are removed. A store that never evicts allocates none.
 */
export class EvictedKeys {
  /** Callers choose their keys, and must not be able to choose their slots. */
  readonly #salt = randomBytes(16)
  /** The oldest first. */
  readonly #tables: HashTable[] = []

  add(key: string, expiresMs: number): void {
    let newest = this.#tables.at(-1)
    if (newest === undefined || newest.size === TABLE_KEYS) {
      newest = new HashTable()
      if (this.#tables.push(newest) > TABLES_MAX) this.#tables.shift()
    }
    newest.add(this.#hashOf(key), expiresMs)
  }

  has(key: string, nowMs: number): boolean {
    while (this.#tables[0] !== undefined && this.#tables[0].expiresMs <= nowMs) this.#tables.shift()
    if (this.#tables.length === 0) return false

    const hash = this.#hashOf(key)
    return this.#tables.some((table) => table.has(hash, nowMs))
  }

  #hashOf(key: string): KeyHash {
    const bytes = createHash('sha256').update(this.#salt).update(key).digest()
    return {
      high: bytes.readUInt32LE(0),
      low: bytes.readUInt32LE(4),
      start: bytes.readUInt32LE(8) % TABLE_SLOTS,
    }
  }
}

/** A table with linear probing. A slot is free while its expiry is 0, which a key's never is. */
class HashTable {
  size = 0
  /** The latest expiry of its keys. */
  expiresMs = 0
  readonly #highs = new Uint32Array(TABLE_SLOTS)
  readonly #lows = new Uint32Array(TABLE_SLOTS)
  readonly #expiriesMs = new Float64Array(TABLE_SLOTS)

  add({ high, low, start }: KeyHash, expiresMs: number): void {
    let slot = start
    while (this.#expiriesMs[slot] !== 0) slot = (slot + 1) % TABLE_SLOTS
    this.#highs[slot] = high
    this.#lows[slot] = low
    this.#expiriesMs[slot] = expiresMs

    this.size++
    this.expiresMs = Math.max(this.expiresMs, expiresMs)
  }

  has({ high, low, start }: KeyHash, nowMs: number): boolean {
    for (let slot = start; this.#expiriesMs[slot] !== 0; slot = (slot + 1) % TABLE_SLOTS) {
      const isEqual = this.#highs[slot] === high && this.#lows[slot] === low
      if (isEqual && this.#expiriesMs[slot]! > nowMs) return true
    }
    return false
  }
}
