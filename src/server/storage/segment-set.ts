import { assert, type FenbuError, isFenbuError, type Timer, type World } from '../../platform/base/index.ts'
import type { StreamPriority } from './commit-queue.ts'
import { type StorageErrorCode, storageError } from './errors.ts'
import type { ResolvedWriteAheadLogOptions } from './options.ts'
import type { RecoveredLog } from './recovery.ts'
import { createSegment, type Segment } from './segment.ts'

/** Poll interval for free space while there is too little, in ms. */
const SPACE_CHECK_MS = 1000
/** Consensus streams are rejected too when fewer batches than this fit into the active segment. */
const RESERVED_BATCHES = 2
/** Segments that only consensus and copies may still use. */
const RESERVED_SEGMENTS = 3
/** Disk space that not even consensus may use, in segments. The snapshots that free the log need it, and so does a restart. */
const UNTOUCHED_SEGMENTS = 2
/** At most one part in four of a log may be live. Compaction needs the rest to keep up. */
const LIVE_SHARE = 4

/** The reason why no further segment should be created. */
interface Shortage {
  readonly code: 'STORAGE_DISK_FULL' | 'STORAGE_LOG_FULL'
  readonly message: string
  /** True if not even the reserve allows another segment. */
  readonly hard: boolean
}

export interface SegmentSetEvents {
  /** Sequence number of the last durable batch, for the header of a new segment. */
  durableUpTo(): number
  failed(error: unknown): void
}

/**
 * The segment files of a log: the full ones that are still needed, the active one, and a spare. It enforces the space
 * limits.
 */
export class SegmentSet {
  readonly #events: SegmentSetEvents
  readonly #world: Pick<World, 'files' | 'timers'>
  readonly #folder: string
  readonly #logId: Uint8Array
  readonly #options: ResolvedWriteAheadLogOptions
  readonly #segments: Segment[]
  /** Segments that are no longer needed, but whose files still exist. */
  readonly #retired: Segment[] = []
  #active: Segment
  #firstSegment: number
  #making: Promise<void> | undefined
  #shortage: Shortage | undefined
  #recheck: Timer | undefined
  #closed = false
  /** Size of new segments: the configured one, or larger if an existing batch must fit when it is copied. */
  readonly segmentBytes: number

  constructor(
    world: Pick<World, 'files' | 'timers'>,
    folder: string,
    recovered: Pick<RecoveredLog, 'logId' | 'segments' | 'active'>,
    options: ResolvedWriteAheadLogOptions,
    events: SegmentSetEvents,
  ) {
    this.#world = world
    this.#folder = folder
    this.#logId = recovered.logId
    this.#segments = recovered.segments
    this.#active = recovered.active
    this.#firstSegment = recovered.segments[0]!.id
    this.#options = options
    this.#events = events
    this.segmentBytes = Math.max(options.segmentBytes, bytesToHold(recovered.segments))
  }

  get active(): Segment {
    return this.#active
  }

  /** The oldest segment that recovery needs; goes into every batch. */
  get firstSegment(): number {
    return this.#firstSegment
  }

  get all(): readonly Segment[] {
    return this.#segments
  }

  /** The segments before the active one. */
  get full(): readonly Segment[] {
    return this.#segments.slice(0, this.#segments.indexOf(this.#active))
  }

