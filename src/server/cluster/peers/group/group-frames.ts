import { errorMessage } from '../../../../platform/base/index.ts'
import {
  type AnyFrame,
  ByteWriter,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from '../../../../platform/bytes/index.ts'
import { clusterError } from '../../errors.ts'

/** The frames that the replicas of one group exchange in addition to the messages of the replicated log. */
export interface GroupFrames {
  /** Requests to the leader; each is answered by `ended`. */
  readonly propose: { readonly epoch: number; readonly data: Uint8Array }
  /** Data for the leader's host. It is not logged. */
  readonly report: { readonly epoch: number; readonly data: Uint8Array }
  /** `members` is encoded as in a log entry: voters, no outgoing voters, learners. */
  readonly change: { readonly epoch: number; readonly members: Uint8Array }
  readonly transfer: { readonly epoch: number; readonly to: string }
  /** Announces a snapshot file of `bytes`, with the log's own message. Answered by `wanted` or `ended`. */
  readonly snapshot: {
    readonly index: number
    readonly epoch: number
    readonly leaseMs: number
    readonly bytes: number
    readonly offer: Uint8Array
  }
  /** A chunk of the file at `offset`. Answered by `wanted` once it is written. */
  readonly part: { readonly offset: number; readonly bytes: Uint8Array }
  /** Requests the file from `offset` on. An offset at the end of the file confirms the transfer. */
  readonly wanted: { readonly offset: number }
  /** `end` is an index into `ENDS`. */
  readonly ended: { readonly end: number; readonly index: number; readonly reason: string }
  /** The digest of the sender's state after this entry. */
  readonly digest: { readonly index: number; readonly digest: number }
  /**
   * The feature level of the sender's state machine. `asks` is 1 if the sender wants the receiver's level in return.
   */
  readonly level: { readonly level: number; readonly asks: number }
}

export type GroupFrame = AnyFrame<GroupFrames>
export type GroupFrameOf<Type extends keyof GroupFrames> = FrameOf<GroupFrames, Type>

/** The outcomes of a proposal, in wire order. */
export const ENDS = ['committed', 'rejected', 'unknown'] as const

export const GROUP_FRAMES: FrameTable<GroupFrames> = {
  propose: { number: 1, fields: { epoch: 'counter', data: 'rest' } },
  change: { number: 2, fields: { epoch: 'counter', members: 'rest' } },
  transfer: { number: 3, fields: { epoch: 'counter', to: 'text' } },
  snapshot: {
    number: 4,
    fields: { index: 'counter', epoch: 'counter', leaseMs: 'counter', bytes: 'counter', offer: 'rest' },
  },
  part: { number: 5, fields: { offset: 'counter', bytes: 'rest' } },
  wanted: { number: 6, fields: { offset: 'counter' } },
  ended: { number: 7, fields: { end: 'uint8', index: 'counter', reason: 'text' } },
  digest: { number: 8, fields: { index: 'counter', digest: 'counter' } },
  level: { number: 9, fields: { level: 'counter', asks: 'uint8' } },
  report: { number: 10, fields: { epoch: 'counter', data: 'rest' } },
}

const codec = frameCodec(GROUP_FRAMES)

/** Resets `writer` and returns a view of its buffer. */
export function encodeGroupFrame(frame: GroupFrame, writer: ByteWriter = new ByteWriter()): Uint8Array {
  writer.reset()
  codec.write(writer, frame)
  return writer.view()
}

/** The frame shares memory with `bytes`. Throws `CLUSTER_PROTOCOL_VIOLATION`. */
export function decodeGroupFrame(bytes: Uint8Array): GroupFrame {
  try {
    return codec.read(bytes, 0, bytes.length)
  } catch (cause) {
    const why = errorMessage(cause)
    throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `malformed group frame: ${why}`, { cause })
  }
}

export function refusal(reason: string): GroupFrame {
  return { type: 'ended', end: ENDS.indexOf('rejected'), index: 0, reason }
}
