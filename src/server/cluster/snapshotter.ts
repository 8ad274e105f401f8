import { isFenbuError, type Timers } from '../../platform/base/index.ts'
import type { Entry, ReplicatedStateMachine, SnapshotCursor } from '../../protocols/consensus/index.ts'
import type { LogStream } from '../storage/index.ts'
import type { SnapshotStore } from '../storage/internal.ts'
import { isCapacityError } from './entry-writer.ts'
import type { ReplicaOptions } from './replica-options.ts'
import { SnapshotThrottle } from './snapshot-throttle.ts'

/**
 * Number of snapshots by which a peer may fall behind while it installs one. Loading a large state takes several times
 * as long as writing it, so a peer would never catch up if the following entries were truncated each time.
 */
const SNAPSHOTS_BEHIND_MAX = 3
/** While the disk is low, a snapshot is due after this share of `snapshotAfterBytes`. */
const LOW_DISK_SHARE = 1 / 8

type AppliedEntry = Pick<Entry, 'index' | 'epoch' | 'leaseMs'>

export interface SnapshotterOwner {
  readonly timers: Timers
  failed(error: unknown): void
  /** Called when the entries up to `upTo` have been truncated from the log. */
  freed(upTo: number): void
  /** Resolves once the data that the machine stores outside the log, and that a snapshot refers to, is durable. */
  readonly besideDurable?: (() => Promise<void>) | undefined
}

