import { createHash } from 'node:crypto'
import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { mqClientError } from '../errors.ts'
import { TOPIC_EXCHANGE_DEFAULT } from '../messages/message-headers.ts'
import { membersName } from './partitions.ts'
import type { RunStep } from './topology.ts'

/** The two names that identify a subscription. Its queue is `<topic>:<subscriber>`. */
interface Names {
  readonly topic: string
  readonly subscriber: string
}

interface Route {
  readonly exchange: string
  /** See `TopicRoute.selector`. */
  readonly selector: string | undefined
}

interface Subscription extends Names, Route {
  readonly queue: string
  readonly isOrdered: boolean
  /** The application's function. */
  readonly handler: object
}

const DEAD = '.dead'
const MEMBERS = membersName('')
const HASH_CHARS = 12
const DEFAULT_ROUTE: Route = { exchange: TOPIC_EXCHANGE_DEFAULT, selector: undefined }
/** Matches the suffix of the alternate exchange that identifies a subscription. */
export const SUBSCRIPTION_HASH_PATTERN: string = `\\.[0-9a-f]{${HASH_CHARS}}`

/**
 * Keeps two different subscriptions from using one queue. The name `<topic>:<subscriber>` is ambiguous: either part may contain
 * a colon, and a subscriber's name may end like a helper queue's. A subscription keeps its identity when a deploy changes its
 * exchange or its routing options.
 *
 * AMQP cannot list bindings, and the arguments of released queues cannot change. So the broker's record of a subscription is an
 * argument of the exchange `<queue>.owner`, which the broker refuses to redeclare with another value. That exchange routes
 * nothing. It is auto-delete and bound to the queue, so it is deleted with it.
 */
export class SubscriptionClaim {
  readonly #subscription: Subscription
  /** True once `record` has succeeded. A running subscription is not stopped at a reconnect. */
  #isRecorded = false
  #hasWarned = false

  constructor(subscription: Subscription) {
    this.#subscription = subscription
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
    const own = this.#subscription
    for (const claim of running) {
      const other = claim.#subscription
      if (other.queue !== own.queue || recordOf(other, other) === recordOf(own, own)) continue
      // One handler may serve several exchanges. Source texts are compared, because a loop creates a new function for each.
      if (other.topic === own.topic && String(other.handler) === String(own.handler)) continue
      throw mqClientError(
        'MQ_SUBSCRIPTION_CONFLICT',
        `${this.#where}: ${claim.#where} consumes the same queue ${JSON.stringify(own.queue)}, so each handler would get events of the other; choose another subscriber name`,
      )
    }
  }

  /**
   * Records the subscription in the broker. Call it once the queue exists, and before it is bound. The first call rejects with
   * `MQ_SUBSCRIPTION_CONFLICT` if the record is that of another topic or subscriber.
   */
  readonly record = async (run: RunStep): Promise<void> => {
    for (const name of this.names) {
      try {
        await this.#recordAs(name, run)
      } catch (error) {
        if (!isFenbuError(error, 'MQ_ACCESS_REFUSED')) throw error
        this.#warnOnce(
          `${this.#where}: cannot check that no other subscription uses its queue; grant all permissions on names that begin with ${JSON.stringify(name)} (${describeError(error)})`,
        )
      }
    }
    this.#isRecorded = true
  }

  async #recordAs(name: string, run: RunStep): Promise<void> {
    const own = this.#subscription
    const exchange = `${name}.owner`
    for (const record of recordsOf(own, own)) {
      if (!(await declares(run, exchange, record))) continue
      await run({ name: 'queue.bind', fields: { queue: own.queue, exchange } })
      return
    }

    // A record that fits no other subscription is this one's, from before a change of its route.
    const rival = await this.#findRival(name, exchange, run)
    if (rival === undefined) return
    const problem = `${this.#where}: ${described(rival)} uses the queue ${JSON.stringify(name)}, so each handler would get events of the other; choose another subscriber name, or, if that subscription is gone, delete its binding and the exchange ${JSON.stringify(exchange)}`
    if (!this.#isRecorded) throw mqClientError('MQ_SUBSCRIPTION_CONFLICT', problem)
    this.#warnOnce(problem)
  }

  /** The broker does not reveal a record, so this tries those of the few other subscriptions that can have the name. */
  async #findRival(name: string, exchange: string, run: RunStep): Promise<Names | undefined> {
    const own = this.#subscription
    for (const rival of claimantsOf(name)) {
      if (rival.topic === own.topic && rival.subscriber === own.subscriber) continue
      for (const record of new Set([...recordsOf(rival, own), recordOf(rival, DEFAULT_ROUTE)]))
        if (await declares(run, exchange, record)) return rival
    }
    return undefined
  }

  #warnOnce(problem: string): void {
    if (!this.#hasWarned) warn(problem, { type: 'FenbuSubscription' })
    this.#hasWarned = true
  }

  get #where(): string {
    return `${described(this.#subscription)} on exchange ${JSON.stringify(this.#subscription.exchange)}`
  }
}

/** Resolves with false if the exchange exists with another record. */
async function declares(run: RunStep, exchange: string, record: string): Promise<boolean> {
  // The only argument of an exchange that brokers compare.
  const args = new Map([['alternate-exchange', record]])
  const flags = { durable: true, autoDelete: true, internal: true }
  try {
    await run({ name: 'exchange.declare', fields: { exchange, type: 'fanout', ...flags, arguments: args } })
    return true
  } catch (error) {
    if (isFenbuError(error, 'MQ_PRECONDITION_FAILED')) return false
    throw error
  }
}

/**
 * The records that a subscription can have, beginning with the one that it writes. Version 1 hashes its route. Version 2 is for
 * a queue name with several colons, and hashes the default route instead, so that another topic can recognise it on any exchange.
 */
function recordsOf(names: Names, route: Route): ReadonlySet<string> {
  const isAmbiguous = `${names.topic}${names.subscriber}`.includes(':')
  return new Set([...(isAmbiguous ? [recordOf(names, DEFAULT_ROUTE)] : []), recordOf(names, route)])
}

/** Permissions apply to the value, so it begins with the queue's name. */
function recordOf({ topic, subscriber }: Names, { exchange, selector }: Route): string {
  const hash = createHash('sha256')
    .update(JSON.stringify([exchange, topic, subscriber, ...(selector === undefined ? [] : [selector])]))
    .digest('hex')
  return `${topic}:${subscriber}.${hash.slice(0, HASH_CHARS)}`
}

/** Every subscription that can have `name` among its `names`. */
function claimantsOf(name: string): Names[] {
  const queues = [name, `${name}${DEAD}`, ...(name.endsWith(MEMBERS) ? [name.slice(0, -MEMBERS.length)] : [])]
  return queues.flatMap((queue) =>
    [...queue.matchAll(/:/g)].map(({ index }) => ({
      topic: queue.slice(0, index),
      subscriber: queue.slice(index + 1),
    })),
  )
}

function described({ topic, subscriber }: Names): string {
  return `subscriber ${JSON.stringify(subscriber)} of topic ${JSON.stringify(topic)}`
}
