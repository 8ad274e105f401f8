import { shownError } from '../base/index.ts'
import { inspected } from './inspected.ts'

/**
 * What code of the application throws that only looks on: a listener, an SDK that records. It reaches no call and no
 * message; the first of it is told as a process warning, for it may come with every one.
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
      `${this.#observer} failed: ${shownError(error)}; what it looks at goes on without it, and further failures are not told`,
      { type: 'FenbuObserverFailure', detail: inspected(error) },
    )
  }

  /**
   * Runs the action within what the observer does around it. What the action throws is its caller's; what happens around
   * it is not, and then the action runs without.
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
