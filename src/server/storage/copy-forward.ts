import { assert } from '../../platform/base/index.ts'
import type { CopiedRun, CopyUnit } from './commit-queue.ts'
import { itemBytesAtMost, recordBytesAtMost } from './record-codec.ts'
import type { Run } from './run-index.ts'
import type { Segment } from './segment.ts'
import type { SegmentSet } from './segment-set.ts'
import type { StreamState } from './stream-state.ts'

/** Compaction gains nothing with fewer full segments. */
const FULL_SEGMENTS_MIN = 2

export interface CopyForwardEvents {
  streams(): Iterable<StreamState>
  readRun(run: Run): Promise<Uint8Array[]>
  push(copy: CopyUnit): void
  failed(error: unknown): void
}

/**
 * Log compaction: copies the live records of the oldest segment to the head, so that a slow stream does not keep the
 * files of other streams alive. It runs while more than half of the bytes in full segments are garbage. Each copied
 * byte then frees at least one, and the log stays within about twice its live size.
 */
export class CopyForward {
  readonly #segments: SegmentSet
  readonly #chunkBytes: number
  readonly #events: CopyForwardEvents
  #running: Promise<void> | undefined
  #stopped = false
  #copiedRecords = 0

  constructor(segments: SegmentSet, chunkBytes: number, events: CopyForwardEvents) {
    this.#segments = segments
    this.#chunkBytes = chunkBytes
    this.#events = events
  }

  get copiedRecords(): number {
    return this.#copiedRecords
  }

  /** Starts compaction if there is enough garbage. Called after each change. */
  consider(): void {
    if (this.#running || this.#stopped || !this.#isWorthIt()) return
    this.#running = this.#run()
      .catch((error) => this.#events.failed(error))
      .finally(() => {
        this.#running = undefined
      })
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#running
  }

  async #run(): Promise<void> {
    while (!this.#stopped && this.#isWorthIt()) {
      const oldest = this.#segments.all[0]!
      if (!(await this.#empty(oldest))) return
      // Otherwise this loop would never end.
      assert(this.#segments.all[0] !== oldest, `${oldest.path} was retired after its records were copied`)
    }
  }

  #isWorthIt(): boolean {
    const full = this.#segments.full
    if (full.length < FULL_SEGMENTS_MIN) return false
    let bytes = 0
    for (const segment of full) bytes += segment.bytes
    return this.#segments.liveBytes * 2 < bytes
  }

  /** Copies everything live out of a segment. Returns false if there was no space for the copies. */
  async #empty(segment: Segment): Promise<boolean> {
    for (const stream of [...this.#events.streams()]) {
      for await (const runs of this.#chunks(stream, segment)) {
        if (this.#stopped || !(await this.#copy(stream, runs))) return false
      }
      const holdsValues = stream.baseSegment === segment || stream.stateSegment === segment
      if (holdsValues && !(await this.#copy(stream, [], segment))) return false
    }
    return true
  }

  /**
   * Yields the stream's records in the segment, in chunks that leave room in a batch for other writes. Sizes include
   * the encoding overhead, which dominates for small records. An oversized record gets its own chunk.
   */
  async *#chunks(stream: StreamState, segment: Segment): AsyncGenerator<CopiedRun[]> {
    const runBytes = recordBytesAtMost(stream.nameBytes, [])
    let chunk: CopiedRun[] = []
    let bytes = 0
    // Looks up one run at a time: during a read, other runs may be truncated, and the file removed with the last one.
    for (let run = stream.index.firstIn(segment, 1); run; run = stream.index.firstIn(segment, run.last + 1)) {
      const items = await this.#events.readRun(run)
      for (const [i, item] of items.entries()) {
        const itemBytes = itemBytesAtMost(item)
        if (chunk.length > 0 && bytes + runBytes + itemBytes > this.#chunkBytes) {
          yield chunk
          chunk = []
          bytes = 0
        }
        const open = chunk.at(-1)
        bytes += itemBytes
        if (open && open.location === run.location) {
          open.items.push(item)
        } else {
          chunk.push({ location: run.location, first: run.first + i, items: [item] })
          bytes += runBytes
        }
      }
    }
    if (chunk.length > 0) yield chunk
  }

  /** Resolves with false if the log has no room, or failed. */
  #copy(stream: StreamState, runs: CopiedRun[], valuesIn?: Segment): Promise<boolean> {
    let bytes = valuesIn ? 2 * recordBytesAtMost(stream.nameBytes, []) + (stream.state?.length ?? 0) : 0
    for (const { items } of runs) {
      bytes += recordBytesAtMost(stream.nameBytes, items)
      this.#copiedRecords += items.length
    }
    return new Promise((resolve) => {
      this.#events.push({ stream, runs, valuesIn, bytes, done: (error) => resolve(!error) })
    })
  }
}
