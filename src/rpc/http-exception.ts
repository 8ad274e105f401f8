import type { RemoteFailure } from './core/index.ts'

/** The members by which an `HttpException` of NestJS is recognised, in any version and without importing it. */
interface HttpException extends Error {
  getStatus(): unknown
  getResponse(): unknown
}

/**
 * Returns the wire form of a NestJS `HttpException` with a status below 500, which is an answer that the application
 * means its caller to see. Returns undefined for any other value: from 500 on, it is a failure like any other.
 */
export function httpExceptionFailure(error: unknown): RemoteFailure | undefined {
  if (!isHttpException(error)) return undefined
  const status = error.getStatus()
  if (typeof status !== 'number' || !(status < 500)) return undefined
  return {
    code: 'RPC_HTTP_EXCEPTION',
    // The handler may have changed something before it threw.
    outcome: 'unknown',
    message: String(error.message),
    details: { status, response: asJson(error.getResponse()) },
  }
}

function isHttpException(error: unknown): error is HttpException {
  const { getStatus, getResponse } = Object(error) as Partial<HttpException>
  return typeof getStatus === 'function' && typeof getResponse === 'function'
}

/** Nest sends the response as JSON, so it may hold values that only `JSON.stringify` accepts, such as class instances. */
function asJson(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response) ?? 'null')
}
