import type { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { type CommonFields, type MessageFrom, TableCodec } from '../common/message-codec.ts'
import type { Zxid } from './zxid.ts'

/** The states of a server in Fast Leader Election, in wire order. */
const SERVER_STATES = ['LOOKING', 'FOLLOWING', 'LEADING'] as const
export type ServerState = (typeof SERVER_STATES)[number]

/**
 * All ZAB messages. The types, the codec, the fuzzer and the check of `docs/internals/zab.md` derive from this table.
 * `epoch` is the epoch of the leader that sends or receives the message.
 */
export const ZAB_MESSAGES = {
  /** Election: the sender's state, round and vote. `leader` is a rank, and the last two fields are its history. */
  NOTIFICATION: {
    code: 1,
    fields: {
      state: 'state',
      round: 'counter',
      leader: 'counter',
      currentEpoch: 'counter',
      lastZxid: 'zxid',
    },
  },
  /** Discovery: a follower joins its prospective leader. FOLLOWERINFO in ZooKeeper's source. */
  CEPOCH: { code: 2, fields: { acceptedEpoch: 'counter' } },
  /** Discovery: the leader proposes an epoch, which it has accepted itself. LEADERINFO in ZooKeeper's source. */
  NEWEPOCH: { code: 3, claim: 'durable', fields: { epoch: 'counter' } },
  /**
   * Discovery: the follower rejects all earlier epochs from now on, and describes its history. `isNew` is false if it
   * had accepted this epoch before, possibly from another leader.
   */
  ACKEPOCH: {
    code: 4,
    claim: 'durable',
    fields: { epoch: 'counter', isNew: 'flag', currentEpoch: 'counter', history: 'zxids' },
  },
  /** Synchronization: the follower's history is a prefix of the leader's. The transactions after `zxid` follow. */
  DIFF: { code: 5, fields: { epoch: 'counter', zxid: 'zxid' } },
  /** Synchronization: the follower must discard the transactions after `zxid`. The leader's own follow. */
  TRUNC: { code: 6, fields: { epoch: 'counter', zxid: 'zxid' } },
  /** Synchronization: accompanies a snapshot, for a follower that needs compacted transactions. */
  SNAP: { code: 7, fields: { epoch: 'counter' } },
  /** Synchronization: the transactions up to `index` include the epoch's initial history, and have been sent. */
  NEWLEADER: { code: 8, fields: { epoch: 'counter', index: 'counter' } },
  /** The follower has stored the history up to `index`, and `epoch` as its current epoch. */
  ACKLD: { code: 9, claim: 'durable', fields: { epoch: 'counter', index: 'counter' } },
  /** A quorum has acknowledged NEWLEADER, so the follower may deliver and serve. COMMIT-LD in the paper. */
  UPTODATE: { code: 10, fields: { epoch: 'counter', commitIndex: 'counter' } },
  /** Consecutive transactions of the leader's history, with its commit index. */
  PROPOSE: { code: 11, fields: { epoch: 'counter', commitIndex: 'counter', entries: 'entries' } },
  /** The follower has stored the history up to `index`. It counts towards a commit if `currentEpoch` is `epoch`. */
  ACK: {
    code: 12,
    claim: 'durable',
    fields: { epoch: 'counter', currentEpoch: 'counter', index: 'counter' },
  },
  COMMIT: { code: 13, fields: { epoch: 'counter', commitIndex: 'counter' } },
  /** Heartbeat. A follower detects lost messages by `lastIndex` and `commitIndex`. */
  PING: {
    code: 14,
    fields: { epoch: 'counter', round: 'counter', lastIndex: 'counter', commitIndex: 'counter' },
  },
  PONG: { code: 15, fields: { epoch: 'counter', round: 'counter' } },
  /** Asks the leader for a read index. `incarnation` and `batch` identify the request uniquely. */
  SYNC: { code: 16, fields: { epoch: 'counter', incarnation: 'counter', batch: 'counter' } },
  SYNCED: {
    code: 17,
    fields: { epoch: 'counter', incarnation: 'counter', batch: 'counter', readIndex: 'counter' },
  },
  /** Leadership transfer: makes the receiver the prospective leader without an election. */
  TRANSFER: { code: 18, fields: { epoch: 'counter' } },
} as const

type ZabMessageType = keyof typeof ZAB_MESSAGES

interface FieldValues extends CommonFields {
  /** One byte: an index into `SERVER_STATES`. */
  readonly state: ServerState
  /** Two counters: epoch and index. */
  readonly zxid: Zxid
  /** Zxids up to the end of the message. */
  readonly zxids: readonly Zxid[]
}

export type ZabMessageOf<Type extends ZabMessageType> = Type extends unknown
  ? MessageFrom<Type, (typeof ZAB_MESSAGES)[Type], FieldValues>
  : never

export type ZabMessage = ZabMessageOf<ZabMessageType>

/** A limit that no real cluster reaches. Larger epochs, rounds and times would bring counters close to overflow. */
const COUNTER_MAX = 2 ** 47

/** Stateless validation: the reason why a message is impossible, or undefined if it is valid. */
export function zabMessageProblem(message: ZabMessage): string | undefined {
  if (message.type === 'NOTIFICATION') {
    if (!SERVER_STATES.includes(message.state)) return 'an unknown state'
    return message.round > COUNTER_MAX ? 'a round above the limit' : undefined
  }
  if (message.type === 'CEPOCH')
    return message.acceptedEpoch >= COUNTER_MAX ? 'an epoch above the limit' : undefined
  if (message.epoch === 0 || message.epoch > COUNTER_MAX) return 'an epoch outside the limits'
  if (message.type === 'ACKEPOCH') return historyProblem(message)
  return message.type === 'PROPOSE' ? proposalProblem(message) : undefined
}

function historyProblem({ history }: ZabMessageOf<'ACKEPOCH'>): string | undefined {
  if (history.length === 0) return 'no history'
  const isOrdered = history.every(
    ({ epoch, index }, at) => at === 0 || (index > history[at - 1]!.index && epoch >= history[at - 1]!.epoch),
  )
  return isOrdered ? undefined : 'a history out of order'
}

function proposalProblem({ epoch, entries }: ZabMessageOf<'PROPOSE'>): string | undefined {
  if (entries.length === 0) return 'no transactions'
  let previous = 1
  for (const entry of entries) {
    if (entry.epoch < previous || entry.epoch > epoch) return 'transactions whose epochs are out of order'
    if (entry.leaseMs > COUNTER_MAX) return 'a leaseMs above the limit'
    previous = entry.epoch
  }
  return undefined
}

function writeZxid(writer: ByteWriter, { epoch, index }: Zxid): void {
  writer.varint(epoch)
  writer.varint(index)
}

function readZxid(reader: ByteReader): Zxid {
  return { epoch: reader.varint(), index: reader.varint() }
}

/** The wire format of ZAB messages. */
export const zabCodec: TableCodec<ZabMessage> = new TableCodec<ZabMessage>({
  protocol: 'ZAB',
  version: 0x41,
  messages: ZAB_MESSAGES,
  fields: {
    state: {
      write: (writer, state: ServerState) => writer.uint8(SERVER_STATES.indexOf(state)),
      read: (reader) => SERVER_STATES[reader.uint8()],
    },
    zxid: { write: writeZxid, read: readZxid },
    zxids: {
      write: (writer, zxids: readonly Zxid[]) => {
        for (const zxid of zxids) writeZxid(writer, zxid)
      },
      read: (reader) => {
        const zxids: Zxid[] = []
        while (reader.remaining > 0) zxids.push(readZxid(reader))
        return zxids
      },
    },
  },
  problem: zabMessageProblem,
})
