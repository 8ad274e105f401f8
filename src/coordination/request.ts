import type { ByteReader, ByteWriter } from '../platform/bytes/index.ts'
import {
  coordinationError,
  ERROR_CODE,
  type JuteType,
  MAX_PACKET_BYTES,
  type Operation,
  replyError,
} from '../protocols/zookeeper/index.ts'

/** A request and the decoder of its reply. */
export interface Request<Fields, Result> {
  /** `create /a`, for error messages. */
  readonly what: string
  readonly operation: Pick<Operation<Fields, unknown>, 'code' | 'kind' | 'request'>
  readonly fields: Fields
  /** Decodes the body if `error` is 0, or throws the caller's error. Runs before any later frame is read. */
  result(error: number, reader: ByteReader): Result
  /** Called instead of `result` for a reply that arrives after the call was aborted or has timed out. */
  readonly answeredLate?: (() => void) | undefined
}

/** Appends the frame of a request and returns its length. On an error the writer is left unchanged. */
export function encodeRequest<Fields>(
  writer: ByteWriter,
  request: Request<Fields, unknown>,
  xid: number,
): number {
  const at = writer.length
  try {
    writer.int32(0)
    writer.int32(xid)
    writer.int32(request.operation.code)
    request.operation.request.write(writer, request.fields)
    const length = writer.length - at - 4
    if (length > MAX_PACKET_BYTES)
      throw coordinationError(
        'COORDINATION_PACKET_TOO_LARGE',
        `${request.what}: the request has ${length} bytes; allowed: ${MAX_PACKET_BYTES}`,
      )
    writer.setInt32At(at, length)
    return length + 4
  } catch (error) {
    writer.truncate(at)
    throw error
  }
}

/** Returns the body of a reply, or throws its error. */
export function replyBody<Body>(what: string, error: number, reader: ByteReader, type: JuteType<Body>): Body {
  if (error !== ERROR_CODE.OK) throw replyError(error, what)
  return type.read(reader)
}
