import { assert } from '../../../platform/base/index.ts'

/** A ring buffer of the last `size` events, which counts how many have each flag. */
export class CountWindow {
  /** One bit per flag. */
  readonly #events: Uint8Array
  readonly #counts: Uint32Array
  #next = 0
  #length = 0

  constructor(size: number, flags: number) {
    assert(size > 0 && flags > 0 && flags <= 8, 'a window has a size and up to 8 flags')
    this.#events = new Uint8Array(size)
    this.#counts = new Uint32Array(flags)
  }

  get length(): number {
    return this.#length
  }

  /** Bit n of `flags` is flag n. */
  push(flags: number): void {
    if (this.#length === this.#events.length) this.#count(this.#events[this.#next]!, -1)
    else this.#length++
    this.#events[this.#next] = flags
    this.#count(flags, 1)
    this.#next = (this.#next + 1) % this.#events.length
  }

  count(flag: number): number {
    return this.#counts[flag]!
  }

  clear(): void {
    this.#counts.fill(0)
    this.#next = 0
    this.#length = 0
  }

  #count(flags: number, by: number): void {
    for (let flag = 0; flag < this.#counts.length; flag++)
      if ((flags >> flag) & 1) this.#counts[flag] = this.#counts[flag]! + by
  }
}
