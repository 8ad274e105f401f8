/** A min-heap of deadlines, with at most one per subject. */
export class Deadlines<Subject> {
  readonly #heap: { ms: number; readonly subject: Subject }[] = []
  /** The heap index of each subject. */
  readonly #indexes = new Map<Subject, number>()

  /** The earliest deadline, or Infinity if there is none. */
  get next(): number {
    return this.#heap[0]?.ms ?? Number.POSITIVE_INFINITY
  }

  /** Sets or replaces the subject's deadline. Infinity removes it. */
  set(subject: Subject, ms: number): void {
    const index = this.#indexes.get(subject)
    if (ms === Number.POSITIVE_INFINITY) {
      if (index !== undefined) this.#remove(index)
    } else if (index === undefined) this.#rise({ ms, subject }, this.#heap.length)
    else {
      const entry = this.#heap[index]!
      const isEarlier = ms < entry.ms
      entry.ms = ms
      if (isEarlier) this.#rise(entry, index)
      else this.#sink(entry, index)
    }
  }

  /** Removes and returns a subject that is due, if any. */
  take(nowMs: number): Subject | undefined {
    const first = this.#heap[0]
    if (first === undefined || first.ms > nowMs) return undefined
    this.#remove(0)
    return first.subject
  }

  #remove(index: number): void {
    const { subject, ms } = this.#heap[index]!
    this.#indexes.delete(subject)
    const last = this.#heap.pop()!
    if (last.subject === subject) return
    if (last.ms < ms) this.#rise(last, index)
    else this.#sink(last, index)
  }

  #rise(entry: { ms: number; readonly subject: Subject }, from: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >>> 1
      if (this.#heap[parent]!.ms <= entry.ms) break
      this.#put(this.#heap[parent]!, at)
      at = parent
    }
    this.#put(entry, at)
  }

  #sink(entry: { ms: number; readonly subject: Subject }, from: number): void {
    const heap = this.#heap
    let at = from
    for (let child = at * 2 + 1; child < heap.length; child = at * 2 + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.ms < heap[child]!.ms) child++
      if (heap[child]!.ms >= entry.ms) break
      this.#put(heap[child]!, at)
      at = child
    }
    this.#put(entry, at)
  }

  #put(entry: { ms: number; readonly subject: Subject }, at: number): void {
    this.#heap[at] = entry
    this.#indexes.set(entry.subject, at)
  }
}
