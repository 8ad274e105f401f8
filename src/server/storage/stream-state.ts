import { assert } from '../../platform/base/index.ts'
import { encodeStreamName, type LogRecord } from './record-codec.ts'
import { type Run, RunIndex } from './run-index.ts'
import type { Segment } from './segment.ts'

/** Location of a batch on disk. */
export interface BatchLocation {
  readonly segment: Segment
  readonly at: number
  readonly bytes: number
}

/** The durable state of one stream: the locations of its records, its base index and its state value. */
export class StreamState {
  readonly name: string
  readonly nameBytes: Uint8Array
  readonly index: RunIndex = new RunIndex()
  /** Last index removed by `truncatePrefix`. `baseSegment` holds the record of that truncation. */
  base = 0
  baseSegment: Segment | undefined
  state: Uint8Array | undefined
  stateSegment: Segment | undefined
  /** Values of `base` and `lastIndex` after all pending writes. */
  baseWaiting = 0
  lastWaiting = 0

  constructor(name: string) {
    this.name = name
    this.nameBytes = encodeStreamName(name)
  }

  get lastIndex(): number {
    return this.index.last?.last ?? this.base
  }

  get isEmpty(): boolean {
    return this.index.last === undefined && this.base === 0 && this.state === undefined
  }

  /** Applies a durable record, in recovery and in normal operation alike. */
  apply(record: LogRecord, batch: BatchLocation): void {
    switch (record.type) {
      case 'append':
      case 'copy':
        if (record.count > 0) this.index.put(runOf(record, batch))
        return
      case 'truncate-suffix':
        this.index.cutAfter(record.index)
        return
      case 'truncate-prefix':
        this.index.cutUpTo(record.index)
        this.base = Math.max(this.base, record.index)
        this.baseSegment = moved(this.baseSegment, batch.segment)
        return
      case 'state':
        this.state = record.state
        this.stateSegment = moved(this.stateSegment, batch.segment)
        return
      case 'drop':
        this.#release()
        return
    }
  }

  /** Forgets pending writes: at start-up, or after they were rejected. */
  resetWaiting(): void {
    this.baseWaiting = this.base
    this.lastWaiting = this.lastIndex
  }

  #release(): void {
    this.index.cutAfter(0)
    this.base = 0
    this.state = undefined
    this.baseSegment = moved(this.baseSegment, undefined)
    this.stateSegment = moved(this.stateSegment, undefined)
  }

  /** Returns the first missing index, or undefined if the stream has no gap. */
  firstGap(): number | undefined {
    let expected = this.base + 1
    for (const run of this.index.runs) {
      if (run.first !== expected) return expected
      expected = run.last + 1
    }
    return undefined
  }
}

function runOf(record: Extract<LogRecord, { type: 'append' | 'copy' }>, batch: BatchLocation): Run {
  assert(record.first >= 1, `stream ${record.stream}: records are counted from 1, not ${record.first}`)
  const location = {
    segment: batch.segment,
    batchAt: batch.at,
    batchBytes: batch.bytes,
    itemsAt: record.at,
    first: record.first,
    count: record.count,
    bytes: record.bytes,
  }
  return { first: record.first, last: record.first + record.count - 1, location }
}

/** Moves a stream value between segments. Like a run, it keeps its segment live. */
function moved(from: Segment | undefined, to: Segment | undefined): Segment | undefined {
  if (from) from.live--
  if (to) to.live++
  return to
}
