import { type ByteReader, type ByteWriter, bytesError } from '../../../platform/bytes/index.ts'
import { coordinationError } from '../errors.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { MULTI_END, multiHeader } from '../wire/headers.ts'
import type { JuteType } from '../wire/jute.ts'
import type { AnyOperation } from './operation.ts'

/** One operation of a multi: `{ operation: create, request: { … } }`. */
export interface MultiPart<Part> {
  readonly operation: Part
  readonly request: unknown
}

/** The result of one operation. In a failed multi, `error` is 0 before the failing operation and -2 after it. */
export type MultiPartResult =
  | { readonly operation: AnyOperation; readonly error: typeof ERROR_CODE.OK; readonly reply: unknown }
  | { readonly operation: undefined; readonly error: number; readonly reply: undefined }

/** Codec of the request: a header and a body for each operation, then the end header. */
export function partsOf<Part extends AnyOperation>(
  name: string,
  allowed: ReadonlyMap<number, Part>,
): JuteType<readonly MultiPart<Part>[]> {
  return {
    name,
    minBytes: multiHeader.minBytes,
    read(reader) {
      const parts: MultiPart<Part>[] = []
      for (let header = multiHeader.read(reader); !header.done; header = multiHeader.read(reader)) {
        const operation = allowed.get(header.type)
        if (operation === undefined) throw notAllowed(header.type, reader)
        parts.push({ operation, request: operation.request.read(reader) })
      }
      return parts
    },
    write(writer, parts) {
      for (const { operation, request } of parts) {
        multiHeader.write(writer, { type: operation.code, done: false, error: -1 })
        operation.request.write(writer, request)
      }
      multiHeader.write(writer, MULTI_END)
    },
  }
}

/**
 * Codec of the reply: a header and a body for each result, then the end header. An error has type -1 and repeats its
 * code in the body.
 */
export function resultsOf(
  name: string,
  allowed: ReadonlyMap<number, AnyOperation>,
): JuteType<readonly MultiPartResult[]> {
  return {
    name,
    minBytes: multiHeader.minBytes,
    read(reader) {
      const results: MultiPartResult[] = []
      for (let header = multiHeader.read(reader); !header.done; header = multiHeader.read(reader))
        results.push(readResult(reader, header.type, allowed))
      return results
    },
    write(writer, results) {
      for (const { operation, error, reply } of results) {
        if (operation === undefined) writeError(writer, error)
        else {
          writeHeader(writer, operation.code, ERROR_CODE.OK)
          operation.reply.write(writer, reply)
        }
      }
      multiHeader.write(writer, MULTI_END)
    },
  }
}

const ERROR_TYPE = -1

function readResult(
  reader: ByteReader,
  type: number,
  allowed: ReadonlyMap<number, AnyOperation>,
): MultiPartResult {
  if (type === ERROR_TYPE) return { operation: undefined, error: reader.int32(), reply: undefined }
  const operation = allowed.get(type)
  if (operation === undefined) throw notAllowed(type, reader)
  return { operation, error: ERROR_CODE.OK, reply: operation.reply.read(reader) }
}

function notAllowed(type: number, reader: ByteReader): Error {
  return bytesError('BYTES_INVALID', `operation ${type} in a multi before byte ${reader.offset}`)
}

export function writeError(reply: ByteWriter, error: number): void {
  writeHeader(reply, ERROR_TYPE, error)
  reply.int32(error)
}

export function writeHeader(reply: ByteWriter, type: number, error: number): void {
  reply.int32(type)
  reply.boolean(false)
  reply.int32(error)
}

/** Throws if the server returned a different number of results than there were operations. */
export function checkCount(what: string, results: readonly unknown[], asked: readonly unknown[]): void {
  if (results.length === asked.length) return
  throw coordinationError(
    'COORDINATION_PROTOCOL_VIOLATION',
    `${what}: ${results.length} results for ${asked.length} operations`,
  )
}
