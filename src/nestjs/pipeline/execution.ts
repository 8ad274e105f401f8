import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { isNativeError } from 'node:util/types'
import {
  type CanActivate,
  type ExceptionFilter,
  type ExecutionContext,
  ForbiddenException,
  HttpException,
  type NestInterceptor,
} from '@nestjs/common'
import { type Observable, tap } from 'rxjs'
import {
  abortableWait,
  describeError,
  isFenbuError,
  isHttpAnswer,
  isObservable,
  lastValue,
  type Observable as Subscribable,
  subscribed,
} from '../../platform/base/index.ts'
import { nestAnswerOf } from '../../platform/frameworks/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import {
  type AmbientCall,
  allValues,
  ambientCall,
  destroyNodeStream,
  iteratorOf,
  rpcError,
} from '../../rpc/internal.ts'
import { catches, nameOf } from '../metadata.ts'
import { Interception, type MethodRun } from './interception.ts'
import { abandoned } from './level-run.ts'
import type { PipelineMethod } from './method.ts'
import { executionContext, type FenbuRequest, RecordedResponse } from './request.ts'
import { RequestScope } from './scope.ts'

/** The statuses with which a guard asks the sender to try again: Request Timeout and Too Many Requests. */
const TEMPORARY_STATUSES = [408, 429]

/** One call or message on its way through guards, interceptors, pipes, the method and exception filters. */
export class Execution {
  readonly #method: PipelineMethod
  readonly #request: FenbuRequest
  readonly #response = new RecordedResponse()
  readonly #context: ExecutionContext
  readonly #scope: RequestScope
  readonly #signal: AbortSignal
  /** Undefined for a message. */
  readonly #call: AmbientCall | undefined
  #isStream = false
  #isAdmitted = false
  #hasMethodStarted = false
  #hasRun = false
  #hasInterceptors = false
  /** Undefined until the guards have passed. */
  #interception: Interception | undefined
  /** Runs a function in the async context that the guards have left, where a filter may look for a request id. */
  #afterGuardsContext = <Result>(action: () => Result): Result => action()
  /** Number of values of a stream that have left the interceptors, and that the caller has not yet taken. */
  #untaken = 0
  #onTaken = (): void => {}

  constructor(method: PipelineMethod, request: FenbuRequest, signal: AbortSignal) {
    this.#method = method
    this.#request = request
    this.#context = executionContext(method.type, method.handler, request, this.#response)
    this.#scope = new RequestScope(method, request)
    this.#signal = signal
    this.#call = request.call && ambientCall()
  }

