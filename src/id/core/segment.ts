import { assert } from '../../base/index.ts'

/** Numbers that a store has given to one process for good: `first`, `first + stride`, … up to `last`. */
export interface IdRange {
  readonly first: number
  readonly last: number
  readonly stride: number
}

export interface SegmentOptions {
  /** Ids that are asked for at first, and at least. */
  readonly stepMin: number
  /** At most: what one process may lose when it is killed is twice this. */
  readonly stepMax: number
  /** For how long a range should last, ms: so long at least ids go on when the store is away. */
  readonly lastsMs: number
}

/**
 * Two ranges, of which the second is asked for once a tenth of the first is used, so that nobody waits for the store. It
 * asks for twice as much where a range was used up too soon, and for half where it lasted too long (Leaf's segment).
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

  /** Ids that can be taken without the store. */
  get left(): number {
    return this.#leftInCurrent + (this.#following ? countOf(this.#following) : 0)
  }

  /** The next id; undefined if there is none at the moment. */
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

  /** How many ids the store should be asked for now; 0 if there are enough. */
  wanted(): number {
    if (this.#following) return 0
    if (this.#current && this.#leftInCurrent > 0.9 * countOf(this.#current)) return 0
    return this.#step
  }

  /** What the store gave. Ranges of one store grow, and so do the ids. */
  add(range: IdRange, nowMs: number): void {
    assert(!this.#following, 'there is room for one more range')
    assert(range.first <= range.last && range.stride >= 1, 'a range has ids')
    this.#adapt(nowMs)
    this.#following = range
  }

  #adapt(nowMs: number): void {
    const { stepMin, stepMax, lastsMs } = this.#options
    const lastedMs = this.#fetchedMs === undefined ? lastsMs : nowMs - this.#fetchedMs
    this.#fetchedMs = nowMs
    if (lastedMs < lastsMs) this.#step = Math.min(stepMax, this.#step * 2)
    else if (lastedMs > 2 * lastsMs) this.#step = Math.max(stepMin, Math.ceil(this.#step / 2))
  }

  get #leftInCurrent(): number {
    return this.#current ? Math.max(0, countOf({ ...this.#current, first: this.#next })) : 0
  }
}

export function countOf({ first, last, stride }: IdRange): number {
  return Math.floor((last - first) / stride) + 1
}
