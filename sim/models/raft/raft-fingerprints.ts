import type { RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { Fingerprint, Renaming } from '../../simulator/index.ts'
import type { LogUnit, SnapshotMessage } from '../replicated-log/log-disk.ts'
import { fingerprintEntries } from '../replicated-log/log-disk.ts'
import { nodeNumber } from '../replicated-log/node-ids.ts'
import { readHardState } from './disk-view.ts'

/** The configuration follows from the log, so the vote is the only node id to rename. */
export function fingerprintHardState(hardState: Uint8Array, into: Fingerprint, renaming: Renaming): void {
  const { term, votedFor, committed } = readHardState(hardState)
  into.number(term)
  into.number(votedFor === undefined ? -1 : renaming[nodeNumber(votedFor)]!)
  into.number(committed.index)
}

/** Raft messages contain no node ids. */
export function fingerprintData(
  data: RaftMessage | SnapshotMessage<RaftMessage> | LogUnit,
  into: Fingerprint,
  renaming: Renaming,
): void {
  into.text(data.type)
  if (data.type === 'write') {
    const { hardState, truncateAfter = -1, entries } = data.write
    if (hardState) fingerprintHardState(hardState, into, renaming)
    into.number(truncateAfter)
    fingerprintEntries(entries, into)
  } else if (data.type === 'AppendEntries') {
    for (const field of ['term', 'prevLogIndex', 'prevLogTerm', 'leaderCommit', 'round'] as const)
      into.number(data[field])
    fingerprintEntries(data.entries, into)
  } else if (data.type === 'snapshot') into.number(data.snapshot.index)
  else if (data.type !== 'reset') into.value(Object.values(data))
}
