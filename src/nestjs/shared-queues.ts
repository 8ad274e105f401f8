import { optionError } from '../platform/base/index.ts'
import { warn } from '../platform/telemetry/index.ts'
import type { Served } from './decorators.ts'

/**
 * Reports two methods that consume one queue. The broker gives each message to either of them, whatever its routing key, while
 * users of other NestJS libraries expect each method to get the messages of its own bindings. Without bindings, sharing the
 * work may be intended.
 */
export function checkSharedQueues(served: readonly Served[]): void {
  const first = new Map<string, { readonly label: string; readonly hasBindings: boolean }>()
  for (const { owner, declaration } of served) {
    if (declaration.type === 'service') continue
    const isTopic = declaration.type === 'topic'
    const queue = isTopic ? `${declaration.name}:${declaration.subscriber}` : declaration.name
    const label = `${String(owner.name)}.${String(declaration.method)}`
    const hasBindings = isTopic && declaration.options.bindings !== undefined

    const other = first.get(queue) ?? { label, hasBindings }
    first.set(queue, other)
    if (other.label === label) continue
    const problem = `${other.label} and ${label} both consume the queue ${JSON.stringify(queue)}, so each message goes to either of them; give each its own queue or subscriber name, or branch on context.routingKey in one method`
    if (hasBindings || other.hasBindings) throw optionError('OPTION_INVALID', problem)
    warn(problem, { type: 'FenbuNestOptions' })
  }
}
