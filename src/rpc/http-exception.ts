import { nestAnswerOf } from '../platform/frameworks/index.ts'
import type { RemoteFailure } from './core/index.ts'

/** Returns the wire form of a NestJS `HttpException` below 500 or an `RpcException`, or undefined for any other value. */
export function httpExceptionFailure(error: unknown): RemoteFailure | undefined {
  const answer = nestAnswerOf(error)
  if (answer === undefined) return undefined
  return {
    code: 'RPC_HTTP_EXCEPTION',
    // The handler may have changed something before it threw.
    outcome: 'unknown',
    message: String((error as Error).message),
    details: { status: answer.status, response: asJson(answer.response) },
  }
}

/** Nest sends the response as JSON, so it may hold values that only `JSON.stringify` accepts, such as class instances. */
function asJson(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response) ?? 'null')
}
