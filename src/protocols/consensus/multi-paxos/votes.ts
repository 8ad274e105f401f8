import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { readEntries, writeEntries } from '../common/entry-list.ts'
import { entryBytes } from '../common/entry-log.ts'
import { consensusError } from '../errors.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { Entry, Epoch } from '../replicated-log.ts'
import { inPrimaryOrder } from './primary-order.ts'

/** A value that an acceptor has accepted, and the ballot in which it did. The value's `index` is its slot. */
export interface Vote {
  readonly ballot: number
  readonly value: Entry
}

/** Votes of one ballot in consecutive slots: one Accept, and one record of the journal. */
export interface VoteRun {
  readonly ballot: number
  readonly values: readonly Entry[]
}

// A record of the journal: u8 version, the ballot as LEB128, then the values as in `entry-list.ts`.

const VERSION = 0x81

export function encodeVoteRun({ ballot, values }: VoteRun): Uint8Array {
  let bytes = 0
  for (const value of values) bytes += entryBytes(value)
  const writer = new ByteWriter(bytes)
  writer.uint8(VERSION)
  writer.varint(ballot)
  writeEntries(writer, values)
  return writer.view()
}

/** Shares memory with `record`. Throws `CONSENSUS_STATE_UNREADABLE`. */
export function decodeVoteRun(record: Uint8Array): VoteRun {
  if (record[0] !== VERSION)
    throw consensusError(
      'CONSENSUS_STATE_UNREADABLE',
      `a record of the Multi-Paxos journal has version ${record[0]}, but this build reads version ${VERSION}`,
    )
  try {
    const reader = new ByteReader(record, 1)
    return { ballot: reader.varint(), values: readEntries(reader) }
  } catch (cause) {
    throw consensusError('CONSENSUS_STATE_UNREADABLE', 'a record of the Multi-Paxos journal is corrupt', {
      cause,
    })
  }
}

/** The latest vote in each slot above `chosenIndex`, from the records of the journal. */
export function latestVotes(runs: readonly VoteRun[], chosenIndex: number): Map<number, Vote> {
  const votes = new Map<number, Vote>()
  for (const { ballot, values } of runs)
    for (const value of values) if (value.index > chosenIndex) votes.set(value.index, { ballot, value })
  return votes
}

/**
 * The entries that would follow a node's log if its votes were chosen, up to the first hole. A restore applies them,
 * because an acknowledged value reaches the log only some time after the journal.
 */
export function acceptedEntries(recovered: RecoveredState): Entry[] {
  const { journal, lastIndex, lastEntry, snapshotEpoch, snapshotLeaseMs } = recovered
  const votes = latestVotes(journal?.records.map(decodeVoteRun) ?? [], lastIndex)
  const first = lastEntry ?? { epoch: snapshotEpoch as Epoch, leaseMs: snapshotLeaseMs }
  const entries: Entry[] = []
  for (let slot = lastIndex + 1; votes.has(slot); slot++)
    entries.push(inPrimaryOrder(votes.get(slot)!.value, entries.at(-1) ?? first))
  return entries
}
