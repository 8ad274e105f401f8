// The frames on channel 0 that a cluster member also writes without a broker, to turn a client away.
import type { FenbuError } from '../../../../platform/base/index.ts'
import type { ByteWriter } from '../../../../platform/bytes/index.ts'
import type { ReplyErrorCode } from '../../../../protocols/amqp/index.ts'
import { REPLY_CODES, replyText, writeMethod } from '../../../../protocols/amqp/index.ts'
import { mechanismsFor } from './authentication.ts'
import type { Peer } from './client-link.ts'
import { serverProperties } from './server-properties.ts'

const utf8 = new TextEncoder()

/** Writes `connection.start`. `replicas` is the number of servers that store a durable message. */
export function writeConnectionStart(
  writer: ByteWriter,
  peer: Peer,
  version: string,
  replicas: number,
): void {
  writeMethod(writer, 0, 'connection.start', {
    versionMajor: 0,
    versionMinor: 9,
    serverProperties: serverProperties(version, replicas),
    mechanisms: utf8.encode(mechanismsFor(peer)),
    locales: utf8.encode('en_US'),
  })
}

/** Writes `connection.close`. `method` is the class and method id of the request that failed. */
export function writeConnectionClose(
  writer: ByteWriter,
  error: FenbuError<ReplyErrorCode>,
  method = 0,
): void {
  writeMethod(writer, 0, 'connection.close', {
    replyCode: REPLY_CODES[error.code].number,
    replyText: replyText(error),
    classId: method >>> 16,
    methodId: method & 0xffff,
  })
}
