import { type ArgumentsHost, Catch, HttpException } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { DefinedError, RemoteError } from '../rpc/index.ts'

/**
 * Answers an HTTP request with the status and body of the `HttpException` or `RpcException` that another service has thrown.
 * An error of `defineError` gets its `httpStatus`. Any other remote error gives 500. Add it to `providers` as `{ provide: APP_FILTER, useClass: RemoteErrorFilter }`.
 */
export class RemoteErrorFilter extends BaseExceptionFilter {
  override catch(error: RemoteError | DefinedError, host: ArgumentsHost): void {
    if (host.getType() !== 'http') throw error

    if (error instanceof DefinedError) {
      const { code, message, data: details, definition } = error
      const statusCode = definition.httpStatus
      super.catch(
        statusCode ? new HttpException({ statusCode, code, message, details }, statusCode) : error,
        host,
      )
      return
    }

    const { response, status } = Object(error.details)
    // A client would take a status below 400 for success or a redirect.
    const isAnswer = error.code === 'RPC_HTTP_EXCEPTION' && status >= 400
    super.catch(isAnswer ? new HttpException(response, status) : error, host)
  }
}

/** Nest selects a filter with `instanceof`. A declared error without a status is left to the application's other filters. */
class ErrorWithStatus extends Error {
  static override [Symbol.hasInstance](error: unknown): boolean {
    return error instanceof DefinedError && error.definition.httpStatus !== undefined
  }
}
Catch(RemoteError, ErrorWithStatus)(RemoteErrorFilter)
