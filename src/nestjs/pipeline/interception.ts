import { AsyncResource } from 'node:async_hooks'
import type { ExecutionContext, NestInterceptor } from '@nestjs/common'
import { from, Observable, type Subscriber, type Subscription, tap } from 'rxjs'
import { warn } from '../../platform/telemetry/index.ts'
import { type AmbientCall, backInCall } from '../../rpc/internal.ts'
import { nameOf } from '../metadata.ts'
import { abandoned, LevelRun, type Outcome } from './level-run.ts'

/** Number of times that an interceptor gets an error for a run that it requests too late. Only an endless retry exceeds it. */
const REFUSALS_MAX = 100

type Emit = (value: unknown) => void

/** The connection between one run of the method and the interceptors around it. */
export interface MethodRun {
  readonly emit: Emit
  /** Closes when the result is no longer needed. The method must then not start. */
  readonly interest: Subscription
  /** Closes when the innermost interceptor unsubscribes. */
  readonly subscription: Subscription
}

export interface InterceptionOptions {
  readonly interceptors: readonly NestInterceptor[]
  readonly context: ExecutionContext
  readonly signal: AbortSignal
  /** Undefined for a message. */
  readonly call: AmbientCall | undefined
  readonly kind: 'call' | 'stream' | 'message'
  /** Runs the pipes and the method. */
  readonly runMethod: (run: MethodRun) => Promise<void>
}

/**
 * The interceptors of one call or message, around its method. Two rules distinguish them from those of an HTTP request.
 *
 * A level succeeds only after the level inside it has succeeded. Interceptors for HTTP often turn an error or a timeout into a
 * value, and taking that for success would acknowledge a message, or commit a saga, whose work has not been done.
 *
 * When the caller or an outer interceptor stops waiting, the inner interceptors stay subscribed, unless the method streams. They
 * still get a result or an error, so one that has begun a transaction commits it or rolls it back.
 */
export class Interception {
  readonly #options: InterceptionOptions
  /** Stands for the caller or the consumer, around the outermost level. */
  readonly #root = new LevelRun(undefined)

  constructor(options: InterceptionOptions) {
    this.#options = options
  }

  /** The values that leave the outermost level. The levels run in the async context of this call, which has the guards' stores. */
  values(): Observable<unknown> {
    return new Observable(
      AsyncResource.bind((subscriber: Subscriber<unknown>) => this.#start(0, this.#root, subscriber)),
    )
  }

  /** Resolves when all work has ended. That may be after the end of `values`, as after a timeout. */
  ended(): Promise<void> {
    return this.#root.innerEnded()
  }

  #start(index: number, outer: LevelRun, subscriber: Subscriber<unknown>): void {
    const run = new LevelRun(outer)
    run.isMethod = index === this.#options.interceptors.length

    // A stream's values pass at once. Otherwise only the last one passes, when the level has succeeded, because an outer
    // interceptor may commit as soon as it gets a value.
    let last: unknown[] = []
    let isPassing = false
    const emit: Emit = (value) => {
      if (this.#options.kind !== 'stream') {
        last = [value]
        return
      }
      isPassing = true
      subscriber.next(value)
      isPassing = false
    }

    subscriber.add(() => {
      if (run.isSettled) return
      // To unsubscribe in reaction to a value, as `take` does, is a regular end of a stream.
      run.settle(isPassing ? { type: 'succeeded' } : { type: 'abandoned', error: abandoned() })
      run.interest.unsubscribe()
    })

    const work = run.isMethod
      ? this.#options.runMethod({ emit, interest: run.interest, subscription: subscriber })
      : this.#intercept(index, run, emit)
    run.work = this.#outcomeOf(run, work).then((outcome) => {
      run.settle(outcome)
      if (outcome.type !== 'succeeded') return subscriber.error(outcome.error)
      for (const value of last) subscriber.next(value)
      subscriber.complete()
    })
  }

  async #outcomeOf(run: LevelRun, work: Promise<void>): Promise<Outcome> {
    try {
      await work
      await this.#abandonedRunsEnded(run)

      // A timeout further out has already reported a failure, or started a retry, so this run must not be committed.
      if (run.interest.closed) throw abandoned()
      return { type: 'succeeded' }
    } catch (error) {
      run.interest.unsubscribe()
      await this.#abandonedRunsEnded(run)
      return { type: 'failed', error }
    }
  }

  /**
   * A method that is still running could be overtaken by the next message of its key, or write after an outer interceptor has
   * ended its transaction. A call cannot wait for it, because an interceptor's timeout would then have no effect.
   */
  async #abandonedRunsEnded(run: LevelRun): Promise<void> {
    if (this.#options.kind === 'message') await run.innerEffectsEnded()
  }

  async #intercept(index: number, run: LevelRun, emit: Emit): Promise<void> {
    const { interceptors, context, signal, call, kind } = this.#options
    const interceptor = interceptors[index]!

    await new Promise<void>((resolve, reject) => {
      const startInner = (subscriber: Subscriber<unknown>): void => {
        // Each interceptor runs once even when it is too late for the method, because it may free what a provider holds.
        const isLateRepeat = run.inner.length > 0 && (signal.aborted || run.interest.closed)
        if (isLateRepeat) this.#refuse(interceptor, run, subscriber, reject)
        else backInCall(call, () => this.#start(index + 1, run, subscriber))
      }
      // The inner level runs in the async context in which `handle` was called, where the interceptor may have added a store.
      const handle = () => new Observable(AsyncResource.bind(startInner))

      // The Observable is subscribed even if the interest has closed meanwhile, because its `finalize` may free a connection.
      const subscribe = (values: Observable<unknown>): void => {
        const checked = kind === 'stream' ? from(values).pipe(tap(() => run.checkInner())) : from(values)
        const subscription = checked.subscribe({ next: emit, error: reject, complete: resolve })
        if (kind !== 'stream') return
        run.interest.add(subscription)
        run.interest.add(() => resolve())
      }
      Promise.resolve(interceptor.intercept(context, { handle })).then(subscribe).catch(reject)
    })

    // The interceptor may have answered while an inner run continues.
    for (const { settled } of run.inner) await settled
    run.checkInner()
  }

  /** Answers a request for a further inner run with an error, because the caller or an outer interceptor has stopped waiting. */
  #refuse(
    interceptor: NestInterceptor,
    run: LevelRun,
    subscriber: Subscriber<unknown>,
    giveUp: (error: unknown) => void,
  ): void {
    const { signal } = this.#options
    const error: unknown = signal.aborted ? signal.reason : abandoned()
    new LevelRun(run).settle({ type: 'failed', error })
    if (++run.refusals <= REFUSALS_MAX) {
      subscriber.error(error)
      return
    }

    // Without an answer the loop stops. To unsubscribe the interceptor could return a connection inside its transaction.
    warn(
      `the interceptor ${nameOf(interceptor)} has retried ${REFUSALS_MAX} times after a timeout or cancellation, and gets no further answer; give its retry a count`,
      { type: 'FenbuNestRetry' },
    )
    giveUp(error)
  }
}