/** Takes a replica's snapshots, one at a time, and truncates the log behind them. */
export class Snapshotter {
  readonly #machine: Pick<ReplicatedStateMachine<never>, 'snapshot' | 'digest' | 'level'>
  readonly #snapshots: SnapshotStore
  readonly #stream: LogStream
  readonly #options: Required<ReplicaOptions>
  readonly #keepsTail: boolean
  readonly #owner: SnapshotterOwner
  /** Last indexes of the snapshots whose following entries are still in the log, oldest first. */
  #covered: number[]
  /** Last indexes of the latest snapshots that were sent to peers. */
  #sent: (number | undefined)[] = []
  #bytes = 0
  #entries = 0
  /** Size of the last snapshot that this process wrote. */
  #snapshotBytes = 0
  #lastApplied: AppliedEntry | undefined
  #writing: Promise<void> | undefined
  /** Throttle of the snapshot that is being written. */
  #throttle: SnapshotThrottle | undefined
  readonly #waitingForDisk: {
    readonly index: number
    readonly resolve: () => void
    readonly reject: (error: unknown) => void
  }[] = []
  #stopped: unknown
  /** Index of a truncation that the log rejected for lack of capacity, or 0. */
  #refusedUpTo = 0

  /** With `keepsTail`, entries are kept until the next snapshot, for peers that lag a little. */
  constructor(
    machine: Pick<ReplicatedStateMachine<never>, 'snapshot' | 'digest' | 'level'>,
    snapshots: SnapshotStore,
    stream: LogStream,
    options: Required<ReplicaOptions>,
    keepsTail: boolean,
    owner: SnapshotterOwner,
  ) {
    this.#machine = machine
    this.#snapshots = snapshots
    this.#stream = stream
    this.#options = options
    this.#keepsTail = keepsTail
    this.#owner = owner
    this.#covered = [snapshots.latest?.index ?? 0]
  }

  /** Called after each applied entry. */
  applied(entry: Entry): void {
    this.#bytes += entry.data.length
    this.#entries++
    this.#lastApplied = entry
    this.#throttle?.logGrew(entry.data.length)
    if (this.#bytes < this.#options.snapshotAfterBytes && this.#entries < this.#options.snapshotAfterEntries)
      return
    this.snapshotNow()
  }

  /** Starts a snapshot of the applied state, unless one is being written or no entry was applied since the last. */
  snapshotNow(): void {
    this.#throttle?.lift()
    if (this.#writing || this.#stopped !== undefined || this.#entries === 0) return
    this.#bytes = 0
    this.#entries = 0
    this.#throttle = new SnapshotThrottle(this.#owner.timers)
    this.#writing = this.#write(this.#lastApplied!, this.#throttle)
      .catch((error) => this.#report(error))
      .finally(() => {
        this.#writing = undefined
        this.#throttle = undefined
      })
  }

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  /** Like `snapshotNow`, but also repeats an attempt that failed on a full disk. */
  snapshotAgain(): void {
    if (this.#lastApplied && this.#lastApplied.index > (this.#snapshots.latest?.index ?? 0))
      this.#entries ||= 1
    this.snapshotNow()
  }

  /** Called when a write became durable: a snapshot may be waiting for its last entry. */
  written(): void {
    while (this.#waitingForDisk.length > 0 && this.#stream.durableIndex >= this.#waitingForDisk[0]!.index)
      this.#waitingForDisk.shift()!.resolve()
  }

  /** Called when the latest snapshot is sent to a peer, which will need the entries after it. */
  sent(): void {
    const index = this.#snapshots.latest?.index
    if (!this.#sent.includes(index)) this.#sent = [...this.#sent.slice(-SNAPSHOTS_BEHIND_MAX), index]
  }

  /** Resolves when no snapshot is being written. */
  async idle(): Promise<void> {
    this.#throttle?.lift()
    await this.#writing
  }

  /** Called when a peer's snapshot has replaced everything up to `index`. */
  replaced(index: number): void {
    this.#covered = [index]
    this.#refusedUpTo = 0
    this.#bytes = 0
    this.#entries = 0
  }

  stop(error: unknown): void {
    this.#stopped = error
    this.#throttle?.lift()
    for (const waiting of this.#waitingForDisk.splice(0)) waiting.reject(error)
  }

  async #write(entry: AppliedEntry, throttle: SnapshotThrottle): Promise<void> {
    const { index, epoch, leaseMs } = entry
    const info = { index, epoch, leaseMs, level: this.#machine.level, digest: this.#machine.digest() }
    // Data outside the log is freed only when no snapshot refers to it, and writers may be waiting for that space.
    if (this.#owner.besideDurable) throttle.lift()
    const cursor = this.#machine.snapshot()
    const mayPublish = async (): Promise<void> => {
      await this.#durable(index)
      await this.#owner.besideDurable?.()
    }
    this.#snapshotBytes = 0
    const counted: SnapshotCursor = {
      next: (bytesMax) => {
        const chunk = cursor.next(bytesMax)
        this.#snapshotBytes += chunk?.length ?? 0
        return chunk
      },
      close: () => cursor.close(),
    }
    await this.#snapshots.write(info, counted, mayPublish, (bytes) => throttle.nextSlice(bytes))
    const earlier =
      this.#keepsTail && !this.#stream.isLowOnDisk ? this.#covered.slice(-SNAPSHOTS_BEHIND_MAX) : []
    // If none was sent, findIndex returns -1 and only the last one is kept.
    this.#covered = [...earlier.slice(earlier.findIndex((one) => this.#sent.includes(one))), index]
    if (this.#covered[0]! >= this.#stream.firstIndex) this.#truncateLog(this.#covered[0]!)
  }

  /** Retries a truncation that was rejected for lack of capacity, and frees the log early while the disk is low. */
  retry(): void {
    // An early snapshot must free more than it takes.
    const dueBytes = Math.max(this.#options.snapshotAfterBytes * LOW_DISK_SHARE, this.#snapshotBytes)
    if (this.#stream.isLowOnDisk && this.#bytes >= dueBytes) this.snapshotNow()
    // A full log does not grow, so it earns no credit, yet it waits for the snapshot.
    if (this.#throttle && this.#stream.refusal(this.#stream.maxRecordBytes)) this.#throttle.lift()
    if (this.#stopped === undefined && this.#refusedUpTo > 0) this.#truncateLog(this.#refusedUpTo)
  }

  #truncateLog(index: number): void {
    const ended = (error: unknown): void => {
      if (error === undefined) this.#owner.freed(index)
      else if (isCapacityError(error)) this.#refusedUpTo = Math.max(this.#refusedUpTo, index)
      else this.#owner.failed(error)
    }
    this.#refusedUpTo = 0
    try {
      this.#stream.write({ truncateUpTo: index }, ended)
    } catch (error) {
      ended(error)
    }
  }

  /** An entry may be applied before it is durable here. A snapshot is published only once its last entry is durable. */
  #durable(index: number): Promise<void> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped)
    if (this.#stream.durableIndex >= index) return Promise.resolve()
    return new Promise((resolve, reject) => {
      this.#waitingForDisk.push({ index, resolve, reject })
    })
  }

  /** A full disk is not fatal: the entries are still in the log, and the next threshold triggers another attempt. */
  #report(error: unknown): void {
    if (this.#stopped === undefined && !isFenbuError(error, 'FILE_DISK_FULL')) this.#owner.failed(error)
  }
}
