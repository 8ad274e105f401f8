import type { Entry, Epoch, LogIndex, ReplicatedStateMachine } from '../consensus/index.ts'
import type { SnapshotStore, WriteAheadLog } from '../storage/index.ts'
import { decodeEntry } from './entry-codec.ts'
import { recoverGroup } from './recovery.ts'

/** What a group is made of on disk, for whoever works on it while no server does. */
export interface StoredGroup<Output> {
  readonly stream: string
  readonly snapshots: SnapshotStore
  readonly machine: ReplicatedStateMachine<Output> & {
    /** Ends what clients hold of the lost group, and moves what it counts past all that this may have given. */
    beginAfterRestore(entry: Entry, out: Output): void
  }
  /** Hears again what the entries since the last snapshot did. */
  readonly output: Output
}

export interface GroupRestoreSetup<Output> extends StoredGroup<Output> {
  readonly wal: WriteAheadLog
  /** An epoch that the lost group has not reached, whose copy ends with an entry of `lastEpoch`. */
  readonly epochAfter: (lastEpoch: number) => number
  /** The log's own state for a group that begins behind this entry. */
  readonly stateAfter: (entry: Entry) => Uint8Array
}

/** Indices leap with the epoch: a reader who has seen one of the lost group waits for it at the new one. */
const ENTRIES_PER_EPOCH = 2 ** 17
const READ_BYTES = 1 << 20

/**
 * Makes what one member of a group has on its disk the beginning of a new group: all of it becomes a snapshot, behind which
 * nothing of the old log is left, least of all its members.
 */
export async function restoreGroup<Output>(setup: GroupRestoreSetup<Output>): Promise<void> {
  const { wal, snapshots, machine, output, epochAfter, stateAfter } = setup
  const stream = wal.stream(setup.stream, 'consensus')
  const { snapshotIndex, snapshotEpoch, snapshotLeaseMs, lastIndex, lastEntry } = await recoverGroup(
    { machine, snapshots },
    stream,
    false,
  )
  for (let next = snapshotIndex + 1; next <= lastIndex; )
    for (const record of await stream.read(next, lastIndex, READ_BYTES)) {
      const entry = decodeEntry(next++, record)
      if (entry.type === 'data') machine.apply(entry, output)
    }
  const epoch = epochAfter(lastEntry?.epoch ?? snapshotEpoch) as Epoch
  const index = Math.max(lastIndex + 1, epoch * ENTRIES_PER_EPOCH) as LogIndex
  const leaseMs = lastEntry?.leaseMs ?? snapshotLeaseMs
  const entry: Entry = {
    type: 'empty',
    index,
    epoch,
    wallMs: lastEntry?.wallMs ?? 0,
    leaseMs,
    data: new Uint8Array(0),
  }
  machine.beginAfterRestore(entry, output)
  const info = { index, epoch, leaseMs, level: machine.level, digest: machine.digest() }
  await snapshots.write(info, machine.snapshot(), async () => undefined)
  const state = stateAfter(entry)
  await new Promise<void>((resolve, reject) =>
    stream.write({ state, truncateUpTo: index }, (error) => (error ? reject(error) : resolve())),
  )
}
