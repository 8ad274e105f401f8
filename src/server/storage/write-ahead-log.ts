import { runDetached } from '../../platform/async-context/index.ts'
import {
  type AsyncClosable,
  assert,
  type FenbuError,
  type Files,
  type FolderLock,
  type World,
} from '../../platform/base/index.ts'
import { logSeed } from './batch-codec.ts'
import type { StreamPriority } from './commit-queue.ts'
import { CopyForward } from './copy-forward.ts'
import type { StorageErrorCode } from './errors.ts'
import { GroupCommit } from './group-commit.ts'
import { LogStream } from './log-stream.ts'
import { resolveWriteAheadLogOptions, type WriteAheadLogOptions } from './options.ts'
import type { LogRecord } from './record-codec.ts'
import { type RecoveredLog, recoverLog } from './recovery.ts'
import { readRuns } from './run-reader.ts'
import { createSegment, segmentIdOf } from './segment.ts'
import { LOG_ID_BYTES } from './segment-codec.ts'
import { SegmentSet } from './segment-set.ts'
import { type BatchLocation, StreamState } from './stream-state.ts'
import type { SyncStatistics } from './sync-times.ts'

/** The environment that a log needs: files, timers and randomness. With a clock, it measures its syncs. */
export type StorageWorld = Pick<World, 'files' | 'timers' | 'random'> & Partial<Pick<World, 'clock'>>

export interface WriteAheadLogStatus {
  readonly segments: number
  readonly bytes: number
  /** Approximate size of the records that are still needed, in bytes. */
  readonly liveBytes: number
  readonly waitingBytes: number
  /** Records moved out of old segments since the log was opened. */
  readonly copiedRecords: number
  /** Number of batches committed since the log was created. */
  readonly batches: number
  readonly syncs: SyncStatistics
}

/**
 * A write-ahead log that many streams of records share, such as consensus groups and queues, so that they share fsyncs.
 * It is not long-term storage: each user keeps its own snapshots or files, and truncates the records that those cover.
 * docs/internals/storage.md has the format, recovery and invariants.
 */
export class WriteAheadLog implements AsyncClosable {
  /** Free disk space below which bulk streams are refused. Components that keep files beside the log must leave it free too. */
  readonly reserveBytes: number
  readonly #lock: FolderLock
  readonly #seed: number
  readonly #streams: Map<string, StreamState>
  readonly #handles = new Map<string, LogStream>()
  readonly #segments: SegmentSet
  readonly #commit: GroupCommit
  readonly #copyForward: CopyForward
  #removing: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined
  /** Called once if the disk fails. The node must stop; recovery at the next start determines what was written. */
  onFailure: (error: FenbuError<StorageErrorCode>) => void = () => undefined

