import { txError } from '../../platform/sql/internal.ts'

/** Refuses a second handler that gets one delivery under the same consumer name, which the barrier would skip as a duplicate. */
export class ConsumerNames {
  /** By the context of a delivery: the handler of each name. */
  readonly #handlers = new WeakMap<object, Map<string, unknown>>()

  check(context: object, consumer: string, handler: unknown): void {
    const handlers = this.#handlers.get(context) ?? new Map<string, unknown>()
    if ((handlers.get(consumer) ?? handler) !== handler) {
      const text = `two idempotent handlers with the consumer name ${consumer} get the same delivery: give each its own name`
      throw txError('TX_KEY_REUSED', text)
    }
    this.#handlers.set(context, handlers.set(consumer, handler))
  }
}
