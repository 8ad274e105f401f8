import {
  assert,
  type Clock,
  errorMessage,
  type FenbuError,
  type Timer,
  type Timers,
} from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { UserHook } from '../../platform/telemetry/shared.ts'
import { BatchBuilder } from './batch-builder.ts'
import { type BatchPosition, beginBatch, finishBatch } from './batch-codec.ts'
import { CommitQueue, type CommitUnit, type CopyUnit, type StreamPriority } from './commit-queue.ts'
import { type StorageErrorCode, storageError } from './errors.ts'
import { PENDING_BYTES_MAX, type ResolvedWriteAheadLogOptions } from './options.ts'
import type { LogRecord } from './record-codec.ts'
import { encodeSyncMarker } from './recovery.ts'
import { batchRoomOf } from './segment.ts'
import type { SegmentSet } from './segment-set.ts'
import type { BatchLocation } from './stream-state.ts'
import { SyncTimes } from './sync-times.ts'

const WRITE_END = new UserHook('the callback of a write')

/** Initial size of the buffer in which batches are built. It grows to the largest batch. */
const WRITER_BYTES = 1 << 20
/**
 * Idle time after which the log writes a sync marker, which records that the last batch is durable, in ms. Until then,
 * recovery takes damage to that batch for a torn write, and truncates it instead of reporting it.
 */
const MARK_AFTER_MS = 20

/** An encoded batch that is being written. */
interface Batch {
  readonly bytes: Uint8Array
  readonly position: BatchPosition
  readonly records: readonly LogRecord[]
  readonly units: readonly CommitUnit[]
  readonly copies: readonly CopyUnit[]
}

export interface GroupCommitEvents {
  /** A batch is durable. Called before the completion callbacks of its writes. */
  durable(records: readonly LogRecord[], location: BatchLocation): void
  /** A batch or sync marker that names this segment as the oldest needed is durable. */
  announced(firstSegment: number): void
  /** Units were rejected for lack of space, and none of their data was written. */
  refused(units: readonly CommitUnit[]): void
  failed(error: FenbuError<StorageErrorCode>): void
}

/**
 * Group commit: writes the pending units as batches, with one write and one fsync in flight. Writes that arrive
 * meanwhile share the next batch. No write completes before its fsync has returned. The first failure is final, because
 * the kernel may drop the dirty pages after a failed fsync and report the next one as a success.
 *
 * It writes three kinds of things:
 *
 * - A *unit* is one atomic write to a stream.
 * - A *copy* holds live records that compaction moves out of an old segment.
 * - A *sync marker* records that the last batch is durable, if no further batch follows soon and does so. Without it, recovery
 *   would take damage to that batch for an unfinished write, and cut off records that were acknowledged.
 */
export class GroupCommit {
  readonly syncTimes: SyncTimes
  readonly #segments: SegmentSet
  readonly #timers: Timers
  readonly #options: ResolvedWriteAheadLogOptions
  readonly #seed: number
  readonly #events: GroupCommitEvents
  readonly #queue = new CommitQueue()
  readonly #copies: CopyUnit[] = []
  readonly #writer: ByteWriter
  #sequence: number
  #running: Promise<void> | undefined
  #failure: FenbuError<StorageErrorCode> | undefined
  #closed = false
  #markerTimer: Timer | undefined
  /** True if the disk records that the last batch is durable, and which segments are needed. */
  #marked = true
  /** True if the run should write a sync marker once it has no batch to write. */
  #markerDue = false
  /** True if a copy left no room for the pending unit in the last batch. The unit then goes first. */
  #passedOver = false

  constructor(
    segments: SegmentSet,
    { timers, clock }: { readonly timers: Timers; readonly clock?: Clock },
    options: ResolvedWriteAheadLogOptions,
    seed: number,
    sequence: number,
    events: GroupCommitEvents,
  ) {
    this.#segments = segments
    this.#timers = timers
    this.syncTimes = new SyncTimes(clock)
    this.#options = options
    this.#seed = seed
    this.#sequence = sequence
    this.#events = events
    this.#writer = new ByteWriter(WRITER_BYTES)
  }

  /** Sequence number of the last durable batch. */
  get durableUpTo(): number {
    return this.#sequence
  }

  get waitingBytes(): number {
    return this.#queue.bytes
  }

  /** Size of the largest unit that is accepted, in bytes. */
  get maxUnitBytes(): number {
    return this.#options.maxBatchBytes
  }