  private constructor(
    world: StorageWorld,
    folder: string,
    lock: FolderLock,
    recovered: RecoveredLog,
    options: Required<WriteAheadLogOptions>,
  ) {
    this.#lock = lock
    this.#seed = recovered.seed
    this.#streams = recovered.streams
    for (const stream of this.#streams.values()) stream.resetWaiting()
    this.#segments = new SegmentSet(world, folder, recovered, options, {
      durableUpTo: () => this.#commit.durableUpTo,
      failed: (error) => this.#commit.fail(error),
    })
    this.reserveBytes = options.minFreeBytes + this.#segments.segmentBytes
    this.#commit = new GroupCommit(this.#segments, world, options, this.#seed, recovered.sequence, {
      durable: (records, location) => this.#apply(records, location),
      announced: (firstSegment) => this.#remove(firstSegment),
      refused: () => {
        for (const stream of this.#streams.values()) stream.resetWaiting()
      },
      failed: (error) => runDetached(() => this.onFailure(error)),
    })
    this.#copyForward = new CopyForward(this.#segments, options.maxBatchBytes / 2, {
      streams: () => this.#streams.values(),
      readRun: (run) => readRuns([run], this.#seed),
      push: (copy) => this.#commit.pushCopy(copy),
      failed: (error) => this.#commit.fail(error),
    })
    this.#segments.prepare()
    this.#reclaimSpace()
  }

  /** True if `folder` exists and holds a log, even a damaged one. Changes nothing. */
  static async isIn(files: Files, folder: string): Promise<boolean> {
    return (await files.list(folder)).some((name) => segmentIdOf(name) !== undefined)
  }

  /**
   * Opens the log in `folder` and recovers all acknowledged writes, or creates a new log. Rejects with `FILE_LOCKED` if
   * a running process has it open, with `STORAGE_CORRUPT`, `STORAGE_FOREIGN` or `STORAGE_VERSION` if its files cannot
   * be trusted, and with another `FILE_…` error if the disk fails.
   */
  static async open(
    world: StorageWorld,
    folder: string,
    options: WriteAheadLogOptions = {},
  ): Promise<WriteAheadLog> {
    const resolved = resolveWriteAheadLogOptions(options)
    await world.files.makeFolder(folder)
    const lock = await world.files.lock(folder)
    try {
      const recovered =
        (await recoverLog(world.files, folder)) ?? (await makeLog(world, folder, resolved.segmentBytes))
      return new WriteAheadLog(world, folder, lock, recovered, resolved)
    } catch (error) {
      await lock.release()
      throw error
    }
  }

  /**
   * Returns the stream with this name, which its first write creates. `bulk` streams yield to `consensus` streams when
   * the disk is busy or nearly full.
   */
  stream(name: string, priority: StreamPriority = 'consensus'): LogStream {
    const present = this.#handles.get(name)
    if (present) return present
    let state = this.#streams.get(name)
    if (!state) {
      state = new StreamState(name)
      this.#streams.set(name, state)
    }
    const handle = new LogStream(state, priority, this.#commit, this.#seed)
    this.#handles.set(name, handle)
    return handle
  }

  /** Names of the streams that are not empty. */
  streamNames(): string[] {
    return [...this.#streams.values()].filter((stream) => !stream.isEmpty).map(({ name }) => name)
  }

  get failure(): FenbuError<StorageErrorCode> | undefined {
    return this.#commit.failure
  }

  /** The error with which even consensus streams are refused for lack of space, if they are. @internal */
  get spaceRefusal(): FenbuError<StorageErrorCode> | undefined {
    return this.#segments.refusal('consensus', 0)
  }

  /** Age of the sync that has not returned yet, or 0. */
  get pendingSyncMs(): number {
    return this.#commit.syncTimes.pendingMs
  }

  /** Rewrites and syncs the sync marker, so that a hung disk shows in `pendingSyncMs` while there are no writes. */
  probe(): void {
    if (!this.#closing) this.#commit.announce()
  }

  status(): WriteAheadLogStatus {
    return {
      segments: this.#segments.all.length,
      bytes: this.#segments.bytes,
      liveBytes: Math.round(this.#segments.liveBytes),
      waitingBytes: this.#commit.waitingBytes,
      copiedRecords: this.#copyForward.copiedRecords,
      batches: this.#commit.durableUpTo,
      syncs: this.#commit.syncTimes.statistics,
    }
  }

  /** Commits the pending writes and unlocks the directory. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    try {
      await this.#copyForward.stop()
      await this.#commit.close()
      await this.#removing
      await this.#segments.close()
    } finally {
      await this.#lock.release()
    }
  }

  #apply(records: readonly LogRecord[], location: BatchLocation): void {
    for (const record of records) {
      const stream = this.#streams.get(record.stream)
      assert(stream, `stream ${record.stream} was written to`)
      stream.apply(record, location)
      if (record.type === 'drop') this.#forget(record.stream)
    }
    this.#reclaimSpace()
  }

  /** Retires segments without live records, and starts compaction if that is worthwhile. */
  #reclaimSpace(): void {
    this.#segments.retire()
    if (this.#segments.hasRetired) this.#commit.announce()
    this.#copyForward.consider()
  }

  #forget(name: string): void {
    this.#streams.delete(name)
    this.#handles.delete(name)
  }

  #remove(firstSegment: number): void {
    if (!this.#segments.hasRetired) return
    this.#removing = this.#removing
      .then(() => this.#segments.remove(firstSegment))
      .catch((error) => this.#commit.fail(error))
  }
}

async function makeLog(world: StorageWorld, folder: string, segmentBytes: number): Promise<RecoveredLog> {
  const logId = new Uint8Array(LOG_ID_BYTES)
  for (let i = 0; i < LOG_ID_BYTES; i++) logId[i] = world.random.uint32()
  const header = { logId, segment: 1, bytes: segmentBytes, durableUpTo: 0, firstSegment: 1 }
  const first = await createSegment(world.files, folder, header)
  return {
    logId,
    seed: logSeed(logId),
    segments: [first],
    active: first,
    sequence: 0,
    firstSegment: 1,
    streams: new Map(),
  }
}
