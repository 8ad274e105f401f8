import type { FenbuError } from '../../base/index.ts'
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../core/index.ts'
import type { Channel, ChannelHandlers } from './channel.ts'
import type { CallableMethod, GivenFields } from './methods.ts'

/** One idempotent declare or bind method. */
export type Step = {
  [Name in CallableMethod]: { readonly name: Name; readonly fields: GivenFields<Name> }
}['queue.declare' | 'exchange.declare' | 'queue.bind' | 'exchange.bind']

/**
 * The queues, exchanges and bindings that a publisher or consumer needs. Declarations with equal steps are the same.
 */
export interface Declaration {
  readonly steps: readonly Step[]
  /** Translates the broker's refusal to declare `queue`. */
  readonly explain?: (error: FenbuError, queue: string) => FenbuError
  readonly onDeclared?: (link: TopologyLink) => void
}

/** The part of a `BrokerLink` that declarations use. */
export interface TopologyLink {
  readonly replicas: number | undefined
  channel(handlers: ChannelHandlers): Promise<Channel>
}

/** Declares a queue that survives a broker restart. */
export function durableQueue(queue: string, args: FieldTable = new Map()): Step {
  return { name: 'queue.declare', fields: { queue, durable: true, arguments: args } }
}

export function durableExchange(exchange: string, type: string, args: FieldTable = EMPTY_TABLE): Step {
  return { name: 'exchange.declare', fields: { exchange, type, durable: true, arguments: args } }
}

/**
 * The arguments of a queue that holds each message for `ttlMs` and then passes it to an exchange. At-least-once dead-lettering
 * keeps the message until its target queue accepts it, even if that queue is full. RabbitMQ offers it for quorum queues only
 * (since 3.10). These arguments cannot change: existing queues would answer 406.
 */
export function waitingQueueArguments(
  ttlMs: number,
  exchange: string,
  routingKey?: string,
): Map<string, FieldValue> {
  const args = new Map<string, FieldValue>([
    ['x-queue-type', 'quorum'],
    ['x-message-ttl', ttlMs],
    ['x-dead-letter-exchange', exchange],
    ['x-dead-letter-strategy', 'at-least-once'],
    ['x-overflow', 'reject-publish'],
  ])
  return routingKey === undefined ? args : args.set('x-dead-letter-routing-key', routingKey)
}

/**
 * Declares queues, exchanges and bindings once per connection. It uses its own channel, so that a refused declaration
 * does not close a publisher's or consumer's.
 */
export class Topology {
  readonly #link: TopologyLink
  readonly #declared = new Map<string, Promise<void>>()
  readonly #completed = new Set<string>()
  #channel: Channel | undefined
  /** Declarations run one at a time, because a refusal would fail all that are pending on the channel. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(link: TopologyLink) {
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
      await this.#channel.call(name, fields as GivenFields<typeof name>).catch((error: FenbuError) => {
        throw name === 'queue.declare' ? (declaration.explain?.(error, fields.queue!) ?? error) : error
      })
    }
    declaration.onDeclared?.(this.#link)
    this.#completed.add(keyOf(declaration))
  }
}

const keys = new WeakMap<readonly Step[], string>()

function keyOf({ steps }: Declaration): string {
  let key = keys.get(steps)
  if (key === undefined) {
    key = JSON.stringify(steps, (_name, value: unknown) => {
      if (value instanceof Map) return [...value]
      return typeof value === 'bigint' ? `${value}n` : value
    })
    keys.set(steps, key)
  }
  return key
}
