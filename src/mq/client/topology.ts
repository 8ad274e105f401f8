import type { FieldTable } from '../core/index.ts'
import type { BrokerLink } from './broker-link.ts'
import type { Channel } from './channel.ts'
import type { CallableMethod, GivenFields } from './methods.ts'

/** One idempotent declare or bind method. */
export type Step = {
  [Name in CallableMethod]: { readonly name: Name; readonly fields: GivenFields<Name> }
}['queue.declare' | 'exchange.declare' | 'queue.bind']

/**
 * The queues, exchanges and bindings that a publisher or consumer needs. Declarations with equal steps are the same.
 */
export interface Declaration {
  readonly steps: readonly Step[]
}

/** Declares a queue that survives a broker restart. */
export function durableQueue(queue: string, args: FieldTable = new Map()): Step {
  return { name: 'queue.declare', fields: { queue, durable: true, arguments: args } }
}

/**
 * Declares queues, exchanges and bindings once per connection. It uses its own channel, so that a refused declaration
 * does not close a publisher's or consumer's.
 */
export class Topology {
  readonly #link: BrokerLink
  readonly #declared = new Map<string, Promise<void>>()
  readonly #completed = new Set<string>()
  #channel: Channel | undefined
  /** Declarations run one at a time, because a refusal would fail all that are pending on the channel. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(link: BrokerLink) {
    this.#link = link
  }

  isDeclared(declaration: Declaration): boolean {
    return declaration.steps.length === 0 || this.#completed.has(keyOf(declaration))
  }

  /** Rejects with the broker's refusal (`MQ_…`); the next call tries again. */
  declare(declaration: Declaration): Promise<void> {
    const known = this.#declared.get(keyOf(declaration))
    if (known) return known
    const declared = this.#last.then(() => this.#run(declaration))
    this.#last = declared.catch(() => this.forget(declaration))
    this.#declared.set(keyOf(declaration), declared)
    return declared
  }

  /** Makes the next `declare` go to the broker again, because the entity may have been deleted. */
  forget(declaration: Declaration): void {
    this.#completed.delete(keyOf(declaration))
    this.#declared.delete(keyOf(declaration))
  }

  async #run(declaration: Declaration): Promise<void> {
    for (const { name, fields } of declaration.steps) {
      if (!this.#channel?.isOpen) this.#channel = await this.#link.channel({})
      await this.#channel.call(name, fields as GivenFields<typeof name>)
    }
    this.#completed.add(keyOf(declaration))
  }
}

const keys = new WeakMap<Declaration, string>()

function keyOf(declaration: Declaration): string {
  let key = keys.get(declaration)
  if (key === undefined) {
    key = JSON.stringify(declaration.steps, (_name, value: unknown) => {
      if (value instanceof Map) return [...value]
      return typeof value === 'bigint' ? `${value}n` : value
    })
    keys.set(declaration, key)
  }
  return key
}
