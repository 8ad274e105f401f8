import { errorMessage } from '../../../../platform/base/index.ts'
import { ByteWriter, type FrameTable, frameCodec } from '../../../../platform/bytes/index.ts'
import {
  decodeDots,
  decodeList,
  encodeDots,
  encodeList,
  kvError,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import { type ApEntry, readEntry, writeEntry } from './entry.ts'

interface FromReplica {
  /** The id of the sender's run. */
  readonly replica: string
  /** The sender's durable vector; in a delta, the one at the start of the transfer. */
  readonly vector: VersionVector
}

/** The periodic announcement of a replica's vector. */
export interface ApHeartbeat extends FromReplica {
  readonly type: 'Heartbeat'
}

/** One part of a transfer, which holds all of the sender's entries that `base` does not include. */
export interface ApDelta extends FromReplica {
  readonly type: 'Delta'
  readonly transfer: number
  /** Counted from 0. */
  readonly part: number
  readonly isLast: boolean
  /** True if the transfer holds the sender's whole state. The receiver then removes what the sender has deleted. */
  readonly isFull: boolean
  readonly base: VersionVector
  readonly purged: VersionVector
  readonly entries: readonly ApEntry[]
}

/** Confirms that a part is durable, or refuses it, which ends the transfer. */
export interface ApDeltaAck extends FromReplica {
  readonly type: 'DeltaAck'
  readonly transfer: number
  readonly part: number
  readonly isAccepted: boolean
}

/** The messages of anti-entropy. They may be lost, duplicated and reordered. */
export type ApMessage = ApHeartbeat | ApDelta | ApDeltaAck

type OnWire<Message> = {
  readonly [Field in Exclude<keyof Message, 'type'>]: Message[Field] extends boolean
    ? number
    : Message[Field] extends readonly unknown[]
      ? Uint8Array
      : Message[Field]
}

const AP_MESSAGES: FrameTable<{ readonly [Message in ApMessage as Message['type']]: OnWire<Message> }> = {
  Heartbeat: { number: 1, fields: { replica: 'text', vector: 'bytes' } },
  Delta: {
    number: 2,
    fields: {
      replica: 'text',
      vector: 'bytes',
      transfer: 'counter',
      part: 'counter',
      isLast: 'uint8',
      isFull: 'uint8',
      base: 'bytes',
      purged: 'bytes',
      entries: 'rest',
    },
  },
  DeltaAck: {
    number: 3,
    fields: { replica: 'text', vector: 'bytes', transfer: 'counter', part: 'counter', isAccepted: 'uint8' },
  },
}

const codec = frameCodec(AP_MESSAGES)

export function encodeApMessage(message: ApMessage): Uint8Array {
  const writer = new ByteWriter()
  const vector = encodeDots(message.vector)
  if (message.type === 'Heartbeat') codec.write(writer, { ...message, vector })
  else if (message.type === 'DeltaAck')
    codec.write(writer, { ...message, vector, isAccepted: Number(message.isAccepted) })
  else
    codec.write(writer, {
      ...message,
      vector,
      isLast: Number(message.isLast),
      isFull: Number(message.isFull),
      base: encodeDots(message.base),
      purged: encodeDots(message.purged),
      entries: encodeList(message.entries, writeEntry),
    })
  return writer.view()
}

/** Throws `KV_PROTOCOL_VIOLATION`. */
export function decodeApMessage(bytes: Uint8Array): ApMessage {
  try {
    const frame = codec.read(bytes, 0, bytes.length)
    const vector = decodeDots(frame.vector)
    if (frame.type === 'Heartbeat') return { ...frame, vector }
    if (frame.type === 'DeltaAck') return { ...frame, vector, isAccepted: frame.isAccepted === 1 }
    return {
      ...frame,
      vector,
      isLast: frame.isLast === 1,
      isFull: frame.isFull === 1,
      base: decodeDots(frame.base),
      purged: decodeDots(frame.purged),
      entries: decodeList(frame.entries, readEntry),
    }
  } catch (cause) {
    const why = errorMessage(cause)
    throw kvError('KV_PROTOCOL_VIOLATION', `malformed anti-entropy message: ${why}`, { cause })
  }
}
