import { isNativeError } from 'node:util/types'
import { isHttpAnswer } from '../base/index.ts'

/** The `details` of `RPC_HTTP_EXCEPTION`. */
interface NestAnswer {
  readonly status: number
  readonly response: unknown
}

/** The status of an `RpcException` that names none: Bad Request. */
const DEFAULT_STATUS = 400

/**
 * Returns the status and body of a NestJS exception that the application means its caller to see: an `HttpException` below
 * 500, or an `RpcException`. Undefined for any other value.
 */
export function nestAnswerOf(error: unknown): NestAnswer | undefined {
  if (isHttpAnswer(error)) return { status: error.getStatus(), response: error.getResponse() }
  if (!isRpcException(error)) return undefined

  const response = error.getError()
  if (isHttpAnswer(response)) return nestAnswerOf(response)
  // Nest 12 hides a wrapped error too, because its properties may hold secrets, such as the headers of a failed request.
  if (response instanceof Error || isNativeError(response)) return undefined

  const { statusCode, status } = Object(response)
  return { status: [statusCode, status].find(isErrorStatus) ?? DEFAULT_STATUS, response }
}

/** The class name is checked too, because other libraries have errors with `getError`, which must stay hidden. */
function isRpcException(error: unknown): error is { getError(): unknown } {
  if (typeof Object(error).getError !== 'function') return false
  for (let at = Object.getPrototypeOf(error); at !== null; at = Object.getPrototypeOf(at))
    if (at.constructor?.name === 'RpcException') return true
  return false
}

function isErrorStatus(status: number): boolean {
  return Number.isInteger(status) && status >= 400 && status < 600
}
