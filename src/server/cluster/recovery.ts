import type { Entry, RecoveredState, ReplicatedStateMachine } from '../../protocols/consensus/index.ts'
import type { LogStream, WriteAheadLog } from '../storage/index.ts'
import type { SnapshotInfo, SnapshotStore } from '../storage/internal.ts'
import { decodeEntry } from './entry-codec.ts'
import { clusterError } from './errors.ts'
import { readLandmarks } from './landmarks.ts'
import { journalOf } from './log-writer.ts'

const JOURNAL_READ_BYTES = 256 * 1024

export type LoadableMachine = Pick<ReplicatedStateMachine<never>, 'restore' | 'digest'>

/**
 * Loads the latest snapshot into the machine and returns the state from which the replicated log resumes. Rejects with
 * `CLUSTER_STATE_DIFFERS`, `CLUSTER_LOG_MISSING` or a storage error.
 */
export async function recoverGroup(
  {
    machine,
    snapshots,
    wal,
  }: { readonly machine: LoadableMachine; readonly snapshots: SnapshotStore; readonly wal: WriteAheadLog },
  stream: LogStream,
  hasPeers: boolean,
): Promise<RecoveredState> {
  await snapshots.settle(stream.firstIndex - 1)
  const snapshot = await loadSnapshot(machine, snapshots, stream.name)
  const snapshotIndex = snapshot?.index ?? 0
  if (stream.firstIndex > snapshotIndex + 1 || (snapshotIndex > 0 && stream.state === undefined))
    throw clusterError(
      'CLUSTER_LOG_MISSING',
      `stream ${stream.name}: the log starts with entry ${stream.firstIndex}, the snapshot ends with ${snapshotIndex}`,
    )
  if (stream.lastIndex < snapshotIndex) await stream.truncatePrefix(snapshotIndex)
  return {
    hardState: stream.state,
    snapshotIndex,
    snapshotEpoch: snapshot?.epoch ?? 0,
    snapshotLeaseMs: snapshot?.leaseMs ?? 0,
    lastIndex: stream.lastIndex,
    lastEntry: await readLast(stream),
    landmarks: hasPeers ? await readLandmarks(stream, snapshotIndex) : [],
    ...(await readJournal(journalOf(wal, stream.name))),
  }
}

/** Loads the latest snapshot into the machine and verifies its digest. Returns undefined if there is none. */
export async function loadSnapshot(
  machine: LoadableMachine,
  snapshots: SnapshotStore,
  name: string,
): Promise<SnapshotInfo | undefined> {
  const snapshot = await snapshots.load(machine.restore())
  if (snapshot) checkDigest(machine, snapshot, name)
  return snapshot
}

/** Throws `CLUSTER_STATE_DIFFERS` unless the machine has the state from which the snapshot was written. */
export function checkDigest(machine: LoadableMachine, snapshot: SnapshotInfo, name: string): void {
  if (machine.digest() !== snapshot.digest)
    throw clusterError(
      'CLUSTER_STATE_DIFFERS',
      `stream ${name}: the snapshot of entry ${snapshot.index} has digest ${snapshot.digest}, ` +
        `the loaded state ${machine.digest()}`,
    )
}

/** The protocol keeps its journal short, so all of it fits into memory. */
async function readJournal(stream: LogStream): Promise<Pick<RecoveredState, 'journal'>> {
  const { firstIndex, lastIndex } = stream
  const records: Uint8Array[] = []
  while (firstIndex + records.length <= lastIndex)
    for (const record of await stream.read(firstIndex + records.length, lastIndex, JOURNAL_READ_BYTES))
      records.push(record)
  return lastIndex === 0 ? {} : { journal: { firstIndex, records } }
}

async function readLast(stream: LogStream): Promise<Entry | undefined> {
  const { lastIndex, firstIndex } = stream
  if (lastIndex < firstIndex) return undefined
  const [record] = await stream.read(lastIndex, lastIndex, 1)
  return decodeEntry(lastIndex, record!)
}
