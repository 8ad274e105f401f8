import type { Binding } from '../topology/binding.ts'
import type { ExchangeType, Matcher } from './exchange-type.ts'

/** Matches the bindings whose key equals the routing key. */
export const direct: ExchangeType = {
  name: 'direct',
  readsHeaders: false,
  matcher: () => new DirectMatcher(),
}

class DirectMatcher implements Matcher {
  readonly #byKey = new Map<string, Set<Binding>>()

  add(binding: Binding): void {
    const bindings = this.#byKey.get(binding.routingKey)
    if (bindings) bindings.add(binding)
    else this.#byKey.set(binding.routingKey, new Set([binding]))
  }

  remove(binding: Binding): void {
    const bindings = this.#byKey.get(binding.routingKey)
    bindings?.delete(binding)
    if (bindings?.size === 0) this.#byKey.delete(binding.routingKey)
  }

  match(routingKeys: readonly string[], _headers: unknown, found: (binding: Binding) => void): void {
    for (const key of routingKeys) for (const binding of this.#byKey.get(key) ?? []) found(binding)
  }
}
