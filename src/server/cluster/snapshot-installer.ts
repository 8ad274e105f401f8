import { assert } from '../../platform/base/index.ts'
import type { ReplicatedStateMachine, SnapshotPosition } from '../../protocols/consensus/index.ts'
import type { LogStream } from '../storage/index.ts'
import type { SnapshotStore } from '../storage/internal.ts'
import type { ArrivedSnapshot } from './group-peers.ts'
import type { LogWriter } from './log-writer.ts'
import { loadSnapshot } from './recovery.ts'
import type { Snapshotter } from './snapshotter.ts'

export interface InstallerSetup {
  readonly machine: Pick<ReplicatedStateMachine<never>, 'restore' | 'digest'>
  readonly snapshots: SnapshotStore
  readonly stream: LogStream
  readonly writes: Pick<LogWriter, 'push'>
  readonly snapshotter: Snapshotter
}

/** Replaces the log and the state with a peer's snapshot. The old ones stay valid until the snapshot is complete. */
export class SnapshotInstaller {
  readonly #setup: InstallerSetup
  /** The snapshot that is being offered to the log. */
  #arrived: ArrivedSnapshot | undefined

  constructor(setup: InstallerSetup) {
    this.#setup = setup
  }

  /**
   * Offers a snapshot through `notifyLog`. The log calls `install` synchronously, or else the snapshot is discarded.
   */
  async arrived(snapshot: ArrivedSnapshot, notifyLog: () => void): Promise<void> {
    this.#arrived = snapshot
    notifyLog()
    if (!this.#arrived) return
    this.#arrived = undefined
    await snapshot.arrival.discard()
    snapshot.release?.()
  }

  async install({ index }: SnapshotPosition): Promise<void> {
    const { machine, snapshots, snapshotter, stream } = this.#setup
    const wanted = this.#arrived
    assert(wanted?.position.index === index, `the snapshot of entry ${index} has arrived`)
    this.#arrived = undefined
    await snapshotter.idle()
    await snapshots.retain(wanted.arrival)
    await this.#emptyLog(index)
    await snapshots.adopt()
    await loadSnapshot(machine, snapshots, stream.name)
    wanted.release?.()
    snapshotter.replaced(index)
  }

  /** Discards the whole log, which resumes after `index`. */
  #emptyLog(index: number): Promise<void> {
    const { stream, writes } = this.#setup
    return new Promise((resolve) => {
      writes.push(() => ({ truncateAfter: stream.firstIndex - 1, truncateUpTo: index }), 0, resolve)
    })
  }
}
