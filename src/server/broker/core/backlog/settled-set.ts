const WORD_BITS = 32
const WORDS_MIN = 8

/** The settled messages of a page. Most are settled in order and need only a counter; the rest use a bitmap. */
export class SettledSet {
  /** All indexes below this are settled. */
  #upTo = 0
  #bits: Uint32Array | undefined

  has(index: number): boolean {
    return index < this.#upTo || this.#hasBit(index)
  }

  /** Returns false if the index was already settled. */
  add(index: number): boolean {
    if (this.has(index)) return false
    if (index !== this.#upTo) {
      this.#setBit(index)
      return true
    }
    this.#upTo++
    while (this.#hasBit(this.#upTo)) this.#upTo++
    return true
  }

  clear(): void {
    this.#upTo = 0
    this.#bits = undefined
  }

  /** Returns the settled ranges below `end` as flat pairs (first, count), for a snapshot. */
  ranges(end: number): number[] {
    // Fast path for the common case, since a long backlog has millions of messages.
    if (this.#bits === undefined) return this.#upTo === 0 ? [] : [0, this.#upTo]
    const ranges: number[] = []
    for (let index = 0; index < end; index++) {
      if (!this.has(index)) continue
      const first = index
      while (index < end && this.has(index)) index++
      ranges.push(first, index - first)
    }
    return ranges
  }

  #hasBit(index: number): boolean {
    const word = this.#bits?.[index >>> 5]
    return word !== undefined && (word & (1 << (index % WORD_BITS))) !== 0
  }

  #setBit(index: number): void {
    const word = index >>> 5
    if (this.#bits === undefined || word >= this.#bits.length) {
      const larger = new Uint32Array(Math.max(WORDS_MIN, (word + 1) * 2))
      if (this.#bits) larger.set(this.#bits)
      this.#bits = larger
    }
    this.#bits[word]! |= 1 << (index % WORD_BITS)
  }
}
