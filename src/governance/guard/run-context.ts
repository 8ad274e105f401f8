/** The argument of a governed function. */
export interface RunContext {
  /** Aborts on timeout, when the caller aborts, or when a concurrent hedged attempt wins. */
  readonly signal: AbortSignal
  /** Attempt number, from 1; each retry or hedge increments it. Use it to choose another replica. */
  readonly attempt: number
}

/** The documented part of an attempt, in own properties, so that the application can copy or log it. */
export class AttemptContext implements RunContext {
  /** A signal costs more than the rest of a call. One getter for all contexts lets them share their hidden class. */
  static readonly #SIGNAL: PropertyDescriptor & ThisType<AttemptContext> = {
    enumerable: true,
    configurable: true,
    get() {
      return this.#call.signal
    },
  }

  declare readonly signal: AbortSignal
  readonly attempt: number
  readonly #call: RunContext

  constructor(call: RunContext) {
    this.attempt = call.attempt
    this.#call = call
    Object.defineProperty(this, 'signal', AttemptContext.#SIGNAL)
  }
}
