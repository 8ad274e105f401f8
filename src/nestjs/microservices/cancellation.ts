import { Observable, tap } from 'rxjs'

/**
 * Ends the Observables of one delivery, each only once it has emitted. An interceptor makes every result an Observable, and could
 * not end its transaction if it were unsubscribed while the handler runs.
 */
export class Cancellation {
  #isCancelled = false
  readonly #completions: (() => void)[] = []

  /** Returns an Observable with the same values that also completes after `cancel`. */
  applyTo(values: Observable<unknown>): Observable<unknown> {
    return new Observable((subscriber) => {
      let hasEmitted = false
      const emitted = (): void => {
        if (hasEmitted) return
        hasEmitted = true
        this.#completions.push(() => subscriber.complete())
        if (this.#isCancelled) this.cancel()
      }
      return values.pipe(tap(emitted)).subscribe(subscriber)
    })
  }

  cancel(): void {
    this.#isCancelled = true
    // The completion of an interceptor follows its value in the same tick.
    for (const complete of this.#completions.splice(0)) process.nextTick(complete)
  }
}
