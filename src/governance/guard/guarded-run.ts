import { isNotExecuted, withOverallOutcome } from '../../platform/base/index.ts'
import { callerCauseOf, causedByCaller, type Priority } from '../core/index.ts'

export interface RunOptions {
  /**
   * Key of the call. A limit with `keysMax` and the `last-good` fallback require it, and a `call` fallback and a `call` mock
   * receive it. A guard with none of these refuses it.
   */
  readonly key?: string
  /** Aborting rejects with the signal's reason, releases the call's permits and aborts the function's signal. */
  readonly signal?: AbortSignal
  /** Default `normal`. */
  readonly priority?: Priority
  /** Rate-limit permits that the call consumes. Default 1. */
  readonly permits?: number
}

/** One call of `guard.run`, with all its retries and hedges. It knows whether the function may have had an effect. */
export class GuardedRun {
  readonly options: RunOptions
  /** The deadline of all attempts, in monotonic ms. */
  deadlineMs: number = Number.POSITIVE_INFINITY
  /** Number of attempts that have begun, less those that failed as `not-executed`. */
  #mayHaveRun = 0
  /** The latest error of an attempt that may have run. */
  #failure: unknown

  constructor(options: RunOptions) {
    this.options = options
  }

  began(): void {
    this.#mayHaveRun++
  }

  /** Records an error that the function has thrown. */
  failed(error: unknown): void {
    if (isNotExecuted(error)) this.#mayHaveRun--
    else this.#failure = error
  }

  /** Every error passes this before it reaches the caller or a fallback. */
  withOverallOutcome(error: unknown): unknown {
    // A refused retry would otherwise hide why the function failed.
    const overall = withOverallOutcome(error, this.#mayHaveRun > 0, this.#failure)
    const callerCause = overall === error ? undefined : callerCauseOf(error)
    return callerCause === undefined ? overall : causedByCaller(overall as Error, callerCause)
  }
}
