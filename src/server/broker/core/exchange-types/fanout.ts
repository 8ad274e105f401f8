import type { Binding } from '../topology/binding.ts'
import type { ExchangeType, Matcher } from './exchange-type.ts'

/** Matches all bindings. */
export const fanout: ExchangeType = {
  name: 'fanout',
  readsHeaders: false,
  matcher: () => new FanoutMatcher(),
}

class FanoutMatcher implements Matcher {
  readonly #bindings = new Set<Binding>()

  add(binding: Binding): void {
    this.#bindings.add(binding)
  }

  remove(binding: Binding): void {
    this.#bindings.delete(binding)
  }

  match(_routingKeys: unknown, _headers: unknown, found: (binding: Binding) => void): void {
    for (const binding of this.#bindings) found(binding)
  }
}
