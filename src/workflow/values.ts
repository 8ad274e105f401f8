// Values and errors of the application, and their stored forms.
import { isDeepStrictEqual } from 'node:util'
import {
  describeCauses,
  describeError,
  isFenbuError,
  propertyOf,
  RestoredError,
  STORED_ERROR_LENGTH_MAX,
  shownError,
  withoutQuotedValues,
} from '../platform/base/index.ts'
import { ByteWriter } from '../platform/bytes/index.ts'
import { nestAnswerOf } from '../platform/frameworks/index.ts'
import { codecNamed } from '../platform/host/codecs/index.ts'
import { driverErrorOf } from '../sql/clients/internal.ts'
import { bytesOf, type Defect, type Encoded, type StoredError, workflowError } from './core/index.ts'
import { restoredOf } from './driver-results.ts'
import { storableOf } from './storable.ts'
import { describeUnstorable } from './unstorable.ts'

const ERROR_END_LENGTH = 400
const ERROR_DATA_BYTES_MAX = 16 * 1024

const SPARE_BYTES_MAX = 4 * 1024

/** A new writer costs more than encoding a small value. */
let spareWriter: ByteWriter | undefined
/** Most jobs and steps return nothing. */
let encodedUndefined: Encoded | undefined

/** Throws `WORKFLOW_VALUE_INVALID`. `what` names the value. */
export function encode(what: string, value: unknown): Encoded {
  try {
    return encodeChecked(value)
  } catch (cause) {
    const text = `${what} cannot be stored, because ${describeUnstorable(value, encodeChecked)}; allowed: objects, arrays, strings, numbers, booleans, bigint, Date, Map, Set and bytes, without functions, cycles or a key __proto__: return or pass only the fields that you need`
    throw workflowError('WORKFLOW_VALUE_INVALID', text, { cause })
  }
}

/** Like `encode`, for a value of a workflow function, which makes its run stuck if it cannot be stored. */
export function encodeResult(what: string, result: unknown): Encoded | Defect {
  encodedUndefined ??= encodeChecked(undefined)
  if (result === undefined) return encodedUndefined
  try {
    return encode(what, result)
  } catch (error) {
    return { code: 'WORKFLOW_VALUE_INVALID', message: (error as Error).message }
  }
}

function encodeChecked(value: unknown): Encoded {
  const storable = storableOf(value)
  const writer = spareWriter ?? new ByteWriter()
  spareWriter = undefined
  codecNamed('messagepack').encode(writer, storable)
  const bytes = writer.view()
  const encoded = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
  writer.truncate(0)
  if (bytes.length <= SPARE_BYTES_MAX) spareWriter = writer

  // The decoder refuses some values that the encoder accepts. A run that holds one could never continue.
  decode(encoded)
  return encoded
}

export function decode(value: Encoded | undefined): unknown {
  if (value === undefined) return undefined
  const bytes = Buffer.from(value, 'base64')
  return restoredOf(codecNamed('messagepack').decode(bytes, 0, bytes.length))
}

/** The order of an object's keys does not matter. */
export function isEqual(a: Encoded, b: Encoded): boolean {
  return a === b || isDeepStrictEqual(decode(a), decode(b))
}

/** Keeps the name, the message, the code and the data of any thrown value, and its cause as text. */
export function storedErrorOf(thrown: unknown): StoredError {
  // The errors of Drizzle and Sequelize leave the code and the reason in that of the driver.
  const { name, code: ownCode } = Object(thrown) as Readonly<Record<string, unknown>>
  const source = ownCode === undefined ? driverErrorOf(thrown) : thrown
  const {
    message,
    cause,
    code = nestAnswerOf(thrown) ? 'RPC_HTTP_EXCEPTION' : undefined,
  } = Object(source) as Readonly<Record<string, unknown>>

  // Any process may log a stored error, and cannot tell then which values it quotes.
  const textOf = (text: string): string => withinLimit(withoutQuotedValues(text, thrown))
  const httpStatus = httpStatusOf(thrown)
  const replayed = {
    name: typeof name === 'string' ? withinLimit(name) : 'Error',
    message: textOf(typeof message === 'string' && message !== '' ? message : shownError(thrown)),
    ...(typeof code === 'string' && { code: withinLimit(code) }),
    ...(Number.isFinite(code) && { code: Number(code) }),
    ...(httpStatus && { httpStatus }),
    // The message of `fetch`, for example, says only "fetch failed".
    ...(cause !== undefined && source === thrown && { cause: textOf(shownError(cause)) }),
  }

  // The stored message of a plain object says nothing, so its whole description takes the place of the causes.
  const describe = typeof source === 'object' && !message ? describeError : describeCauses
  const causes = describe(source, STORED_ERROR_LENGTH_MAX)
  const error = ['', replayed.message, replayed.cause].includes(causes) ? replayed : { ...replayed, causes }

  // The failure itself must always be stored, so only its data is given up.
  const data = dataOf(thrown)
  if (data === undefined) return error
  try {
    const encoded = encode('the data', data)
    if (bytesOf(encoded) <= ERROR_DATA_BYTES_MAX) return { ...error, data: encoded }
    return {
      ...error,
      message: `${error.message} (its data exceeds ${ERROR_DATA_BYTES_MAX} bytes, and was not stored)`,
    }
  } catch {
    return { ...error, message: `${error.message} (its data cannot be stored)` }
  }
}

/** Rebuilds an error without its class. `isFenbuError` still recognises one of fenbu or of `defineError`, and so does the `is` of the latter. */
export function errorOf({ name, message, code, httpStatus, cause, data }: StoredError): Error {
  const error =
    name === 'FenbuError' ? new RestoredError(String(code), 'unknown', message) : new Error(message)
  return Object.assign(
    error,
    { name },
    code !== undefined && { code },
    httpStatus !== undefined && { httpStatus },
    cause !== undefined && { cause },
    data !== undefined && { data: decode(data) },
  )
}

/** Like `errorOf`, with all causes, for the log. */
export function loggedErrorOf(stored: StoredError): Error {
  return errorOf({ ...stored, cause: stored.causes ?? stored.cause })
}

/** An `HttpException` or `RpcException` of NestJS gets the same data as it has after an RPC call. */
export function dataOf(thrown: unknown): unknown {
  const answer = nestAnswerOf(thrown)
  if (answer) return answer
  const { data, details } = Object(thrown) as Readonly<Record<string, unknown>>
  return data === undefined && isFenbuError(thrown) ? details : data
}

/** The status that `defineError` has declared, also if the error was rebuilt from a journal. */
function httpStatusOf(thrown: unknown): number | undefined {
  if (thrown instanceof RestoredError) return thrown.httpStatus
  return isFenbuError(thrown) ? Object(propertyOf(thrown, 'definition')).httpStatus : undefined
}

/** A workflow may branch on the first 1,000 characters. The end follows them, because some libraries print the reason last. */
function withinLimit(text: string): string {
  if (text.length <= STORED_ERROR_LENGTH_MAX) return text

  const end = text.slice(STORED_ERROR_LENGTH_MAX).slice(-ERROR_END_LENGTH)
  return `${text.slice(0, STORED_ERROR_LENGTH_MAX)}…${end}`
}
