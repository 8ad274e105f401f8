import { runDetached } from '../async-context/index.ts'
import { describeError, isThenable } from '../base/index.ts'
import { describedWithStack } from './error-detail.ts'
import { warnOfHook } from './log.ts'
import type { WarningType } from './warning-types.ts'

/**
 * A place at which fenbu calls a function of the application, and does not await it. A throw or a rejection there
 * has no caller to go to, and would end the process. It becomes a warning with the name of the hook instead.
 */
export class UserHook {
  protected readonly name: string
  protected readonly type: WarningType
  /** The functions of which a promise has been reported. */
  readonly #asynchronous = new WeakSet<object>()

  /** `name` is the one in the manual. It must be a constant, because the rate of warnings is limited by it. */
  constructor(name: string, type: WarningType = 'FenbuHookFailure') {
    this.name = name
    this.type = type
  }

  /** Returns the result of `action`, or undefined if it throws. `occasion` continues "NAME failed". */
  call<Result>(action: () => Result, occasion?: () => string): Result | undefined {
    try {
      return this.watch(action(), occasion)
    } catch (error) {
      this.report(error, occasion)
      return undefined
    }
  }

  /** Calls a listener in an empty async context of its own. */
  notify<Event>(listener: (event: Event) => unknown, event: Event): void {
    runDetached(() => this.call(() => listener(event)))
  }

  /** Returns `result`, and reports its rejection. By itself, it is for a hook whose throw fails the operation. */
  watch<Result>(result: Result, occasion?: () => string): Result {
    if (mayReject(result)) Promise.resolve(result).catch((error: unknown) => this.report(error, occasion))
    return result
  }

  /** Like `watch`, where a plain value is needed. A promise causes one warning for `source`, which has returned it. */
  value<Result>(source: object, result: Result): Result {
    if (!mayReject(result)) return result

    if (!this.#asynchronous.has(source)) {
      this.#asynchronous.add(source)
      const problem = `${this.name} returned a promise, which fenbu does not await; make the function synchronous`
      warnOfHook(this.name, 'FenbuPromise', () => ({ problem }))
    }
    return this.watch(result)
  }

  /** Like `value` for the result of `action`. If that throws, the error is reported, and `fallback` is the value. */
  valueOr<Result>(fallback: Result, source: object, action: () => Result): Result {
    try {
      return this.value(source, action())
    } catch (error) {
      this.report(error)
      return fallback
    }
  }

  report(error: unknown, occasion?: () => string): void {
    warnOfHook(this.name, this.type, () => ({
      problem: `${this.name} failed${occasion ? ` ${occasion()}` : ''}: ${describeError(error)}`,
      error,
    }))
  }
}

/**
 * A logger, a tracing SDK or another hook that sees every operation. Only its first failure is reported, and
 * always as a process warning, because the log may be what has failed.
 */
export class ObserverHook extends UserHook {
  #hasReported = false

  constructor(name: string, type: WarningType = 'FenbuObserverFailure') {
    super(name, type)
  }

  override report(error: unknown): void {
    if (this.#hasReported) return
    this.#hasReported = true
    process.emitWarning(
      `${this.name} failed: ${describeError(error)}; the observed operation is unaffected, and further failures are not reported`,
      { type: this.type, detail: describedWithStack(error) },
    )
  }

  /**
   * Runs `action` inside the observer's wrapper. Errors of `action` propagate. If the wrapper throws before calling it,
   * `action` runs without the wrapper.
   */
  around<Result>(observe: (action: () => Result) => Result, action: () => Result): Result {
    let begun = false
    try {
      return observe(() => {
        begun = true
        return action()
      })
    } catch (error) {
      if (begun) throw error
      this.report(error)
      return action()
    }
  }
}

/** Calls a listener whose errors the manual declares to be uncaught exceptions. The caller goes on. */
export function callOrThrowLater(action: () => unknown): void {
  try {
    action()
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}

function mayReject(result: unknown): boolean {
  try {
    return isThenable(result)
  } catch {
    // `Promise.resolve` rejects with the error of that getter.
    return true
  }
}
