import { assert } from '../../platform/base/index.ts'

/** A range that the store has allocated to one process: `first`, `first + stride`, … up to `last`. */
export interface IdRange {
  readonly first: number
  readonly last: number
  readonly stride: number
}

/** Target lifetime of a range, in ms; it determines how long ids last during a store outage. */
const LASTS_MS = 900_000

export interface SegmentOptions {
  /** Initial and smallest range size. */
  readonly stepMin: number
  /** Largest range size. A killed process loses at most twice this many ids. */
  readonly stepMax: number
}

/**
 * The double buffer of Leaf's segment mode: the next range is prefetched once a tenth of the current one is used. The
 * range size doubles if a range was used up too fast, and halves if it lasted too long.
 */
export class Segment {
  readonly #options: SegmentOptions
  #current: IdRange | undefined
  #following: IdRange | undefined
  /** The next id of the current range. */
  #next = 0
  #step: number
  #fetchedMs: number | undefined

  constructor(options: SegmentOptions) {
    this.#options = options
    this.#step = options.stepMin
  }

  /** Number of buffered ids. */
  get left(): number {
    return this.#leftInCurrent + (this.#following ? countOf(this.#following) : 0)
  }

  /** Returns the next id, or undefined if the buffer is empty. */
  take(): number | undefined {
    if (this.#current === undefined || this.#next > this.#current.last) {
      if (!this.#following) return undefined
      this.#current = this.#following
      this.#following = undefined
      this.#next = this.#current.first
    }
    const id = this.#next
    this.#next += this.#current.stride
    return id
  }

  /** Number of ids to request from the store now; 0 if no prefetch is due. */
  wanted(): number {
    if (this.#following) return 0
    if (this.#current && this.#leftInCurrent > 0.9 * countOf(this.#current)) return 0
    return this.#step
  }

  /** Adds a fetched range. Ranges of one store increase, so the ids do too. */
  add(range: IdRange, nowMs: number): void {
    assert(!this.#following, 'there is room for one more range')
    assert(range.first <= range.last && range.stride >= 1, 'a range has ids')
    this.#adapt(nowMs)
    this.#following = range
  }

  #adapt(nowMs: number): void {
    const { stepMin, stepMax } = this.#options
    const lastedMs = this.#fetchedMs === undefined ? LASTS_MS : nowMs - this.#fetchedMs
    this.#fetchedMs = nowMs
    if (lastedMs < LASTS_MS) this.#step = Math.min(stepMax, this.#step * 2)
    else if (lastedMs > 2 * LASTS_MS) this.#step = Math.max(stepMin, Math.ceil(this.#step / 2))
  }

  get #leftInCurrent(): number {
    return this.#current ? Math.max(0, countOf({ ...this.#current, first: this.#next })) : 0
  }
}

export function countOf({ first, last, stride }: IdRange): number {
  return Math.floor((last - first) / stride) + 1
}
