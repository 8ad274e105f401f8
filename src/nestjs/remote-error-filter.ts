import { type ArgumentsHost, Catch, HttpException } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { RemoteError } from '../rpc/index.ts'

/**
 * Answers an HTTP request with the status and body of the `HttpException` or `RpcException` that another service has thrown.
 * Any other remote error gives 500. Add it to `providers` as `{ provide: APP_FILTER, useClass: RemoteErrorFilter }`.
 */
export class RemoteErrorFilter extends BaseExceptionFilter {
  override catch(error: RemoteError, host: ArgumentsHost): void {
    if (host.getType() !== 'http') throw error

    const { response, status } = Object(error.details)
    // A client would take a status below 400 for success or a redirect.
    const isAnswer = error.code === 'RPC_HTTP_EXCEPTION' && status >= 400
    super.catch(isAnswer ? new HttpException(response, status) : error, host)
  }
}
Catch(RemoteError)(RemoteErrorFilter)
