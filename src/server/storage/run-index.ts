import { assert } from '../../platform/base/index.ts'
import type { Segment } from './segment.ts'

/** Records `first` to `last` of a stream, adjacent in one batch. */
export interface Run {
  readonly first: number
  readonly last: number
  readonly location: RunLocation
}

/**
 * Location of the `append` or `copy` record that holds a run. Its items start at index `first`; the run may cover only
 * some.
 */
export interface RunLocation {
  readonly segment: Segment
  readonly batchAt: number
  readonly batchBytes: number
  /** Offset of the items from the start of the batch. */
  readonly itemsAt: number
  readonly first: number
  readonly count: number
  readonly bytes: number
}

/**
 * Maps the indices of a stream to locations on disk, as sorted runs that do not overlap. It also maintains the live
 * counts of the segments.
 */
export class RunIndex {
  readonly #runs: Run[] = []

  get runs(): readonly Run[] {
    return this.#runs
  }

  get last(): Run | undefined {
    return this.#runs.at(-1)
  }

  /** Adds a run, replacing any records at its indices (as a copy does). */
  put(run: Run): void {
    const last = this.#runs.at(-1)
    if (last && last.last >= run.first) this.#remove(run.first, run.last)
    const at = this.#positionOf(run.first)
    if (at === this.#runs.length) this.#runs.push(run)
    else this.#runs.splice(at, 0, run)
    count(run, 1)
  }

  /** Removes the records above `index`. */
  cutAfter(index: number): void {
    this.#remove(index + 1, Number.MAX_SAFE_INTEGER)
  }

  /** Removes the records up to `index`. */
  cutUpTo(index: number): void {
    this.#remove(1, index)
  }

  /** The run that holds a record. */
  at(index: number): Run | undefined {
    const run = this.#runs[this.#positionOf(index)]
    return run && run.first <= index ? run : undefined
  }

  /**
   * Returns the run that holds `from` and the following runs that one read of `bytesMax` covers, clipped to `from` and
   * `to`. Empty if there is no record `from`.
   */
  neighbours(from: number, to: number, bytesMax: number): Run[] {
    const start = this.at(from)
    const found: Run[] = []
    for (let i = this.#positionOf(from); start && i < this.#runs.length; i++) {
      const { first, last, location } = this.#runs[i]!
      const isNear =
        found.length === 0 || isBehind(found.at(-1)!.location, location, start.location.batchAt + bytesMax)
      if (first > to || !isNear) break
      found.push({ first: Math.max(first, from), last: Math.min(last, to), location })
    }
    return found
  }

  /** The first run in a segment that ends at or after an index. */
  firstIn(segment: Segment, from: number): Run | undefined {
    for (let i = this.#positionOf(from); i < this.#runs.length; i++)
      if (this.#runs[i]!.location.segment === segment) return this.#runs[i]
    return undefined
  }

  /** The runs that hold `from` to `to`, cut to that range. */
  between(from: number, to: number): Run[] {
    const found: Run[] = []
    for (let i = this.#positionOf(from); i < this.#runs.length; i++) {
      const run = this.#runs[i]!
      if (run.first > to) break
      found.push({ first: Math.max(run.first, from), last: Math.min(run.last, to), location: run.location })
    }
    return found
  }

  /** Returns the parts of the range `from` to `to` that are still live at this location. */
  liveAt(location: RunLocation, from: number, to: number): Run[] {
    return this.between(from, to).filter((run) => run.location === location)
  }

  #remove(from: number, to: number): void {
    const start = this.#positionOf(from)
    let end = start
    const kept: Run[] = []
    for (; end < this.#runs.length && this.#runs[end]!.first <= to; end++) {
      const run = this.#runs[end]!
      count(run, -1)
      if (run.first < from) kept.push({ ...run, last: from - 1 })
      if (run.last > to) kept.push({ ...run, first: to + 1 })
    }
    for (const run of kept) count(run, 1)
    this.#runs.splice(start, end - start, ...kept)
  }

  /** Position of the first run that ends at or after `index`. */
  #positionOf(index: number): number {
    let low = 0
    let high = this.#runs.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#runs[middle]!.last < index) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** True if `next` follows `before` in the same file, up to `end`. Copies of old records lie after newer records. */
function isBehind(before: RunLocation, next: RunLocation, end: number): boolean {
  const { segment, batchAt, batchBytes } = next
  return segment === before.segment && batchAt >= before.batchAt && batchAt + batchBytes <= end
}

/** Approximate encoding overhead of a record, in bytes. */
const RUN_BYTES = 32

function count(run: Run, by: 1 | -1): void {
  const { segment } = run.location
  segment.live += by
  segment.liveBytes +=
    by * (RUN_BYTES + (run.location.bytes * (run.last - run.first + 1)) / run.location.count)
  assert(segment.live >= 0, `the live count of segment ${segment.id} is not negative`)
}
