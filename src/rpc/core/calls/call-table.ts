/** No number of a call. */
const FREE = -1
const SLOTS_MIN = 16
/** Past this many, calls that share a slot go to a Map: a table never holds more slots for one call that lasts. */
const SLOTS_MAX = 1024

/**
 * Calls by their number. Numbers count up and most calls are short, so that the number itself, cut to the size of the
 * table, is a free slot: no hashing, and none of the rebuilding that a Map does when entries come and go.
 */
export class CallTable<Call> {
  #ids: number[] = new Array<number>(SLOTS_MIN).fill(FREE)
  #calls: (Call | undefined)[] = new Array<Call | undefined>(SLOTS_MIN).fill(undefined)
  #mask = SLOTS_MIN - 1
  /** Calls whose slot was taken by one that lasts. */
  readonly #others = new Map<number, Call>()
  #size = 0

  get size(): number {
    return this.#size
  }

  /** `id` is an unsigned 32-bit number that is not in the table. */
  set(id: number, call: Call): void {
    this.#size++
    while (this.#ids[id & this.#mask] !== FREE) {
      if (this.#ids.length === SLOTS_MAX) {
        this.#others.set(id, call)
        return
      }
      this.#double()
    }
    this.#put(id, call)
  }

  get(id: number): Call | undefined {
    const slot = id & this.#mask
    if (this.#ids[slot] === id) return this.#calls[slot]
    return this.#others.size === 0 ? undefined : this.#others.get(id)
  }

  /** Takes it out; true if it was there. */
  delete(id: number): boolean {
    const slot = id & this.#mask
    if (this.#ids[slot] === id) {
      this.#ids[slot] = FREE
      this.#calls[slot] = undefined
    } else if (this.#others.size === 0 || !this.#others.delete(id)) return false
    this.#size--
    return true
  }

  /** All of them, in the order of their numbers. */
  entries(): (readonly [id: number, call: Call])[] {
    const entries: (readonly [number, Call])[] = [...this.#others]
    for (const [slot, id] of this.#ids.entries()) if (id !== FREE) entries.push([id, this.#calls[slot]!])
    return entries.sort(([a], [b]) => a - b)
  }

  clear(): void {
    this.#ids.fill(FREE)
    this.#calls.fill(undefined)
    this.#others.clear()
    this.#size = 0
  }

  #put(id: number, call: Call): void {
    this.#ids[id & this.#mask] = id
    this.#calls[id & this.#mask] = call
  }

  /** Numbers that differ in the smaller table differ in the larger one. */
  #double(): void {
    const [ids, calls] = [this.#ids, this.#calls]
    this.#ids = new Array<number>(ids.length * 2).fill(FREE)
    this.#calls = new Array<Call | undefined>(ids.length * 2).fill(undefined)
    this.#mask = this.#ids.length - 1
    for (const [slot, id] of ids.entries()) if (id !== FREE) this.#put(id, calls[slot]!)
  }
}