  /** Bytes of all files, also of those that are about to be removed. */
  get bytes(): number {
    return sum([...this.#segments, ...this.#retired], (segment) => segment.bytes)
  }

  get liveBytes(): number {
    return sum(this.#segments, (segment) => segment.liveBytes)
  }

  /** True while the log is using the disk's reserve. */
  get isLowOnDisk(): boolean {
    return this.#shortage?.code === 'STORAGE_DISK_FULL'
  }

  /** Returns the error with which a write would be rejected now for lack of space. */
  refusal(priority: StreamPriority, waitingBytes: number): FenbuError<StorageErrorCode> | undefined {
    const shortage = this.#shortage
    if (!shortage) return undefined
    const room = this.#active.roomBytes - waitingBytes
    if (
      priority === 'consensus' &&
      (!shortage.hard || room >= RESERVED_BATCHES * this.#options.maxBatchBytes)
    )
      return undefined
    return storageError(shortage.code, shortage.message)
  }

  /**
   * Switches to the next segment, waiting for its creation if necessary. Returns an error if there is no space for one.
   * Writes that free space may exceed `maxLogBytes` by one segment, because a full log must still accept truncations.
   */
  async roll(freesSpace: boolean): Promise<FenbuError<StorageErrorCode> | undefined> {
    if (!this.#spare) {
      this.prepare()
      await this.#making
    }
    if (!this.#spare && freesSpace && this.#mayExceed) {
      this.#finishMaking(this.#create())
      await this.#making
    }
    if (this.#spare) {
      this.#active = this.#spare
      this.prepare()
      return undefined
    }
    assert(this.#shortage, 'a segment is created unless space is short')
    return storageError(this.#shortage.code, this.#shortage.message)
  }

  /** Creates the spare segment, unless it exists. */
  prepare(): void {
    if (this.#making || this.#closed || this.#spare) return
    this.#finishMaking(this.#make())
  }

  /**
   * Retires the oldest segments that have no live records. Their files are removed once a durable batch records that.
   */
  retire(): void {
    while (this.#segments[0] !== this.#active && this.#segments[0]!.live === 0)
      this.#retired.push(this.#segments.shift()!)
    this.#firstSegment = this.#segments[0]!.id
  }

  get hasRetired(): boolean {
    return this.#retired.length > 0
  }

  /** Removes the files of retired segments below `firstSegment`, the value in a durable batch. */
  async remove(firstSegment: number): Promise<void> {
    while (this.#retired.length > 0 && this.#retired[0]!.id < firstSegment) {
      const segment = this.#retired.shift()!
      await segment.file.close()
      await this.#world.files.remove(segment.path)
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#recheck?.cancel()
    await this.#making
    for (const segment of [...this.#segments, ...this.#retired]) await segment.file.close()
  }

  get #mayExceed(): boolean {
    return this.#shortage?.code === 'STORAGE_LOG_FULL' && this.bytes <= this.#options.maxLogBytes
  }

  get #spare(): Segment | undefined {
    return this.#segments[this.#segments.indexOf(this.#active) + 1]
  }

  /** Checks the free space, and creates the spare segment if there is none. */
  async #make(): Promise<void> {
    this.#shortage = await this.#findShortage()
    if (!this.#shortage?.hard && !this.#spare) await this.#create()
    if (this.#shortage && !this.#closed) this.#scheduleSpaceCheck()
  }

  async #create(): Promise<void> {
    const header = {
      logId: this.#logId,
      segment: this.#segments.at(-1)!.id + 1,
      bytes: this.segmentBytes,
      durableUpTo: this.#events.durableUpTo(),
      firstSegment: this.#firstSegment,
    }
    try {
      this.#segments.push(await createSegment(this.#world.files, this.#folder, header))
    } catch (error) {
      if (!isFenbuError(error, 'FILE_DISK_FULL')) throw error
      this.#shortage = {
        code: 'STORAGE_DISK_FULL',
        message: `${this.#shownFolder}: ${error.message}; free space on its disk`,
        hard: true,
      }
    }
  }

  async #findShortage(): Promise<Shortage | undefined> {
    return this.#findLogShortage() ?? (await this.#findDiskShortage())
  }

  #findLogShortage(): Shortage | undefined {
    const { maxLogBytes } = this.#options
    const left = Math.floor((maxLogBytes - this.bytes) / this.segmentBytes)
    if (left >= RESERVED_SEGMENTS && this.liveBytes * LIVE_SHARE <= maxLogBytes) return undefined
    const message = `${this.#shownFolder}: the log has ${this.bytes} bytes, ${Math.ceil(this.liveBytes)} of them live; maxLogBytes is ${maxLogBytes}; raise it (--max-log-bytes), or truncate records`
    return { code: 'STORAGE_LOG_FULL', message, hard: left < 1 }
  }

  async #findDiskShortage(): Promise<Shortage | undefined> {
    const { minFreeBytes } = this.#options
    const left = (await this.#world.files.freeBytes(this.#folder)) - this.segmentBytes
    if (left >= minFreeBytes) return undefined
    const message = `${this.#shownFolder}: a new segment would leave ${left} bytes free; minFreeBytes is ${minFreeBytes} (--min-free-bytes); free space on its disk`
    const untouchedBytes = Math.min(UNTOUCHED_SEGMENTS * this.segmentBytes, minFreeBytes / 2)
    return { code: 'STORAGE_DISK_FULL', message, hard: left < untouchedBytes }
  }

  get #shownFolder(): string {
    return this.#world.files.fullPath(this.#folder)
  }

  #scheduleSpaceCheck(): void {
    this.#recheck?.cancel()
    this.#recheck = this.#world.timers.after(SPACE_CHECK_MS, () => this.#checkSpace())
  }

  #checkSpace(): void {
    if (this.#making || this.#closed) return
    this.#finishMaking(this.#make())
  }

  #finishMaking(making: Promise<void>): void {
    this.#making = making
      .catch((error) => this.#events.failed(error))
      .finally(() => {
        this.#making = undefined
      })
  }
}

/** Smallest segment size that can hold any batch of these segments. */
function bytesToHold(segments: readonly Segment[]): number {
  const largest = segments.reduce((most, { largestBatchBytes }) => Math.max(most, largestBatchBytes), 0)
  return Math.ceil((largest + BATCH_SLACK_BYTES) / BLOCK_BYTES) * BLOCK_BYTES
}

/** Allowance for the header, the sync marker and the overestimate of a record with the longest stream name. */
const BATCH_SLACK_BYTES = 2048
const BLOCK_BYTES = 4096

function sum(segments: readonly Segment[], of: (segment: Segment) => number): number {
  return segments.reduce((total, segment) => total + of(segment), 0)
}
