/** Size at which a chunk is split. An insertion moves at most this many items. */
const CHUNK_ITEMS_MAX = 512

/**
 * Items in key order, stored as a list of sorted chunks. It costs about one pointer per item, a fraction of a `Map` or
 * a tree, and can be read from any key on.
 */
export class SortedList<Key, Item> {
  readonly #compare: (key: Key, item: Item) => number
  /** No chunk is empty. */
  readonly #chunks: Item[][] = []

  constructor(compare: (key: Key, item: Item) => number) {
    this.#compare = compare
  }

  get first(): Item | undefined {
    return this.#chunks[0]?.[0]
  }

  get(key: Key): Item | undefined {
    const chunk = this.#chunks[this.#chunkIndex(key)]
    const item = chunk?.[this.#itemIndex(chunk, key)]
    return item !== undefined && this.#compare(key, item) === 0 ? item : undefined
  }

  /** Inserts or replaces the item of a key. Returns the replaced item. */
  set(key: Key, item: Item): Item | undefined {
    const chunkIndex = this.#chunkIndex(key)
    const chunk = this.#chunks[chunkIndex]
    if (chunk === undefined) {
      this.#chunks.push([item])
      return undefined
    }
    const at = this.#itemIndex(chunk, key)
    const former = chunk[at]
    if (former !== undefined && this.#compare(key, former) === 0) {
      chunk[at] = item
      return former
    }
    chunk.splice(at, 0, item)
    const half = CHUNK_ITEMS_MAX / 2
    if (chunk.length >= CHUNK_ITEMS_MAX)
      this.#chunks.splice(chunkIndex, 1, chunk.slice(0, half), chunk.slice(half))
    return undefined
  }

  /** Returns the removed item. */
  delete(key: Key): Item | undefined {
    const chunkIndex = this.#chunkIndex(key)
    const chunk = this.#chunks[chunkIndex]
    if (chunk === undefined) return undefined
    const at = this.#itemIndex(chunk, key)
    const item = chunk[at]
    if (item === undefined || this.#compare(key, item) !== 0) return undefined
    if (chunk.length === 1) this.#chunks.splice(chunkIndex, 1)
    else chunk.splice(at, 1)
    return item
  }

  /** Iterates from the first item that is not below `key`. The list must not change meanwhile. */
  *from(key: Key): Generator<Item> {
    const first = this.#chunkIndex(key)
    for (let chunkIndex = first; chunkIndex < this.#chunks.length; chunkIndex++) {
      const chunk = this.#chunks[chunkIndex]!
      for (let at = chunkIndex === first ? this.#itemIndex(chunk, key) : 0; at < chunk.length; at++)
        yield chunk[at]!
    }
  }

  /** A copy of the chunks, which later changes do not affect. */
  frozen(): Item[][] {
    return this.#chunks.map((chunk) => chunk.slice())
  }

  /** Index of the first chunk whose last item is not below `key`, or of the last chunk. */
  #chunkIndex(key: Key): number {
    let low = 0
    for (let high = this.#chunks.length - 1; low < high; ) {
      const middle = (low + high) >>> 1
      const chunk = this.#chunks[middle]!
      if (this.#compare(key, chunk[chunk.length - 1]!) > 0) low = middle + 1
      else high = middle
    }
    return low
  }

  #itemIndex(chunk: readonly Item[], key: Key): number {
    let low = 0
    for (let high = chunk.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (this.#compare(key, chunk[middle]!) > 0) low = middle + 1
      else high = middle
    }
    return low
  }
}
