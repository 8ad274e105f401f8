import { isFenbuError, type Timers } from '../base/index.ts'
import type { Entry, ReplicatedStateMachine } from '../consensus/index.ts'
import type { LogStream, SnapshotStore } from '../storage/index.ts'
import { isCapacityError } from './entry-writer.ts'
import type { ReplicaOptions } from './replica-options.ts'
import { SnapshotThrottle } from './snapshot-throttle.ts'

/**
 * By so many snapshots a peer may fall behind while it installs one. Loading a large state takes several times as long as writing
 * it: a peer that found the entries after it gone each time would never catch up.
 */
const SNAPSHOTS_BEHIND_MAX = 3

type AppliedEntry = Pick<Entry, 'index' | 'epoch' | 'leaseMs'>

export interface SnapshotterOwner {
  readonly timers: Timers
  failed(error: unknown): void
  /** Entries up to this one are in a snapshot, and no longer in the log. */
  freed(upTo: number): void
  /** Resolves once what the machine keeps beside the log, and a snapshot refers to, is durable. */
  readonly besideDurable?: (() => Promise<void>) | undefined
}

/** Decides when a replica writes a snapshot, and lets go of the entries that it covers. One at a time. */
export class Snapshotter {
  readonly #machine: Pick<ReplicatedStateMachine<never>, 'snapshot' | 'digest' | 'level'>
  readonly #snapshots: SnapshotStore
  readonly #stream: LogStream
  readonly #options: Required<ReplicaOptions>
  readonly #keepsTail: boolean
  readonly #owner: SnapshotterOwner
  /** The last entries of the snapshots after which the log is still there, oldest first. */
  #covered: number[]
  /** The last entries of the newest snapshots that peers were sent. */
  #sent: (number | undefined)[] = []
  #bytes = 0
  #entries = 0
  #lastApplied: AppliedEntry | undefined
  #writing: Promise<void> | undefined
  /** Of the snapshot that is being written. */
  #throttle: SnapshotThrottle | undefined
  readonly #waitingForDisk: {
    readonly index: number
    readonly resolve: () => void
    readonly reject: (error: unknown) => void
  }[] = []
  #stopped: unknown
  /** A snapshot covers the entries up to this one, and the log had no room to be told. 0 if there is none. */
  #refusedUpTo = 0

  /** `keepsTail`: entries are kept until the next snapshot, for peers that are a little behind. */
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

  /** Called when a write became durable: a snapshot may be waiting for its last entry. */
  written(): void {
    while (this.#waitingForDisk.length > 0 && this.#stream.durableIndex >= this.#waitingForDisk[0]!.index)
      this.#waitingForDisk.shift()!.resolve()
  }

  /** The newest snapshot is on its way to a peer, which will need the entries after it. */
  sent(): void {
    const index = this.#snapshots.latest?.index
    if (!this.#sent.includes(index)) this.#sent = [...this.#sent.slice(-SNAPSHOTS_BEHIND_MAX), index]
  }

  /** Resolves when no snapshot is being written. */
  async idle(): Promise<void> {
    this.#throttle?.lift()
    await this.#writing
  }

  /** A peer's snapshot took the place of everything up to `index`. */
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
    // What is kept beside the log stays until a snapshot no longer refers to it, and somebody may be waiting for that room.
    if (this.#owner.besideDurable) throttle.lift()
    const cursor = this.#machine.snapshot()
    const mayPublish = async (): Promise<void> => {
      await this.#durable(index)
      await this.#owner.besideDurable?.()
    }
    await this.#snapshots.write(info, cursor, mayPublish, (bytes) => throttle.nextSlice(bytes))
    const earlier = this.#keepsTail ? this.#covered.slice(-SNAPSHOTS_BEHIND_MAX) : []
    // Only the last of them, if none was sent.
    this.#covered = [...earlier.slice(earlier.findIndex((one) => this.#sent.includes(one))), index]
    if (this.#covered[0]! >= this.#stream.firstIndex) this.#truncateLog(this.#covered[0]!)
  }

  /** Asks again for what there was no room to write: entries that a snapshot covers are let go sooner or later. */
  retry(): void {
    // A log without room does not grow, and waits for the snapshot.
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

  /** Entries may be applied before they are durable here; a snapshot must not outlive an entry in it. */
  #durable(index: number): Promise<void> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped)
    if (this.#stream.durableIndex >= index) return Promise.resolve()
    return new Promise((resolve, reject) => {
      this.#waitingForDisk.push({ index, resolve, reject })
    })
  }

  /** A full disk is no reason to stop: the entries are still in the log, and the next budget tries again. */
  #report(error: unknown): void {
    if (this.#stopped === undefined && !isFenbuError(error, 'FILE_DISK_FULL')) this.#owner.failed(error)
  }
}
