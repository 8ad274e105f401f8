import { ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import type { Member, Members, NodeId } from './members.ts'

// Encoding of a membership configuration, used in entries, the hard state and messages:
//
// ```
// u8 voters, u8 outgoing, u8 learners, then that many members:
// u8 length, id in UTF-8, u8 length, address in UTF-8
// ```

/** Maximum length of each of the three lists. */
export const MEMBERS_MAX = 64
/** Maximum length of an id and of an address, in UTF-8 bytes. */
export const MEMBER_TEXT_BYTES_MAX = 255

export function encodeMembers(members: Members): Uint8Array {
  const writer = new ByteWriter(64)
  writeMembers(writer, members)
  return writer.view()
}

/** Throws a `BYTES_…` error on anything malformed. */
export function decodeMembers(bytes: Uint8Array): Members {
  const reader = new ByteReader(bytes)
  const members = readMembers(reader)
  reader.finish()
  return members
}

export function writeMembers(writer: ByteWriter, { voters, outgoing, learners }: Members): void {
  writer.uint8(voters.length)
  writer.uint8(outgoing.length)
  writer.uint8(learners.length)
  for (const list of [voters, outgoing, learners])
    for (const { id, address } of list) {
      writeText(writer, id)
      writeText(writer, address)
    }
}

export function readMembers(reader: ByteReader): Members {
  const counts = [reader.uint8(), reader.uint8(), reader.uint8()] as const
  const [voters, outgoing, learners] = counts.map((count) =>
    Array.from({ length: count }, () => readMember(reader)),
  )
  return { voters: voters!, outgoing: outgoing!, learners: learners! }
}

function readMember(reader: ByteReader): Member {
  const id = reader.utf8(reader.uint8()) as NodeId
  return { id, address: reader.utf8(reader.uint8()) }
}

function writeText(writer: ByteWriter, text: string): void {
  const at = writer.length
  writer.uint8(0)
  writer.setUint8At(at, writer.utf8(text))
}