  get failure(): FenbuError<StorageErrorCode> | undefined {
    return this.#failure
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /**
   * Returns the error with which a write of this size would be rejected now. A write that only truncates needs no
   * space.
   */
  refusal(
    bytes: number,
    priority: StreamPriority,
    addsRecords: boolean,
  ): FenbuError<StorageErrorCode> | undefined {
    const { maxBatchBytes } = this.#options
    if (this.#failure) return notExecuted(this.#failure)
    if (this.#closed) return storageError('STORAGE_CLOSED', 'the log was closed by this process')
    if (bytes > maxBatchBytes)
      return storageError('STORAGE_TOO_LARGE', `a write of ${bytes} bytes; maxBatchBytes is ${maxBatchBytes}`)
    if (this.#queue.bytes + bytes > PENDING_BYTES_MAX)
      return storageError(
        'STORAGE_OVERLOADED',
        `${this.#queue.bytes} bytes wait for the disk; the limit is ${PENDING_BYTES_MAX}`,
      )
    return addsRecords ? this.#segments.refusal(priority, this.#queue.bytes) : undefined
  }

  get isLowOnDisk(): boolean {
    return this.#segments.isLowOnDisk
  }

  push(unit: CommitUnit, priority: StreamPriority): void {
    this.#queue.push(unit, priority)
    this.#start()
  }

  pushCopy(copy: CopyUnit): void {
    if (this.#failure) {
      copy.done(this.#failure)
      return
    }
    assert(copy.bytes <= batchRoomOf(this.#segments.segmentBytes), 'a copy fits into a segment')
    this.#copies.push(copy)
    this.#start()
  }

  /** Schedules a sync marker that records which segments are needed, unless a batch does so first. */
  announce(): void {
    this.#marked = false
    if (!this.#running) this.#scheduleMarker()
  }

  /** Stops accepting writes, commits the pending ones, and writes a sync marker. */
  async close(): Promise<void> {
    this.#closed = true
    this.#markerTimer?.cancel()
    await this.#running
    if (!this.#failure && !this.#marked) {
      this.#markerDue = true
      this.#start()
      await this.#running
    }
    this.#markerTimer?.cancel()
  }

  /** Fails the log permanently. Also called when another part of the log sees a disk error. */
  fail(cause: unknown, suspect = 'the disk'): void {
    if (this.#failure) return
    const why = errorMessage(cause)
    this.#failure = storageError(
      'STORAGE_FAILED',
      `the log failed and accepts no more writes: ${why}; stop this node, check ${suspect}, start it again`,
      { cause },
    )
    try {
      this.#events.failed(this.#failure)
    } finally {
      this.#complete(this.#queue.takeAll(), notExecuted(this.#failure))
      this.#complete(this.#copies.splice(0), this.#failure)
    }
  }

  /**
   * Calls every completion callback, even if one throws, because a skipped caller would wait for ever. A callback that
   * throws fails the log: its owner's state is unknown.
   */
  #complete(waiting: readonly (CommitUnit | CopyUnit)[], error?: FenbuError): void {
    const thrown: unknown[] = []
    for (const { done } of waiting)
      try {
        WRITE_END.watch(done(error))
      } catch (cause) {
        thrown.push(cause)
      }
    if (thrown.length > 0) this.fail(thrown[0], 'the callback of the write')
  }

  #start(): void {
    if (this.#running || this.#failure) return
    this.#markerTimer?.cancel()
    this.#running = this.#run()
  }

  /** Writes batches and sync markers, one at a time, until nothing is pending. */
  async #run(): Promise<void> {
    try {
      for (;;) {
        // One microtask passes first, so that callers that were just completed, or that write several times in a row, share
        // the batch.
        await undefined
        if (this.#failure) break

        if (!this.#queue.isEmpty || this.#copies.length > 0) await this.#commitNext()
        else if (this.#markerDue) await this.#writeMarker()
        else break
      }
    } catch (error) {
      this.fail(error)
    } finally {
      // Reset synchronously after the last check of the queue, so that the next write starts a new run.
      this.#running = undefined
      if (!this.#marked && !this.#closed) this.#scheduleMarker()
    }
  }

  /** Writes and syncs one batch, and then completes its writes. If nothing fits, it starts a new segment instead. */
  async #commitNext(): Promise<void> {
    const segment = this.#segments.active
    const batch = this.#build()
    if (!batch) return this.#roll()

    const at = segment.end
    try {
      assert(segment.hasRoomFor(batch.bytes.length), `${segment.path} has room for the batch`)
      this.syncTimes.started()
      await segment.file.writeDurably(at, batch.bytes)
      this.syncTimes.ended()
    } catch (cause) {
      this.#failBatch(batch, cause)
      return
    }
    assert(batch.position.sequence === this.#sequence + 1, 'one batch at a time')
    this.#sequence = batch.position.sequence
    segment.end = at + batch.bytes.length
    this.#marked = false

    // The streams learn where their records are before any writer is completed, because a writer may read them at once.
    try {
      this.#events.durable(batch.records, { segment, at, bytes: batch.bytes.length })
      this.#events.announced(batch.position.firstSegment)
    } catch (cause) {
      this.#failBatch(batch, cause)
      return
    }

    this.#complete(batch.copies)
    this.#complete(batch.units)
  }

  /** Fills a batch; undefined if the active segment has no room for what is next. */
  #build(): Batch | undefined {
    const room = this.#segments.active.batchRoomBytes
    const copies = this.#takeCopies(room)
    const copiedBytes = copies[0]?.bytes ?? 0
    const units = this.#queue.take(Math.min(this.#options.maxBatchBytes, room) - copiedBytes)
    this.#passedOver = copiedBytes > 0 && units.length === 0 && !this.#queue.isEmpty
    if (copies.length + units.length === 0) return undefined

    beginBatch(this.#writer)
    const builder = new BatchBuilder(this.#writer)
    for (const copy of copies) builder.addCopy(copy)
    for (const unit of units) builder.addUnit(unit)
    builder.finish()

    const position = this.#nextPosition('batch')
    const bytes = finishBatch(this.#writer, position, builder.records.length, this.#seed)
    return { bytes, position, records: builder.records, units, copies }
  }

  /** Takes at most one copy for each batch, so that compaction and ordinary writes do not starve each other. */
  #takeCopies(room: number): CopyUnit[] {
    if (this.#passedOver) return []

    const copy = this.#copies[0]
    return copy && copy.bytes <= room ? this.#copies.splice(0, 1) : []
  }

  #nextPosition(kind: BatchPosition['kind']): BatchPosition {
    return {
      kind,
      segment: this.#segments.active.id,
      sequence: this.#sequence + 1,
      durableUpTo: this.#sequence,
      firstSegment: this.#segments.firstSegment,
    }
  }

  /** Starts the next segment. If the disk has no space for it, all pending writes are rejected, but the log does not fail. */
  async #roll(): Promise<void> {
    const { active } = this.#segments
    // No unit is larger than an empty segment. Otherwise this would roll from segment to segment for ever.
    assert(
      !active.isFresh || active.bytes < this.#segments.segmentBytes,
      `${active.path} is empty, but no pending write fits into it`,
    )

    this.syncTimes.started()
    const shortage = await this.#segments.roll(!this.#queue.addsRecords)
    this.syncTimes.rolled()
    if (!shortage) return

    const refused = this.#queue.takeAll()
    this.#events.refused(refused)
    this.#complete(refused, shortage)
    this.#complete(this.#copies.splice(0), shortage)
  }

  #scheduleMarker(): void {
    this.#markerTimer?.cancel()
    this.#markerTimer = this.#timers.after(MARK_AFTER_MS, () => {
      this.#markerDue = true
      this.#start()
    })
  }

  async #writeMarker(): Promise<void> {
    this.#markerDue = false
    const { active } = this.#segments
    const position = this.#nextPosition('mark')
    this.syncTimes.started()
    await active.file.writeDurably(active.end, encodeSyncMarker(position, this.#seed))
    this.syncTimes.ended()

    // If a segment has become unneeded during the write, a further marker has to record that.
    this.#marked = position.firstSegment === this.#segments.firstSegment
    this.#events.announced(position.firstSegment)
  }

  #failBatch(batch: Batch, cause: unknown): void {
    try {
      this.fail(cause)
    } finally {
      this.#complete(batch.units, this.#failure)
      this.#complete(batch.copies, this.#failure)
    }
  }
}

function notExecuted(failure: FenbuError<StorageErrorCode>): FenbuError<StorageErrorCode> {
  return storageError(failure.code, failure.message, { cause: failure.cause, outcome: 'not-executed' })
}
