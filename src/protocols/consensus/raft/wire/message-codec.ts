import type { ByteWriter } from '../../../../platform/bytes/index.ts'
import { TableCodec } from '../../common/message-codec.ts'
import { readMembers, writeMembers } from '../../members-codec.ts'
import { messageProblem } from './message-rules.ts'
import { RAFT_MESSAGES, type RaftMessage } from './messages.ts'

const codec = new TableCodec<RaftMessage>({
  protocol: 'Raft',
  version: 1,
  messages: RAFT_MESSAGES,
  fields: { members: { write: writeMembers, read: readMembers } },
  problem: messageProblem,
})

/** Resets `writer` and returns a view of its buffer. */
export function encodeRaftMessage(message: RaftMessage, writer?: ByteWriter): Uint8Array {
  return codec.encode(message, writer)
}

/**
 * Throws `CONSENSUS_MESSAGE_INVALID` for malformed bytes and impossible field values. Entries keep a view of `bytes`,
 * so the caller must not modify them afterwards.
 */
export function decodeRaftMessage(bytes: Uint8Array): RaftMessage {
  return codec.decode(bytes)
}
