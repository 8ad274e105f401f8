import { isHttpAnswer } from '../platform/base/index.ts'
import type { RemoteFailure } from './core/index.ts'

/** Returns the wire form of a NestJS `HttpException` with a status below 500, or undefined for any other value. */
export function httpExceptionFailure(error: unknown): RemoteFailure | undefined {
  if (!isHttpAnswer(error)) return undefined
  return {
    code: 'RPC_HTTP_EXCEPTION',
    // The handler may have changed something before it threw.
    outcome: 'unknown',
    message: String(error.message),
    details: { status: error.getStatus(), response: asJson(error.getResponse()) },
  }
}

/** Nest sends the response as JSON, so it may hold values that only `JSON.stringify` accepts, such as class instances. */
function asJson(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response) ?? 'null')
}
