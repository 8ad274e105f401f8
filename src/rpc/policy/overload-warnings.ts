import { bulkheadAdvice, type ResolvedBulkheadOptions } from '../../governance/internal.ts'
import { OverloadWarning } from '../../platform/telemetry/index.ts'

/** The overload warning of a method, which other methods may share. */
export type CallOverloadWarning = OverloadWarning<{ readonly method: string }>

const ADVICE_WITHOUT_BULKHEAD = {
  provider:
    'If the service is overloaded, set bulkhead: { maxConcurrent } where it is provided, to the size of its scarcest resource, such as a connection pool.',
  consumer:
    "If the service is overloaded, set bulkhead: { maxConcurrent } in this consumer's options for it, to this process's share of its capacity.",
}

/** The overload warnings of one service: one for each bulkhead, and one for all methods that have none. */
export class OverloadWarnings {
  readonly #side: 'provider' | 'consumer'
  readonly #service: string
  /** Methods with the same options object share a bulkhead. The key of the other methods is this object. */
  readonly #warnings = new WeakMap<object, CallOverloadWarning>()

  constructor(side: 'provider' | 'consumer', service: string) {
    this.#side = side
    this.#service = service
  }

  of(bulkhead: ResolvedBulkheadOptions | undefined): CallOverloadWarning {
    const key = bulkhead ?? this
    let warning = this.#warnings.get(key)
    if (warning === undefined) {
      warning = new OverloadWarning(({ method }) => ({
        calls: `calls in this ${this.#side} of ${this.#service} (most recently of the method ${method})`,
        advice: bulkhead ? bulkheadAdvice(bulkhead) : ADVICE_WITHOUT_BULKHEAD[this.#side],
      }))
      this.#warnings.set(key, warning)
    }
    return warning
  }
}
