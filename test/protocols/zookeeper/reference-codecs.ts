// Plain forms of what the server and the client write and read inline, for tests to compare with.
import type { Zxid } from '../../../src/protocols/zookeeper/index.ts'
import { int, type JuteRecord, long, record } from '../../../src/protocols/zookeeper/wire/jute.ts'

export interface RequestHeader {
  readonly xid: number
  /** An operation's code. */
  readonly type: number
}

export const requestHeader: JuteRecord<RequestHeader> = record('RequestHeader', { xid: int, type: int })

export interface ReplyHeader {
  readonly xid: number
  /** The last transaction the server had applied; 0 in an auth reply, -1 in an event and after a bad op code. */
  readonly zxid: bigint
  /** The body follows only if this is 0. */
  readonly error: number
}

export const replyHeader: JuteRecord<ReplyHeader> = record('ReplyHeader', {
  xid: int,
  zxid: long,
  error: int,
})

export function zxidToBigint(zxid: Zxid): bigint {
  return (BigInt(zxid.epoch) << 32n) | BigInt(zxid.counter)
}
