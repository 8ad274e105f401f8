import { AsyncResource } from 'node:async_hooks'
import type { ExecutionContext, NestInterceptor } from '@nestjs/common'
import { from, mergeAll, Observable, type Subscriber } from 'rxjs'
import { rpcError } from '../../rpc/internal.ts'

/** True once nothing waits for this work any more, as after a timeout. */
export type IsAbandoned = () => boolean

/** Ends a level with an error. */
type Fail = (error: unknown) => void

/** Runs the pipes and the method, and passes the method's values to `subscriber`. */
export type RunMethod = (subscriber: Subscriber<unknown>, isAbandoned: IsAbandoned) => Promise<void>

/**
 * The interceptors of one call or message, around its method.
 *
 * Interceptors for HTTP often turn an error or a timeout into a value. Taking that for success would acknowledge a message, or
 * commit a saga, whose work has not been done. So each level, which is an interceptor or the method, is watched here: it has
 * failed if it ends with an error, or if the level around it unsubscribes while waiting for it, as `timeout` does.
 *
 * As in HTTP, a caller that stops waiting does not unsubscribe the interceptors. One that has begun a transaction must still see
 * the method's result or error, or it would neither commit nor roll back.
 */
export class Interception {
  readonly #interceptors: readonly NestInterceptor[]
  readonly #context: ExecutionContext
  readonly #runMethod: RunMethod
  readonly #signal: AbortSignal
  /** Every call of an interceptor and every run of the method. An interceptor may start the inner levels several times, or never. */
  readonly #work: { readonly ended: Promise<unknown>; readonly isAbandoned: IsAbandoned }[] = []
  /** The latest failure of a level, unless an interceptor has tried again since. */
  #failure: { readonly error: unknown } | undefined

  constructor(
    interceptors: readonly NestInterceptor[],
    context: ExecutionContext,
    signal: AbortSignal,
    runMethod: RunMethod,
  ) {
    this.#interceptors = interceptors
    this.#context = context
    this.#signal = signal
    this.#runMethod = runMethod
  }

  /** The values that leave the outermost interceptor. */
  values(): Observable<unknown> {
    return this.#level(0, () => false)
  }

  /** Call it after `values` has completed. Rejects with a failure that an interceptor has hidden. */
  async checkSuccess(): Promise<void> {
    // An interceptor may have answered while the method is still running.
    for (const { ended, isAbandoned } of this.#work) if (!isAbandoned()) await ended
    if (this.#failure) throw this.#failure.error
  }

  /** Resolves when all work has ended, including abandoned work that could not be stopped. */
  async ended(): Promise<void> {
    for (const { ended } of this.#work) await ended
  }

  #level(index: number, isAbandonedAbove: IsAbandoned, failAbove?: Fail): Observable<unknown> {
    const subscribe = (subscriber: Subscriber<unknown>) => {
      // The method does not start again after an abort, so an interceptor that retries without a limit would never end.
      if (this.#signal.aborted && this.#failure) failAbove?.(this.#failure.error)

      // An interceptor that awaits the inner levels with a promise continues after it has been unsubscribed.
      if (isAbandonedAbove()) return subscriber.error(abandoned())
      this.#failure = undefined

      // True while the level around may unsubscribe without harm: at the end, and in reaction to a value, as `take(1)` does.
      let mayLeave = false
      let hasFailed = false
      const isAbandoned = (): boolean => hasFailed || isAbandonedAbove()
      const fail: Fail = (error) => {
        if (!isAbandoned()) this.#failure = { error }
        hasFailed = true
        subscriber.error(error)
      }
      subscriber.add(() => {
        if (!mayLeave && !hasFailed) fail(abandoned())
      })

      // A failure that this level has hidden goes outward again, so that a cache does not store its substitute. Abandoned work
      // fails even if a retry has succeeded meanwhile, so that a transaction around it does not commit too.
      const unlessFailed = (pass: () => void): void => {
        if (this.#failure || isAbandoned()) {
          fail(this.#failure ? this.#failure.error : abandoned())
          return
        }
        mayLeave = true
        pass()
        mayLeave = subscriber.closed
      }
      return this.#start(index, isAbandoned, fail).subscribe({
        next: (value) => unlessFailed(() => subscriber.next(value)),
        complete: () => unlessFailed(() => subscriber.complete()),
        error: fail,
      })
    }

    // Each level runs in the async context in which `handle` was called, where an interceptor may have added a store.
    return new Observable(AsyncResource.bind(subscribe))
  }

  #start(index: number, isAbandoned: IsAbandoned, fail: Fail): Observable<unknown> {
    const interceptor = this.#interceptors[index]
    if (interceptor === undefined)
      return new Observable((subscriber) => {
        const ended = this.#runMethod(subscriber, isAbandoned).then(
          () => subscriber.complete(),
          (error: unknown) => subscriber.error(error),
        )
        this.#work.push({ ended, isAbandoned })
      })

    const handle = () => this.#level(index + 1, isAbandoned, fail)
    const intercepting = (async () => interceptor.intercept(this.#context, { handle }))()
    this.#work.push({ ended: Promise.allSettled([intercepting]), isAbandoned })
    return from(intercepting).pipe(mergeAll())
  }
}

export function abandoned(): Error {
  return rpcError('RPC_CANCELLED', 'an interceptor or the caller stopped waiting for the method')
}
