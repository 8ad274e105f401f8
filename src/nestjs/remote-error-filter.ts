import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException, Logger } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { throwError } from 'rxjs'
import { describeError } from '../platform/base/index.ts'
import { DefinedError, RemoteError } from '../rpc/index.ts'
import { retriedEvents } from './retried-events.ts'

/**
 * Answers an HTTP request with the status and body of the `HttpException` or `RpcException` that another service has thrown.
 * An error of `defineError` gets its `httpStatus`. Any other remote error gives 500. Add it to `providers` as `{ provide: APP_FILTER, useClass: RemoteErrorFilter }`.
 * The caller of a microservice gets that body as its error, with `statusCode`. An event still fails.
 */
export class RemoteErrorFilter extends BaseExceptionFilter {
  override catch(
    error: RemoteError | DefinedError,
    host: ArgumentsHost,
  ): ReturnType<ExceptionFilter['catch']> {
    if (host.getType() === 'http') return super.catch(answerOf(error) ?? error, host)
    if (host.getType() !== 'rpc' || retriedEvents.has(host.getArgByIndex(1))) throw error

    // Nest's transports send no reply if a filter throws.
    const answer = answerOf(error)
    if (answer === undefined) Logger.error(describeError(error), error.stack, RemoteErrorFilter.name)
    return throwError(() => replyOf(answer))
  }
}

/** Returns undefined for an error that the caller must not see. */
function answerOf(error: RemoteError | DefinedError): HttpException | undefined {
  if (error instanceof DefinedError) {
    const { code, message, data: details, definition } = error
    const statusCode = definition.httpStatus
    return statusCode ? new HttpException({ statusCode, code, message, details }, statusCode) : undefined
  }

  const { response, status } = Object(error.details)
  // A client would take a status below 400 for success or a redirect.
  const isAnswer = error.code === 'RPC_HTTP_EXCEPTION' && status >= 400
  return isAnswer ? new HttpException(response, status) : undefined
}

/** Nest's own error replies have `status` and `message`. */
function replyOf(answer: HttpException | undefined): object {
  if (answer === undefined) return { status: 'error', message: 'Internal server error' }

  const response = answer.getResponse()
  const body = typeof response === 'object' && !Array.isArray(response) ? response : { message: response }
  return { status: 'error', statusCode: answer.getStatus(), message: answer.message, ...body }
}

/** Nest selects a filter with `instanceof`. A declared error without a status is left to the application's other filters. */
class ErrorWithStatus extends Error {
  static override [Symbol.hasInstance](error: unknown): boolean {
    return error instanceof DefinedError && error.definition.httpStatus !== undefined
  }
}
Catch(RemoteError, ErrorWithStatus)(RemoteErrorFilter)
