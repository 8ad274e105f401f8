import { createHash } from 'node:crypto'
import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { mqClientError } from '../errors.ts'
import { membersName } from './partitions.ts'
import type { RunStep, Step } from './topology.ts'

interface Subscription {
  readonly exchange: string
  readonly topic: string
  /** See `TopicRoute.selector`. */
  readonly selector: string | undefined
  readonly subscriber: string
  readonly queue: string
  readonly isOrdered: boolean
  /** The application's function. */
  readonly handler: object
}

const DEAD = '.dead'
const HASH_CHARS = 12
/** Matches the suffix of the alternate exchange that identifies a subscription. */
export const SUBSCRIPTION_HASH_PATTERN: string = `\\.[0-9a-f]{${HASH_CHARS}}`

/**
 * Keeps two different subscriptions from using one queue silently. The name `<topic>:<subscriber>` is ambiguous: it lacks the
 * exchange, either part may contain a colon, and a subscriber's name may end like a helper queue's.
 *
 * Sharing a queue can be right: one handler may serve two exchanges, and a deploy may move a subscription to another one. So a
 * subscription is refused only while its client runs other code on the same queue. Every other collision gets a warning.
 */
export class SubscriptionClaim {
  readonly #subscription: Subscription
  /** Hash of the exchange, topic, subscriber and selector. */
  readonly #identity: string
  #hasWarned = false

  constructor(subscription: Subscription) {
    const { exchange, topic, subscriber, selector } = subscription
    this.#subscription = subscription
    this.#identity = createHash('sha256')
      .update(JSON.stringify([exchange, topic, subscriber, ...(selector === undefined ? [] : [selector])]))
      .digest('hex')
      .slice(0, HASH_CHARS)
  }

  /** The name of the queue, and the names that a different subscription could use with the same arguments. */
  get names(): readonly string[] {
    const { queue, isOrdered } = this.#subscription
    return [
      queue,
      ...(queue.endsWith(DEAD) ? [queue.slice(0, -DEAD.length)] : []),
      ...(isOrdered ? [membersName(queue)] : []),
    ]
  }

  /** Throws `MQ_SUBSCRIPTION_CONFLICT` if one of the client's running subscriptions would get this one's events. */
  checkAgainst(running: Iterable<SubscriptionClaim>): void {
    const { queue, handler } = this.#subscription
    for (const other of running) {
      if (other.#subscription.queue !== queue || other.#identity === this.#identity) continue
      // Source texts are compared, because a loop over exchanges creates a new function for each.
      if (String(other.#subscription.handler) === String(handler)) continue
      throw mqClientError(
        'MQ_SUBSCRIPTION_CONFLICT',
        `${this.#where}: ${other.#where} consumes the same queue ${JSON.stringify(queue)}, so each handler would get events of the other; choose another subscriber name`,
      )
    }
  }

  /**
   * Records the subscription in the broker, and warns if another one has done so. Call it once the queue exists.
   *
   * AMQP cannot list bindings, and the arguments of released queues cannot change. So the record is an argument of the exchange
   * `<queue>.owner`, which the broker refuses to redeclare with another value. That exchange routes nothing. It is auto-delete
   * and bound to the queue, so it is deleted with it.
   */
  readonly record = async (run: RunStep): Promise<void> => {
    const { queue } = this.#subscription
    for (const name of this.names) {
      const exchange = `${name}.owner`
      try {
        await run(this.#declaration(exchange))
        await run({ name: 'queue.bind', fields: { queue, exchange } })
      } catch (error) {
        if (isFenbuError(error, 'MQ_PRECONDITION_FAILED'))
          this.#warnOnce(
            `a subscription with another exchange, topic or subscriber, or other routing options, uses the queue ${JSON.stringify(name)}, so each handler can get events of the other; choose another subscriber name, or, if that subscription is gone, delete its binding and the exchange ${JSON.stringify(exchange)}`,
          )
        else if (isFenbuError(error, 'MQ_ACCESS_REFUSED'))
          this.#warnOnce(
            `cannot check that no other subscription uses its queue; grant all permissions on names that begin with ${JSON.stringify(name)} (${describeError(error)})`,
          )
        else throw error
      }
    }
  }

  #declaration(exchange: string): Step {
    // The only argument of an exchange that brokers compare. Permissions apply to its value, so it begins with the queue's name.
    const args = new Map([['alternate-exchange', `${this.#subscription.queue}.${this.#identity}`]])
    const flags = { durable: true, autoDelete: true, internal: true }
    return { name: 'exchange.declare', fields: { exchange, type: 'fanout', ...flags, arguments: args } }
  }

  #warnOnce(problem: string): void {
    if (!this.#hasWarned) warn(`${this.#where}: ${problem}`, { type: 'FenbuSubscription' })
    this.#hasWarned = true
  }

  get #where(): string {
    const { exchange, topic, subscriber } = this.#subscription
    return `subscriber ${JSON.stringify(subscriber)} of topic ${JSON.stringify(topic)} on exchange ${JSON.stringify(exchange)}`
  }
}
