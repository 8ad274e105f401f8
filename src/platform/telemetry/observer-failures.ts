import { describeError } from '../base/index.ts'
import { inspected } from './inspected.ts'

/**
 * Contains the errors of an observer, such as a listener or an OpenTelemetry SDK, so that they cannot fail a call or a
 * message. Only the first becomes a process warning, because the same error may occur on every call.
 */
export class ObserverFailures {
  readonly #observer: string
  #reported = false

  constructor(observer: string) {
    this.#observer = observer
  }

  report(error: unknown): void {
    if (this.#reported) return
    this.#reported = true
    process.emitWarning(
      `${this.#observer} failed: ${describeError(error)}; the observed operation is unaffected, and further failures are not reported`,
      { type: 'FenbuObserverFailure', detail: inspected(error) },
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
