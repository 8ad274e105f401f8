import { type FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import type { Declaration } from './topology.ts'

/**
 * Declares the queues and bindings of one consumer. At the start any refusal fails the consumer, so that the application learns
 * of a wrong option. Later, an exchange may be missing only because its owner has not declared it again after a restart of the
 * broker. Each binding is then made independently, so that the queue keeps getting the messages of its other exchanges.
 */
export class ConsumerTopology {
  readonly #whole: Declaration
  readonly #queues: Declaration
  readonly #bindings: readonly Declaration[]
  /** The bindings that are missing, each with the broker's last refusal. */
  #refused = new Map<Declaration, FenbuError>()

  constructor(declaration: Declaration) {
    const stepsOf = (binding: number | undefined): Declaration['steps'] =>
      declaration.steps.filter((step) => step.binding === binding)
    const numbers = new Set(declaration.steps.flatMap(({ binding }) => binding ?? []))
    this.#whole = declaration
    this.#queues = { ...declaration, steps: stepsOf(undefined) }
    this.#bindings = [...numbers].map((binding) => ({ steps: stepsOf(binding) }))
  }

  /** The reasons why bindings are missing; undefined if none is. */
  get problem(): string | undefined {
    if (this.#refused.size === 0) return undefined
    const reasons = [...this.#refused.values()].map(({ message }) => message)
    return `${reasons.length} binding(s) cannot be made: ${reasons.join('; ')}`
  }

  /** Rejects with the first refusal. */
  declare(link: BrokerLink): Promise<void> {
    return declareAfresh(link, this.#whole)
  }

  /** Rejects if a queue is refused. A refused binding only becomes a `problem`. */
  async restore(link: BrokerLink): Promise<void> {
    await declareAfresh(link, this.#queues)
    await this.#bind(link, this.#bindings)
  }

  retryRefused(link: BrokerLink): Promise<void> {
    return this.#bind(link, [...this.#refused.keys()])
  }

  async #bind(link: BrokerLink, bindings: readonly Declaration[]): Promise<void> {
    const refused = new Map<Declaration, FenbuError>()
    for (const binding of bindings) {
      try {
        await declareAfresh(link, binding)
      } catch (error) {
        if (link.isClosed || !isFenbuError(error)) throw error
        refused.set(binding, error)
      }
    }
    this.#refused = refused
  }
}

/** Asks the broker even for what this connection has declared, because it may have been deleted since. */
function declareAfresh({ topology }: BrokerLink, declaration: Declaration): Promise<void> {
  topology.forget(declaration)
  return topology.declare(declaration)
}
