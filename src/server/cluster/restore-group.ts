import type {
  Entry,
  Epoch,
  LogIndex,
  RecoveredState,
  ReplicatedStateMachine,
} from '../../protocols/consensus/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import type { SnapshotStore } from '../storage/internal.ts'
import { decodeEntry } from './entry-codec.ts'
import { checkDigest, type LoadableMachine, recoverGroup } from './recovery.ts'

/** A group's storage and state machine, for offline tools. */
export interface StoredGroup<Output> {
  readonly stream: string
  readonly snapshots: SnapshotStore
  readonly machine: ReplicatedStateMachine<Output> & {
    /** Ends the lost group's sessions, and advances counters past every value that it may have issued. */
    beginAfterRestore(entry: Entry, out: Output): void
  }
  /** Receives the output of the replayed entries. */
  readonly output: Output
}

export interface GroupRestoreSetup<Output> extends StoredGroup<Output> {
  readonly wal: WriteAheadLog
  /** Returns an epoch that the lost group cannot have reached, given the last epoch in its backup. */
  readonly epochAfter: (lastEpoch: number) => number
  /** Returns the hard state of a log that begins after this entry. */
  readonly stateAfter: (entry: Entry) => Uint8Array
  /** Returns the entries that follow the log, for a protocol that keeps its latest ones in the journal. */
  readonly entriesAfterLog: (recovered: RecoveredState) => readonly Entry[]
  /**
   * True if the old snapshots and log are the only copy. The new snapshot is then loaded before it replaces them, which
   * takes twice the memory of the state.
   */
  readonly isInPlace?: boolean
  /** Changes the state after `beginAfterRestore`, before it is written. */
  readonly amend?: (entry: Entry) => void
  /** Resolves once the data that the machine stores outside the log is durable. */
  readonly besideDurable?: () => Promise<void>
}

/**
 * The index advances with the epoch, because a client that saw an index of the lost group waits for it in the new one.
 */
const ENTRIES_PER_EPOCH = 2 ** 17
const READ_BYTES = 1 << 20

/**
 * Turns one member's data into the start of a new group. Writes the whole state as a snapshot and discards the old log,
 * including its member list.
 */
export async function restoreGroup<Output>(setup: GroupRestoreSetup<Output>): Promise<void> {
  const { wal, snapshots, machine, output, epochAfter, stateAfter } = setup
  const stream = wal.stream(setup.stream, 'consensus')
  const recovered = await recoverGroup({ machine, snapshots, wal }, stream, false)
  const { snapshotIndex, snapshotEpoch, snapshotLeaseMs, lastIndex } = recovered
  for (let next = snapshotIndex + 1; next <= lastIndex; )
    for (const record of await stream.read(next, lastIndex, READ_BYTES)) {
      const entry = decodeEntry(next++, record)
      if (entry.type === 'data') machine.apply(entry, output)
    }
  const tail = setup.entriesAfterLog(recovered)
  for (const entry of tail) if (entry.type === 'data') machine.apply(entry, output)
  const lastEntry = tail.at(-1) ?? recovered.lastEntry
  const epoch = epochAfter(lastEntry?.epoch ?? snapshotEpoch) as Epoch
  const index = Math.max(lastIndex + tail.length + 1, epoch * ENTRIES_PER_EPOCH) as LogIndex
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
  setup.amend?.(entry)
  const info = { index, epoch, leaseMs, level: machine.level, digest: machine.digest() }
  await snapshots.write(info, machine.snapshot(), async (readBack) => {
    await setup.besideDurable?.()
    if (!setup.isInPlace) return
    await readBack(machine.restore())
    checkDigest(machine, info, setup.stream)
  })
  const state = stateAfter(entry)
  await new Promise<void>((resolve, reject) =>
    stream.write({ state, truncateUpTo: index }, (error) => (error ? reject(error) : resolve())),
  )
}

/** Loads a group that `restoreGroup` has written, as a server does at its start. Rejects as that start would. */
export async function checkRestoredGroup(
  wal: WriteAheadLog,
  {
    stream,
    snapshots,
    machine,
  }: Pick<StoredGroup<never>, 'stream' | 'snapshots'> & { readonly machine: LoadableMachine },
): Promise<void> {
  await recoverGroup({ machine, snapshots, wal }, wal.stream(stream, 'consensus'), false)
}
