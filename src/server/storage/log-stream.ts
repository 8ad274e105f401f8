import { assert, type FenbuError } from '../../platform/base/index.ts'
import type { StreamPriority, StreamWrite, UnitWrite, WriteEnd } from './commit-queue.ts'
import { type StorageErrorCode, storageError } from './errors.ts'
import type { GroupCommit } from './group-commit.ts'
import { recordBytesAtMost } from './record-codec.ts'
import { readRuns } from './run-reader.ts'
import type { StreamState } from './stream-state.ts'

/** Largest single read from a file: large enough to amortise the call, small enough not to delay other work. */
const READ_BYTES_MAX = 1 << 20

/**
 * One sequence of records in the log, indexed from 1 without gaps, with a small state value. Indices removed by
 * `truncateSuffix` are reused; those removed by `truncatePrefix` are not.
 */
export class LogStream {
  readonly #state: StreamState
  readonly #priority: StreamPriority
  readonly #commit: GroupCommit
  readonly #seed: number
  #dropped = false

  constructor(state: StreamState, priority: StreamPriority, commit: GroupCommit, seed: number) {
    this.#state = state
    this.#priority = priority
    this.#commit = commit
    this.#seed = seed
  }

  get name(): string {
    return this.#state.name
  }

  /** Index of the first record kept; one above `lastIndex` if there is none. */
  get firstIndex(): number {
    return this.#state.baseWaiting + 1
  }

  /** Index of the last record, also if it still waits to be written. */
  get lastIndex(): number {
    return this.#state.lastWaiting
  }

  /** Index of the last record that is durable. */
  get durableIndex(): number {
    return this.#state.lastIndex
  }

  /** The state that was last made durable. */
  get state(): Uint8Array | undefined {
    return this.#state.state
  }

  /**
   * Size of the largest record that is accepted, in bytes: `maxBatchBytes` less the stream's name and about 20 bytes.
   */
  get maxRecordBytes(): number {
    return this.#commit.maxUnitBytes - bytesAtMost(this.#state.nameBytes, { records: [EMPTY] })
  }

  /** True while the log is using the disk's reserve, so that records should be truncated early. @internal */
  get isLowOnDisk(): boolean {
    return this.#commit.isLowOnDisk
  }

  /** Returns the error with which a write of this size would be rejected now, or undefined. */
  refusal(bytes: number): FenbuError<StorageErrorCode> | undefined {
    return this.#commit.refusal(bytes, this.#priority, true)
  }

  /**
   * Queues one unit; `end` is called once, without an error when it is durable, in the order of the writes of this
   * stream. Until then its byte arrays must not change. Throws, with nothing queued, `STORAGE_OVERLOADED`,
   * `STORAGE_TOO_LARGE`, `STORAGE_DISK_FULL`, `STORAGE_LOG_FULL`, `STORAGE_FAILED` or `STORAGE_CLOSED`.
   */
  write(write: StreamWrite, end: WriteEnd): void {
    const stream = this.#state
    const kept = write.truncateAfter ?? stream.lastWaiting
    assert(!this.#dropped, 'a dropped stream is not written to')
    assert(kept >= stream.baseWaiting && kept <= stream.lastWaiting, 'truncateAfter lies within the stream')
    this.#push(write, kept + 1, bytesAtMost(stream.nameBytes, write), end)
    stream.lastWaiting = kept + (write.records?.length ?? 0)
    stream.baseWaiting = Math.max(stream.baseWaiting, write.truncateUpTo ?? 0)
    stream.lastWaiting = Math.max(stream.lastWaiting, stream.baseWaiting)
  }

  /** Appends records; resolves with the index of the last one when all are durable. */
  append(records: readonly Uint8Array[]): Promise<number> {
    return this.#writeAsync({ records })
  }

  /** Removes the records above `index`, durably. */
  async truncateSuffix(index: number): Promise<void> {
    await this.#writeAsync({ truncateAfter: index })
  }

  /** Removes the records up to `index`, durably. The next appended record gets an index above it. */
  async truncatePrefix(index: number): Promise<void> {
    await this.#writeAsync({ truncateUpTo: index })
  }

  /** Removes the stream with its records and state. This object must not be used afterwards. */
  drop(): Promise<void> {
    this.#dropped = true
    return new Promise((resolve, reject) => {
      this.#push({ drop: true }, 1, bytesAtMost(this.#state.nameBytes, {}), (error) =>
        error ? reject(error) : resolve(),
      )
    })
  }

  /**
   * Reads durable records from index `from` up to `to`. Stops at `maxBytes`, but returns at least one. Throws
   * `STORAGE_NOT_KEPT` if record `from` does not exist, `STORAGE_CORRUPT` on a checksum mismatch, and `STORAGE_CLOSED`
   * if the log is closed during the read.
   */
  async read(from: number, to: number, maxBytes: number): Promise<Uint8Array[]> {
    const items: Uint8Array[] = []
    let bytes = 0
    while (from + items.length <= to) {
      // Looks the runs up for each read: meanwhile, records may be copied to another segment or truncated.
      const runs = this.#state.index.neighbours(from + items.length, to, Math.min(maxBytes, READ_BYTES_MAX))
      if (runs.length === 0) break
      if (this.#commit.isClosed)
        throw storageError('STORAGE_CLOSED', `stream ${this.name}: the log was closed by this process`)
      for (const item of await readRuns(runs, this.#seed)) {
        bytes += item.length
        if (items.length > 0 && bytes > maxBytes) return items
        items.push(item)
      }
    }
    if (items.length > 0) return items
    throw storageError(
      'STORAGE_NOT_KEPT',
      `stream ${this.name} has no record ${from}; it keeps ${this.firstIndex} to ${this.durableIndex}`,
    )
  }

  #writeAsync(write: StreamWrite): Promise<number> {
    return new Promise((resolve, reject) => {
      const last = (write.truncateAfter ?? this.lastIndex) + (write.records?.length ?? 0)
      this.write(write, (error) => (error ? reject(error) : resolve(last)))
    })
  }

  #push(write: UnitWrite, first: number, bytes: number, done: WriteEnd): void {
    const refusal = this.#commit.refusal(bytes, this.#priority, write.records !== undefined)
    if (refusal) throw refusal
    this.#commit.push({ stream: this.#state, write, first, bytes, done }, this.#priority)
  }
}

/** Upper bound of a unit's encoded size, in bytes. */
function bytesAtMost(name: Uint8Array, { state, truncateAfter, records, truncateUpTo }: StreamWrite): number {
  let bytes = recordBytesAtMost(name, records ?? NOTHING)
  if (state) bytes += recordBytesAtMost(name, NOTHING) + state.length
  if (truncateAfter !== undefined) bytes += recordBytesAtMost(name, NOTHING)
  if (truncateUpTo !== undefined) bytes += recordBytesAtMost(name, NOTHING)
  return bytes
}

const NOTHING: readonly Uint8Array[] = []
const EMPTY = new Uint8Array(0)
