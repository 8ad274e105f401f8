/** An open-addressing hash set of 64-bit fingerprints in one typed array, at most two thirds full. */
export class FingerprintSet {
  /** Pairs of low and high half; two zeros mark a free slot. */
  #slots = new Uint32Array(2 * SLOTS_MIN)
  #size = 0

  get size(): number {
    return this.#size
  }

  /** Returns false if the fingerprint was already present. */
  add(low: number, high: number): boolean {
    if (!put(this.#slots, low, high)) return false
    this.#size++
    if (3 * this.#size > this.#slots.length) this.#grow()
    return true
  }

  #grow(): void {
    const larger = new Uint32Array(2 * this.#slots.length)
    for (let at = 0; at < this.#slots.length; at += 2) {
      const low = this.#slots[at]!
      const high = this.#slots[at + 1]!
      if (low !== 0 || high !== 0) put(larger, low, high)
    }
    this.#slots = larger
  }
}

const SLOTS_MIN = 1 << 10

function put(slots: Uint32Array, low: number, high: number): boolean {
  // Zero marks a free slot, so the all-zero fingerprint is stored as 1.
  const first = low === 0 && high === 0 ? 1 : low
  const mask = slots.length - 1
  for (let at = (2 * first) & mask; ; at = (at + 2) & mask) {
    if (slots[at] === first && slots[at + 1] === high) return false
    if (slots[at] === 0 && slots[at + 1] === 0) {
      slots[at] = first
      slots[at + 1] = high
      return true
    }
  }
}
