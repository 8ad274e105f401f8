import type { Clock, FenbuError } from '../../platform/base/index.ts'
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../../protocols/amqp/index.ts'
import type { Channel, ChannelHandlers } from './channel.ts'
import type { CallableMethod, GivenFields } from './methods.ts'

/** One idempotent declare or bind method. */
export type Step = {
  [Name in CallableMethod]: { readonly name: Name; readonly fields: GivenFields<Name> }
}['queue.declare' | 'exchange.declare' | 'queue.bind' | 'exchange.bind'] & {
  /** Translates the broker's refusal of this step. */
  readonly explain?: (error: FenbuError) => FenbuError
  /** The number of the consumer's binding that alone needs this step. See `ConsumerTopology`. */
  readonly binding?: number
}

/** Sends one step to the broker. Rejects with its refusal, after which further steps can run. */
export type RunStep = (step: Step) => Promise<void>

/**
 * The queues, exchanges and bindings that a publisher or consumer needs. Declarations with equal steps are the same.
 */
export interface Declaration {
  readonly steps: readonly Step[]
  /** A queue with `x-expires`, which a publish does not renew. It counts as declared for `FRESH_MS`. */
  readonly expires?: { readonly queue: string; readonly isQuorum: boolean }
  /** Translates the broker's refusal to declare `queue`. */
  readonly explain?: (error: FenbuError, queue: string) => FenbuError
  /** Runs after `steps`, for further steps whose refusal is no failure. */
  readonly after?: (run: RunStep) => Promise<void>
  readonly onDeclared?: (link: TopologyLink) => void
}

/** The part of a `BrokerLink` that declarations use. */
export interface TopologyLink {
  readonly replicas: number | undefined
  channel(handlers: ChannelHandlers): Promise<Channel>
}

/** An `x-delivery-limit` that overrides RabbitMQ 4's limit of 20 deliveries. RabbitMQ 3 has no value for none. */
export const DELIVERY_LIMIT_NONE: number = 2 ** 31 - 1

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

/** Shorter than the 2 s for which a delayed message waits before it needs a second queue. */
const VERIFY_INTERVAL_MS = 1_000
const FRESH_MS = 1_000

/**
 * Declares queues, exchanges and bindings once per connection. It uses its own channel, so that a refused declaration
 * does not close a publisher's or consumer's.
 */
export class Topology {
  readonly #link: TopologyLink
  readonly #clock: Clock
  readonly #declared = new Map<string, Promise<void>>()
  /** When each declaration was completed. */
  readonly #completed = new Map<string, number>()
  /** When each declaration may be verified next; infinite while it is being verified. */
  readonly #verifyAtMs = new Map<string, number>()
  #channel: Channel | undefined
  /** Declarations run one at a time, because a refusal would fail all that are pending on the channel. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(link: TopologyLink, clock: Clock) {
    this.#link = link
    this.#clock = clock
  }

  isDeclared(declaration: Declaration): boolean {
    if (declaration.expires) this.#forgetIfStale(declaration)
    return declaration.steps.length === 0 || this.#completed.has(keyOf(declaration))
  }

  /** Rejects with the broker's refusal (`MQ_…`); the next call tries again. */
  declare(declaration: Declaration): Promise<void> {
    if (declaration.expires) this.#forgetIfStale(declaration)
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

  /**
   * Declares again in the background if one of the queues or exchanges has been deleted. It asks the broker at most once in
   * `VERIFY_INTERVAL_MS`, and passively, because RabbitMQ writes even an existing binding to its metadata store.
   */
  verify(declaration: Declaration, nowMs: number): void {
    const key = keyOf(declaration)
    const atMs = this.#verifyAtMs.get(key)
    const end = (): void => void this.#verifyAtMs.set(key, nowMs + VERIFY_INTERVAL_MS)
    // The first call follows a declaration.
    if (atMs === undefined) end()
    if (atMs === undefined || nowMs < atMs) return
    this.#verifyAtMs.set(key, Number.POSITIVE_INFINITY)
    const passive = declaration.steps
      .filter(({ name }) => name.endsWith('.declare'))
      .map(({ name, fields }) => ({ name, fields: { ...fields, passive: true } }) as Step)
    this.#last = this.#last
      .then(() => this.#call({ steps: passive }))
      .catch(() => this.#call(declaration))
      // The next message to each destination declares it, and fails with the broker's refusal.
      .catch(() => {
        this.#completed.clear()
        this.#declared.clear()
      })
      .then(end)
  }

  #forgetIfStale(declaration: Declaration): void {
    const completedMs = this.#completed.get(keyOf(declaration))
    if (completedMs !== undefined && this.#clock.monotonicMs() - completedMs >= FRESH_MS)
      this.forget(declaration)
  }

  async #run(declaration: Declaration): Promise<void> {
    await this.#call(declaration)
    if (declaration.expires?.isQuorum) await this.#renewQuorumQueue(declaration.expires.queue)
    await declaration.after?.(this.#runStep)
    declaration.onDeclared?.(this.#link)
    this.#completed.set(keyOf(declaration), this.#clock.monotonicMs())
  }

  /** RabbitMQ restarts the `x-expires` of a quorum queue for `basic.get`, but not for a declaration. */
  async #renewQuorumQueue(queue: string): Promise<void> {
    const channel = this.#channel!
    const first = await channel.get(queue)
    if (first) channel.send('basic.reject', { deliveryTag: first.method.fields.deliveryTag, requeue: true })
  }

  async #call({ steps, explain }: Declaration): Promise<void> {
    for (const step of steps)
      await this.#runStep(step).catch((error: FenbuError) => {
        if (step.explain) throw step.explain(error)
        throw step.name === 'queue.declare' ? (explain?.(error, step.fields.queue!) ?? error) : error
      })
  }

  readonly #runStep: RunStep = async ({ name, fields }) => {
    if (!this.#channel?.isOpen) this.#channel = await this.#link.channel({})
    await this.#channel.call(name, fields as GivenFields<typeof name>)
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
