import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import type { Binding } from '../topology/binding.ts'

/** An index of one exchange's bindings, which selects those that match a message. */
export interface Matcher {
  add(binding: Binding): void
  remove(binding: Binding): void
  /** Calls `found` for each matching binding. Several may have the same destination. `message` is the record. */
  match(
    routingKeys: readonly string[],
    headers: FieldTable,
    found: (binding: Binding) => void,
    message: Uint8Array,
  ): void
}

/** A routing algorithm, chosen by the `type` of `exchange.declare`. */
export interface ExchangeType {
  readonly name: string
  /** True if routing depends on headers or properties, so that routes cannot be cached by routing key. */
  readonly readsHeaders: boolean
  /** Throws `MQ_PRECONDITION_FAILED` for an invalid binding key or arguments. */
  checkBinding?(args: FieldTable, routingKey: string): void
  matcher(): Matcher
}
