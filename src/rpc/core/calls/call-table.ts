/** Marks an empty slot. */
const FREE = -1
const SLOTS_MIN = 16
/** Maximum table size. Beyond it, colliding calls go to a Map, so one long call cannot grow the table without bound. */
const SLOTS_MAX = 1024

/**
 * A map from call id to call. Ids increase and most calls are short, so the id modulo the table size is usually a free
 * slot. That avoids hashing, and the rehashing that a Map does as entries come and go.
 */
export class CallTable<Call> {
  #ids: number[] = new Array<number>(SLOTS_MIN).fill(FREE)
  #calls: (Call | undefined)[] = new Array<Call | undefined>(SLOTS_MIN).fill(undefined)
  #mask = SLOTS_MIN - 1
  /** Calls whose slot is occupied by a long-running call. */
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

  /** Removes a call. Returns true if it was present. */
  delete(id: number): boolean {
    const slot = id & this.#mask
    if (this.#ids[slot] === id) {
      this.#ids[slot] = FREE
      this.#calls[slot] = undefined
    } else if (this.#others.size === 0 || !this.#others.delete(id)) return false
    this.#size--
    return true
  }

  /** Returns all calls in id order. */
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

  /** Ids that do not collide in the smaller table do not collide in the larger one. */
  #double(): void {
    const ids = this.#ids
    const calls = this.#calls
    this.#ids = new Array<number>(ids.length * 2).fill(FREE)
    this.#calls = new Array<Call | undefined>(ids.length * 2).fill(undefined)
    this.#mask = this.#ids.length - 1
    for (const [slot, id] of ids.entries()) if (id !== FREE) this.#put(id, calls[slot]!)
  }
}
