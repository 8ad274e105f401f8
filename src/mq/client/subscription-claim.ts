import { createHash } from 'node:crypto'
import { isFenbuError, shownError } from '../../base/index.ts'
import { warn } from '../../telemetry/index.ts'
import { EMPTY_TABLE, type FieldTable } from '../core/index.ts'
import { mqClientError } from './errors.ts'
import { membersName } from './partitions.ts'
import type { RunStep, Step } from './topology.ts'

interface Subscription {
  readonly exchange: string
  readonly topic: string
  readonly subscriber: string
  readonly queue: string
  readonly isOrdered: boolean
  /** The application's function. */
  readonly handler: object
}

const DEAD = '.dead'
const HASH_CHARS = 12

/** The queue names that each handler has been given. Two subscriptions with one handler may share a queue. */
const namesByHandler = new WeakMap<object, Set<string>>()

/**
 * Keeps two different subscriptions from using one queue. The name `<topic>:<subscriber>` is ambiguous: it lacks the exchange,
 * either part may contain a colon, and a subscriber's name may end like a helper queue's.
 *
 * AMQP cannot list bindings, and the arguments of released queues cannot change. So the first subscription records a hash of
 * its identity in an argument of the exchange `<queue>.owner`, which the broker refuses to redeclare with another one. That
 * exchange routes nothing. It is auto-delete and bound to the queue, so it is deleted with it.
 *
 * A queue that existed before its record may have both bindings already, and an application may rely on that. It gets the
 * exchange `<queue>.shared` too, which turns the refusal into a warning.
 */
export class SubscriptionClaim {
  readonly #subscription: Subscription
  /** The queue, and other names that a different subscription could use with the same arguments. */
  readonly #names: readonly string[]
  readonly #identity: FieldTable
  #hasWarned = false

  constructor(subscription: Subscription) {
    const { exchange, topic, subscriber, queue, isOrdered } = subscription
    const hash = createHash('sha256')
      .update(JSON.stringify([exchange, topic, subscriber]))
      .digest('hex')
    this.#subscription = subscription
    // The only argument of an exchange that brokers compare. Permissions apply to its value, so it begins with the queue's name.
    this.#identity = new Map([['alternate-exchange', `${queue}.${hash.slice(0, HASH_CHARS)}`]])
    this.#names = [
      ...(queue.endsWith(DEAD) ? [queue.slice(0, -DEAD.length)] : []),
      ...(isOrdered ? [membersName(queue)] : []),
      queue,
    ]
  }

  /** Claims the names, and then lets `declare` create the queue and its bindings. Rejects with `MQ_SUBSCRIPTION_CONFLICT`. */
  readonly around = async (run: RunStep, declare: () => Promise<void>): Promise<void> => {
    const { queue } = this.#subscription
    const records: string[] = []
    await this.#ifPermitted(async () => {
      for (const name of this.#names) records.push(...(await this.#claim(run, name)))
    })

    await declare()

    await this.#ifPermitted(async () => {
      for (const exchange of records) await run({ name: 'queue.bind', fields: { queue, exchange } })
    })
  }

  /** Returns the exchanges to bind to the queue. */
  async #claim(run: RunStep, name: string): Promise<readonly string[]> {
    const { handler } = this.#subscription
    const owner = `${name}.owner`
    const shared = `${name}.shared`

    // The queue is checked first: a process that creates it at this moment has declared its record before.
    const isUnrecorded =
      (await exists(run, { name: 'queue.declare', fields: { queue: name, passive: true } })) &&
      !(await exchangeExists(run, owner))
    if (isUnrecorded) await run(record(shared))

    const isOwner = await this.#declareOwner(run, owner)
    const ownNames = namesByHandler.get(handler) ?? new Set()
    const isDeliberate = !isOwner && ownNames.has(name)
    // The next start may subscribe in another order.
    if (isDeliberate) await run(record(shared))
    else if (!isOwner) await this.#refuseUnlessShared(run, name, shared)

    namesByHandler.set(handler, ownNames.add(name))
    return [...(isOwner ? [owner] : []), ...(isUnrecorded || isDeliberate ? [shared] : [])]
  }

  /** Returns false if the record is another subscription's. */
  async #declareOwner(run: RunStep, owner: string): Promise<boolean> {
    try {
      await run(record(owner, this.#identity))
      return true
    } catch (error) {
      if (isFenbuError(error, 'MQ_PRECONDITION_FAILED') && error.message.includes('inequivalent arg'))
        return false
      throw error
    }
  }

  async #refuseUnlessShared(run: RunStep, name: string, shared: string): Promise<void> {
    const conflict = `${this.#where}: a subscription with another exchange, topic or subscriber uses the queue ${JSON.stringify(name)}, so each handler would get events of the other; choose another subscriber name, or, if that subscription is gone, delete its binding and the exchange ${JSON.stringify(`${name}.owner`)}`
    if (!(await exchangeExists(run, shared))) throw mqClientError('MQ_SUBSCRIPTION_CONFLICT', conflict)
    this.#warnOnce(conflict)
  }

  /** Permissions that were granted for the queues alone must keep working. */
  async #ifPermitted(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!isFenbuError(error, 'MQ_ACCESS_REFUSED')) throw error
      this.#warnOnce(
        `${this.#where}: cannot check that no other subscription uses its queue; grant all permissions on names that begin with ${JSON.stringify(this.#subscription.queue)} (${shownError(error)})`,
      )
    }
  }

  #warnOnce(problem: string): void {
    if (!this.#hasWarned) warn(problem, { type: 'FenbuSubscription' })
    this.#hasWarned = true
  }

  get #where(): string {
    const { exchange, topic, subscriber } = this.#subscription
    return `subscriber ${JSON.stringify(subscriber)} of topic ${JSON.stringify(topic)} on exchange ${JSON.stringify(exchange)}`
  }
}

function record(exchange: string, args: FieldTable = EMPTY_TABLE): Step {
  const flags = { durable: true, autoDelete: true, internal: true }
  return { name: 'exchange.declare', fields: { exchange, type: 'fanout', ...flags, arguments: args } }
}

function exchangeExists(run: RunStep, exchange: string): Promise<boolean> {
  return exists(run, { name: 'exchange.declare', fields: { exchange, type: 'fanout', passive: true } })
}

async function exists(run: RunStep, passiveDeclaration: Step): Promise<boolean> {
  try {
    await run(passiveDeclaration)
    return true
  } catch (error) {
    if (isFenbuError(error, 'MQ_NOT_FOUND')) return false
    throw error
  }
}
