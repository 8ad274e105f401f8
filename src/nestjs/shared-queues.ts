import { optionError } from '../platform/base/index.ts'
import type { Served } from './decorators.ts'

/**
 * Refuses two methods that consume one queue. The broker gives each message to either of them, whatever its routing key, while
 * users of other NestJS libraries expect each method to get every message, or those of its own bindings.
 */
export function checkSharedQueues(served: readonly Served[]): void {
  const first = new Map<
    string,
    { readonly type: unknown; readonly method: PropertyKey; readonly label: string }
  >()
  for (const { owner, declaration } of served) {
    if (declaration.type === 'service') continue
    const { name, method } = declaration
    const queue = declaration.type === 'topic' ? `${name}:${declaration.subscriber}` : name
    const type: unknown = owner.instance.constructor
    const label = `${String(owner.name)}.${String(method)}`

    const other = first.get(queue) ?? { type, method, label }
    first.set(queue, other)
    // Several instances of one class handle a message in the same way.
    if (other.type === type && other.method === method) continue
    throw optionError(
      'OPTION_INVALID',
      `${other.label} and ${label} both consume the queue ${JSON.stringify(queue)}, so each message would go to either of them; give each its own queue or subscriber name, or branch on context.routingKey in one method`,
    )
  }
}