  /** Runs only the guards, ahead of `result` or `stream`, and then `next` in the async context that they have left. */
  async admit<Result>(next: (args: readonly unknown[]) => Promise<Result>): Promise<Result> {
    const proceed = await this.#afterGuards(() => AsyncResource.bind(next)).catch(async (error: unknown) => {
      throw await this.#failure(error)
    })
    return await proceed(this.#request.args)
  }

  /** Replaces the arguments that the guards have seen with those that the service's schemas have made of them. */
  withArguments(args: readonly unknown[]): this {
    Object.assign(this.#request, { args })
    return this
  }

  /** Resolves with the last value that leaves the interceptors. An abort reaches them only as an error of the method. */
  async result(): Promise<unknown> {
    this.#reportMethodStart()
    try {
      const result = await lastValue(await this.#afterGuards(() => this.#intercepted()))
      this.#checkResponse()
      return result
    } catch (error) {
      throw await this.#failure(error)
    }
  }

  /** Resolves when the method and the interceptors have ended. That may be later than `result`, because an interceptor's timeout cannot stop it. */
  async ended(): Promise<void> {
    await this.#interception?.ended()
  }

  /** Yields every value that leaves the interceptors. */
  async *stream(): AsyncGenerator<unknown, void> {
    this.#isStream = true
    try {
      const values = (await this.#afterGuards(() => this.#intercepted())).pipe(tap(() => this.#untaken++))
      for await (const value of allValues(values, this.#signal)) {
        yield value
        if (--this.#untaken === 0) this.#onTaken()
      }
      this.#checkResponse()
    } catch (error) {
      throw await this.#failure(error)
    }
  }

  async #afterGuards<Result>(action: () => Result): Promise<Awaited<Result>> {
    const guards = this.#isAdmitted ? [] : await this.#method.enhancers<CanActivate>('guards', this.#scope)
    try {
      for (const guard of guards) {
        const answer = await guard.canActivate(this.#context)
        const isAllowed = isObservable(answer) ? await lastValue(answer, this.#signal) : answer
        if (!isAllowed) throw new ForbiddenException('Forbidden resource')
      }
    } finally {
      this.#afterGuardsContext = AsyncLocalStorage.snapshot()
    }
    this.#isAdmitted = true
    return await action()
  }

  /** The pipes and the method, inside their interceptors. */
  async #intercepted(): Promise<Observable<unknown>> {
    const interceptors = await this.#method.enhancers<NestInterceptor>('interceptors', this.#scope)
    this.#hasInterceptors = interceptors.length > 0
    const instance = await this.#scope.resolve(this.#method.owner)
    this.#interception = new Interception({
      interceptors,
      context: this.#context,
      signal: this.#signal,
      call: this.#call,
      kind: this.#request.message ? 'message' : this.#isStream ? 'stream' : 'call',
      runMethod: (run) => this.#run(instance, run),
    })
    return this.#interception.values()
  }

  async #run(instance: object, run: MethodRun): Promise<void> {
    this.#hasRun = true
    const args = await this.#method.argumentsFor(this.#request, this.#context, this.#scope)
    // The pipes may have taken longer than the caller or an interceptor was willing to wait.
    this.#signal.throwIfAborted()
    if (run.interest.closed) throw abandoned()

    this.#hasMethodStarted = true
    this.#reportMethodStart()
    const returned: unknown = Reflect.get(instance, this.#method.name).apply(instance, args)
    // A forwarded call is a promise and also a stream.
    const result = this.#isStream && isAsyncIterable(returned) ? returned : await returned

    if (isObservable(result)) return await this.#subscribe(result, run)
    if (!isAsyncIterable(result) || this.#request.message) return run.emit(result)
    if (this.#isStream) return await this.#forward(result, run)
    // An interceptor would take the stream for one value, and a serializer would not see its items.
    throw rpcError(
      'RPC_METHODS_INVALID',
      `${this.#method.label} returned a stream; with pipeline: true, write it as an async generator or declare it with stream`,
    )
  }

  /** A call that fails before its method has started leaves its idempotency key free for a repeat. */
  #reportMethodStart(): void {
    const call = this.#call
    // An interceptor of `provide` may run the whole pipeline again, after an earlier run has started the method.
    if (call !== undefined && call.isBeforeMethod !== false) call.isBeforeMethod = !this.#hasMethodStarted
  }

  /**
   * Passes on the values of a method's Observable. To unsubscribe does not stop one such as `from(promise)`, and an interceptor
   * would roll back while it is still writing. So unless it is a stream, only the level directly around it can unsubscribe.
   */
  async #subscribe(values: Subscribable, { emit, interest, subscription: around }: MethodRun): Promise<void> {
    const wanted = this.#isStream ? interest : around
    if (wanted.closed) return
    // This is the result if the Observable has no value.
    if (!this.#isStream) emit(undefined)

    await abortableWait<void>(this.#hasInterceptors ? undefined : this.#signal, (resolve, reject) => {
      const subscription = values.subscribe({ next: emit, error: reject, complete: resolve })
      const unsubscribe = (): void => subscription.unsubscribe()
      wanted.add(() => {
        unsubscribe()
        resolve()
      })
      return unsubscribe
    })
  }

  /** An Observable cannot be paused, so the next value is read only when the caller has taken the earlier ones. */
  async #forward(source: AsyncIterable<unknown>, { emit, interest }: MethodRun): Promise<void> {
    // The loop alone would stop an idle source only after its next value.
    const iterator = iteratorOf(source)
    interest.add(() => {
      destroyNodeStream(source)
      void Promise.allSettled([iterator.return?.()])
      this.#onTaken()
    })

    for await (const value of { [Symbol.asyncIterator]: () => ({ next: () => iterator.next() }) }) {
      emit(value)
      if (this.#untaken > 0 && !interest.closed)
        await new Promise<void>((resolve) => {
          this.#onTaken = resolve
        })
      if (interest.closed) return
    }
  }

  /** An interceptor for HTTP may have sent an error response instead of running the method. */
  #checkResponse(): void {
    const { body, statusCode } = this.#response
    if (!this.#hasRun && statusCode >= 400) throw new HttpException(body, statusCode)
  }

  /** Runs the exception filter, and returns the error with which the call or message fails. */
  async #failure(error: unknown): Promise<unknown> {
    if (this.#signal.aborted && error === this.#signal.reason) return error
    const isRefusal = !this.#hasMethodStarted && isHttpAnswer(error)
    const filtered = await this.#afterGuardsContext(() => this.#filtered(error))
    if (!isRefusal) return filtered
    if (this.#request.message === undefined || TEMPORARY_STATUSES.includes(error.getStatus())) return error

    // Another attempt would be refused too, so the message goes to the dead-letter queue. The import is dynamic, so that
    // an application without messages does not load their client.
    const { nonRetryable } = await import('../../mq/index.ts')
    return nonRetryable(error)
  }

  /** A filter can replace the error, but whatever it returns, the failure remains one. */
  async #filtered(error: unknown): Promise<unknown> {
    const response = new RecordedResponse()
    let filter: ExceptionFilter | undefined
    try {
      const filters = await this.#method.enhancers<ExceptionFilter>('filters', this.#scope)
      filter = filters.findLast((each) => catches(each, error))
      const host = executionContext(this.#method.type, this.#method.handler, this.#request, response)
      await subscribed(filter?.catch(error, host), (values) => lastValue(values, this.#signal))
    } catch (thrown) {
      // A filter for microservices fails with the body of its reply, as in `throwError(() => exception.getError())`.
      const answer = this.#call && !isHttpAnswer(error) ? nestAnswerOf(error) : undefined
      if (answer && !(thrown instanceof Error) && !isNativeError(thrown))
        return new HttpException(thrown as string | object, answer.status)

      // A `TypeError` means that the filter has used a part of an HTTP request or response that is missing here.
      if (thrown === error || (filter !== undefined && !(thrown instanceof TypeError))) return thrown
      warn(
        `the exception filter ${filter ? `${nameOf(filter)} ` : ''}of ${this.#method.label} failed, so the original error is kept: ${describeError(thrown)}. Let it rethrow the error if host.getType() is 'fenbu'`,
        { type: 'FenbuNestFilter' },
      )
      return error
    }

    // Callers and sagas depend on the codes of fenbu's errors, and a message's error may hold a decision about its retry.
    const { body, statusCode } = response
    const isKept = this.#request.message !== undefined || isFenbuError(error) || isHttpAnswer(error)
    return !isKept && statusCode >= 400 && statusCode < 500 ? new HttpException(body, statusCode) : error
  }
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value
}
