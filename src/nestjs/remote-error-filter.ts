import {
  type ArgumentsHost,
  Catch,
  type ExceptionFilter,
  HttpException,
  type HttpServer,
  Logger,
} from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { defer, from, isObservable, mergeMap, of, throwError } from 'rxjs'
import { describeError, isThenable, withoutQuotedValues } from '../platform/base/index.ts'
import { DefinedError, RemoteError } from '../rpc/index.ts'
import { retriedEvents } from './retried-events.ts'
import { INTERNAL_REPLY, unusedReplies } from './unused-replies.ts'

/**
 * Answers an HTTP request with the status and body of the `HttpException` or `RpcException` that another service has thrown.
 * An error of `defineError` gets its `httpStatus`. Any other remote error gives 500. Add it to `providers` as `{ provide: APP_FILTER, useClass: RemoteErrorFilter }`.
 * The caller of a microservice gets that body as its error, with `statusCode`. An event still fails.
 * A subclass returns the result of `super.catch`. If it returns nothing instead, the caller gets an internal error.
 */
export class RemoteErrorFilter extends BaseExceptionFilter {
  constructor(applicationRef?: HttpServer) {
    super(applicationRef)
    if (new.target === RemoteErrorFilter) return

    // Nest calls this property, which sees the result of the subclass's method.
    const checkedCatch = (...args: [RemoteError | DefinedError, ArgumentsHost]): unknown => {
      const result: unknown = new.target.prototype.catch.apply(this, args)
      return checkedResult(result, ...args)
    }
    Object.defineProperty(this, 'catch', { value: checkedCatch, writable: true, configurable: true })
  }

  override catch(
    error: RemoteError | DefinedError,
    host: ArgumentsHost,
  ): ReturnType<ExceptionFilter['catch']> {
    if (host.getType() === 'http') return super.catch(answerOf(error) ?? error, host)
    if (host.getType() !== 'rpc' || retriedEvents.has(host.getArgByIndex(1))) throw error

    // Nest's transports send no reply if a filter throws.
    const answer = answerOf(error)
    if (answer === undefined) log(error)
    for (const key of keysOf(host)) unusedReplies.add(key)
    return throwError(() => {
      noteReplyUsed(host)
      return replyOf(answer)
    })
  }
}

/** Keeps a microservice's message failed, unless the subclass has answered it in another way. */
function checkedResult(result: unknown, error: RemoteError | DefinedError, host: ArgumentsHost): unknown {
  // A unit test may pass no host, or one with only the methods that the subclass calls.
  if (host?.getType?.() !== 'rpc') return result

  const orFailure = (value: unknown): unknown => {
    if (!unusedReplies.has(host)) return value
    if (isObservable(value)) {
      return defer(() => {
        noteReplyUsed(host)
        return value
      })
    }

    if (value !== undefined) {
      noteReplyUsed(host)
      return value
    }

    // `catch` has logged an error that has no answer.
    if (answerOf(error) !== undefined) log(error)
    return throwError(() => replyOf(undefined))
  }

  return isThenable(result) ? flattenedByRxjs(Promise.resolve(result).then(orFailure)) : orFailure(result)
}

/**
 * For a handler that returns an Observable, Nest passes a filter's promise to `from` of RxJS, and would send a resolved
 * Observable to the caller as a value. `from` prefers the interop method that this function adds to the promise.
 */
function flattenedByRxjs(result: Promise<unknown>): Promise<unknown> {
  const replies = from(result).pipe(mergeMap((value) => (isObservable(value) ? value : of(value))))
  // RxJS uses the symbol only if a polyfill has defined it before RxJS was loaded.
  for (const key of ['@@observable', Symbol.observable ?? '@@observable'])
    Object.assign(result, { [key]: () => replies })
  return result
}

function keysOf(host: ArgumentsHost): object[] {
  return [host, Object(host.getArgByIndex(1))]
}

function noteReplyUsed(host: ArgumentsHost): void {
  for (const key of keysOf(host)) unusedReplies.delete(key)
}

function log(error: Error): void {
  Logger.error(describeError(error), withoutQuotedValues(String(error.stack), error), RemoteErrorFilter.name)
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
  if (answer === undefined) return { ...INTERNAL_REPLY }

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
