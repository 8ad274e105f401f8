interface Entry<Item> {
  readonly item: Item
  readonly key: number
  readonly tieBreaker: number
}

/** A binary min-heap that holds each item once, and can remove any item or change its key. */
export class MinHeap<Item> {
  readonly #heap: Entry<Item>[] = []
  /** The heap index of each item. */
  readonly #indexes = new Map<Item, number>()

  /** The item with the lowest key. */
  get first(): Item | undefined {
    return this.#heap[0]?.item
  }

  /** The lowest key, or Infinity if the heap is empty. */
  get firstKey(): number {
    return this.#heap[0]?.key ?? Number.POSITIVE_INFINITY
  }

  /** Sets or replaces the item's key. Infinity removes the item. `tieBreaker` orders items with equal keys. */
  set(item: Item, key: number, tieBreaker = 0): void {
    if (key === Number.POSITIVE_INFINITY) {
      this.delete(item)
      return
    }

    const entry = { item, key, tieBreaker }
    const index = this.#indexes.get(item)
    if (index === undefined) this.#rise(entry, this.#heap.length)
    else if (precedes(entry, this.#heap[index]!)) this.#rise(entry, index)
    else this.#sink(entry, index)
  }

  /** Removes and returns the first item, if its key is at most `keyMax`. */
  take(keyMax: number): Item | undefined {
    const first = this.#heap[0]
    if (first === undefined || first.key > keyMax) return undefined
    this.delete(first.item)
    return first.item
  }

  delete(item: Item): void {
    const index = this.#indexes.get(item)
    if (index === undefined) return
    this.#indexes.delete(item)

    const removed = this.#heap[index]!
    const last = this.#heap.pop()!
    if (last === removed) return
    if (precedes(last, removed)) this.#rise(last, index)
    else this.#sink(last, index)
  }

  #rise(entry: Entry<Item>, from: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >>> 1
      if (!precedes(entry, this.#heap[parent]!)) break
      this.#put(this.#heap[parent]!, at)
      at = parent
    }
    this.#put(entry, at)
  }

  #sink(entry: Entry<Item>, from: number): void {
    const heap = this.#heap
    let at = from
    for (let child = at * 2 + 1; child < heap.length; child = at * 2 + 1) {
      if (child + 1 < heap.length && precedes(heap[child + 1]!, heap[child]!)) child++
      if (!precedes(heap[child]!, entry)) break
      this.#put(heap[child]!, at)
      at = child
    }
    this.#put(entry, at)
  }

  #put(entry: Entry<Item>, at: number): void {
    this.#heap[at] = entry
    this.#indexes.set(entry.item, at)
  }
}

function precedes(a: Entry<unknown>, b: Entry<unknown>): boolean {
  return a.key === b.key ? a.tieBreaker < b.tieBreaker : a.key < b.key
}
