import { rpcError } from './core/index.ts'
import { OwnedStream } from './transport/owned-stream.ts'

/** The rules by which a client or a provider reads and changes the outcome of an error. */
export interface OutcomeRules {
  isNotExecuted(error: unknown): boolean
  /** Copies an error whose outcome is `not-executed`. */
  withUnknownOutcome(error: unknown): unknown
  /** Identifies an explicit declaration of the error's outcome, if it has one. */
  declarationOf(error: unknown): object | undefined
}

/** One invocation of an interceptor, within that of the previous one. */
export interface Layer {
  readonly outer: Layer | undefined
}

/** One call of `next` by the last interceptor: a run of the handler, or on a client a call with its own retries. */
export interface ChainAttempt {
  readonly layer: Layer | undefined
  state: 'running' | 'may-have-run' | 'not-executed'
  stream: OwnedStream | undefined
}

/**
 * The outcome of a call that passes interceptors. They can make any number of attempts and then throw any error, so that
 * error does not say what the call has done. An attempt counts as run until its own error says otherwise, or until an
 * interceptor around it declares that it has undone it.
 */
export class ChainOutcome {
  readonly #rules: OutcomeRules
  readonly #attempts: ChainAttempt[] = []
  /** The declarations of inner layers. An interceptor that only passes an error on declares nothing. */
  #declarations: Set<object> | undefined
  #isReportedNotExecuted = false

  constructor(rules: OutcomeRules) {
    this.#rules = rules
  }

  /** Throws if the caller has been told that nothing ran, as when an interceptor gave up while an inner one was waiting. */
  begin(layer: Layer | undefined): ChainAttempt {
    if (this.#isReportedNotExecuted)
      throw rpcError('RPC_CANCELLED', 'next() was called after the call had failed', {
        outcome: 'not-executed',
      })

    const attempt: ChainAttempt = { layer, state: 'running', stream: undefined }
    this.#attempts.push(attempt)
    return attempt
  }

  succeeded(attempt: ChainAttempt, stream: AsyncIterable<unknown> | undefined): void {
    attempt.state = 'may-have-run'
    if (stream instanceof OwnedStream) attempt.stream = stream
  }

  failed(attempt: ChainAttempt, error: unknown): void {
    attempt.state = this.#rules.isNotExecuted(error) ? 'not-executed' : 'may-have-run'
    this.#takeDeclaration(error)
  }

  interceptorFailed(layer: Layer, error: unknown): void {
    if (!this.#takeDeclaration(error) || !this.#rules.isNotExecuted(error)) return
    for (const attempt of this.#attempts)
      if (attempt.state === 'may-have-run' && isWithin(attempt, layer)) attempt.state = 'not-executed'
  }

  /** Returns the error for the caller. Every error that ends the call or its stream passes this. */
  errorOfCall(error: unknown): unknown {
    if (!this.#rules.isNotExecuted(error)) return error
    if (this.#attempts.some((attempt) => this.#mayHaveRun(attempt)))
      return this.#rules.withUnknownOutcome(error)

    this.#isReportedNotExecuted = true
    return error
  }

  #mayHaveRun({ state, stream }: ChainAttempt): boolean {
    return state !== 'not-executed' && !this.#rules.isNotExecuted(stream?.thrown?.error)
  }

  /** Returns true if the error has a declaration that no inner layer has made. */
  #takeDeclaration(error: unknown): boolean {
    const declaration = this.#rules.declarationOf(error)
    if (declaration === undefined || this.#declarations?.has(declaration)) return false
    // The error of a stream leaves an attempt without passing `failed`.
    if (this.#attempts.some(({ stream }) => stream?.thrown?.error === error)) return false

    this.#declarations ??= new Set()
    this.#declarations.add(declaration)
    return true
  }
}

function isWithin(attempt: ChainAttempt, layer: Layer): boolean {
  for (let inner = attempt.layer; inner !== undefined; inner = inner.outer) if (inner === layer) return true
  return false
}
