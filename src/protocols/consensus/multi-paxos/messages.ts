import { type ByteReader, type ByteWriter, bytesError } from '../../../platform/bytes/index.ts'
import { readEntry, writeEntry } from '../common/entry-list.ts'
import { type CommonFields, type MessageFrom, TableCodec } from '../common/message-codec.ts'
import type { Entry } from '../replicated-log.ts'
import { epochOf } from './ballot.ts'
import type { Vote } from './votes.ts'

/**
 * All Multi-Paxos messages. The types, the codec, the fuzzer and the check of `docs/internals/multi-paxos.md` derive
 * from this table. `chosenIndex` is the slot up to which the sender knows every chosen value.
 */
export const MULTI_PAXOS_MESSAGES = {
  /** Phase 1a, for all slots from `fromSlot` on. `isTransfer`: the leader has sent TakeOver. */
  Prepare: {
    code: 1,
    claim: 'durable',
    fields: { ballot: 'counter', fromSlot: 'counter', isTransfer: 'flag' },
  },
  /** Phase 1b: the acceptor's votes from `fromSlot` on. If `nextSlot` is not 0, the votes from there did not fit. */
  Promise: {
    code: 2,
    claim: 'durable',
    fields: { ballot: 'counter', fromSlot: 'counter', nextSlot: 'counter', votes: 'votes' },
  },
  /** Response to a ballot below the promised one, which it carries. */
  Nack: { code: 3, fields: { ballot: 'counter' } },
  /** Phase 2a, for consecutive slots. */
  Accept: { code: 4, fields: { ballot: 'counter', chosenIndex: 'counter', values: 'entries' } },
  /** Phase 2b. */
  Accepted: {
    code: 5,
    claim: 'durable',
    fields: { ballot: 'counter', fromSlot: 'counter', toSlot: 'counter' },
  },
  /** The values of this ballot up to `chosenIndex` are chosen. */
  Commit: { code: 6, fields: { ballot: 'counter', chosenIndex: 'counter' } },
  /** Like Commit, and answered with the round, which confirms leadership for reads. */
  Heartbeat: { code: 7, fields: { ballot: 'counter', chosenIndex: 'counter', round: 'counter' } },
  HeartbeatAck: { code: 8, fields: { ballot: 'counter', round: 'counter' } },
  /** Asks for the chosen entries from `fromSlot` on. */
  CatchUp: { code: 9, fields: { fromSlot: 'counter' } },
  /** Chosen entries, as they are delivered. Answers CatchUp, and the Prepare of a node that is behind. */
  Chosen: { code: 10, fields: { entries: 'entries' } },
  /** Accompanies a snapshot, which takes the place of compacted entries. */
  Snapshot: { code: 11, fields: {} },
  /** Asks the leader for a read index. `incarnation` and `batch` identify the request uniquely. */
  ReadIndex: { code: 12, fields: { incarnation: 'counter', batch: 'counter' } },
  ReadIndexResponse: { code: 13, fields: { incarnation: 'counter', batch: 'counter', readIndex: 'counter' } },
  /** Leadership transfer: makes the receiver start Phase 1 at once. */
  TakeOver: { code: 14, fields: { ballot: 'counter' } },
} as const

type MultiPaxosMessageType = keyof typeof MULTI_PAXOS_MESSAGES

interface FieldValues extends CommonFields {
  /** Up to the end of the message, for each vote: slot, ballot, and the value as in `entry-list.ts`. */
  readonly votes: readonly Vote[]
}

export type MultiPaxosMessageOf<Type extends MultiPaxosMessageType> = Type extends unknown
  ? MessageFrom<Type, (typeof MULTI_PAXOS_MESSAGES)[Type], FieldValues>
  : never

export type MultiPaxosMessage = MultiPaxosMessageOf<MultiPaxosMessageType>

/** A limit that no real cluster reaches. Larger ballots and times would bring counters close to overflow. */
const COUNTER_MAX = 2 ** 46

/** Stateless validation: the reason why a message is impossible, or undefined if it is valid. */
export function multiPaxosMessageProblem(message: MultiPaxosMessage): string | undefined {
  if ('ballot' in message && (message.ballot === 0 || message.ballot > COUNTER_MAX))
    return 'a ballot outside the limits'
  if ('fromSlot' in message && message.fromSlot === 0) return 'slot 0'
  switch (message.type) {
    case 'Accept':
      if (message.values.length === 0) return 'no values'
      return message.values.every((value) => isPossible(value, message.ballot))
        ? undefined
        : 'an impossible value'
    case 'Promise':
      if (message.nextSlot !== 0 && message.nextSlot <= message.fromSlot)
        return 'a next slot that does not advance'
      return message.votes.every(({ ballot, value }) => ballot <= message.ballot && isPossible(value, ballot))
        ? undefined
        : 'an impossible vote'
    case 'Chosen':
      return chosenProblem(message.entries)
    default:
      return undefined
  }
}

/** A value is a no-op, or has the epoch of a ballot up to the one that proposes it. */
function isPossible({ type, index, epoch, leaseMs }: Entry, ballot: number): boolean {
  const hasEpoch = epoch % 2 === 0 && epoch <= epochOf(ballot) && (epoch > 0 || type === 'empty')
  return index > 0 && type !== 'members' && hasEpoch && leaseMs <= COUNTER_MAX
}

function chosenProblem(entries: readonly Entry[]): string | undefined {
  if (entries.length === 0) return 'no entries'
  let previous = 1
  for (const { epoch, leaseMs } of entries) {
    if (epoch < previous) return 'entries whose epochs decrease'
    if (epoch > COUNTER_MAX || leaseMs > COUNTER_MAX) return 'an epoch or leaseMs above the limit'
    previous = epoch
  }
  return undefined
}

function writeVotes(writer: ByteWriter, votes: readonly Vote[]): void {
  for (const { ballot, value } of votes) {
    writer.varint(value.index)
    writer.varint(ballot)
    writeEntry(writer, value)
  }
}

function readVotes(reader: ByteReader): Vote[] {
  const votes: Vote[] = []
  while (reader.remaining > 0) {
    const slot = reader.varint()
    if (slot <= (votes.at(-1)?.value.index ?? 0)) throw bytesError('BYTES_INVALID', 'votes out of order')
    votes.push({ ballot: reader.varint(), value: readEntry(reader, slot) })
  }
  return votes
}

/** The wire format of Multi-Paxos messages. */
export const multiPaxosCodec: TableCodec<MultiPaxosMessage> = new TableCodec<MultiPaxosMessage>({
  protocol: 'Multi-Paxos',
  version: 0x81,
  messages: MULTI_PAXOS_MESSAGES,
  fields: { votes: { write: writeVotes, read: readVotes } },
  problem: multiPaxosMessageProblem,
})
