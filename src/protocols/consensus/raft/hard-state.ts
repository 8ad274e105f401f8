import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { consensusError } from '../errors.ts'
import type { NodeId } from '../members.ts'
import { readMembers, writeMembers } from '../members-codec.ts'
import type { MembersAt } from './membership/configuration.ts'

/**
 * Raft's persistent state besides the log (Raft thesis §3.8), written as one atomic record. It includes the last
 * committed configuration, whose entry may be compacted.
 */
export interface HardState {
  readonly term: number
  readonly votedFor: NodeId | undefined
  readonly committed: MembersAt
}

// On disk, big-endian:
//
//   u8 version, 1
//   counter term
//   u8 length, vote in UTF-8; empty without one
//   counter index of the members
//   members as in members-codec.ts

const VERSION = 1

export function encodeHardState({ term, votedFor, committed }: HardState): Uint8Array {
  const writer = new ByteWriter(128)
  writer.uint8(VERSION)
  writer.counter(term)
  const at = writer.length
  writer.uint8(0)
  writer.setUint8At(at, writer.utf8(votedFor ?? ''))
  writer.counter(committed.index)
  writeMembers(writer, committed.members)
  return writer.view()
}

/** Throws `CONSENSUS_STATE_UNREADABLE`: a node that does not know its vote must not start. */
export function decodeHardState(bytes: Uint8Array): HardState {
  const version = bytes[0]
  if (version !== VERSION)
    throw consensusError(
      'CONSENSUS_STATE_UNREADABLE',
      `the Raft hard state has version ${version}, but this build reads version ${VERSION}`,
    )
  try {
    const reader = new ByteReader(bytes, 1)
    const term = reader.counter()
    const vote = reader.utf8(reader.uint8()) as NodeId
    const committed = { index: reader.counter(), members: readMembers(reader) }
    reader.finish()
    return { term, votedFor: vote === '' ? undefined : vote, committed }
  } catch (cause) {
    throw consensusError('CONSENSUS_STATE_UNREADABLE', 'the Raft hard state is corrupt', { cause })
  }
}
