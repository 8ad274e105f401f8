import { type Clock, type FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { ConnectionWorld } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { EMPTY_TABLE, type FieldTable, type FieldValue, mqError } from '../../protocols/amqp/index.ts'
import type { Channel, ChannelHandlers } from '../connection/channel.ts'
import type { CallableMethod, GivenFields } from '../connection/methods.ts'
import { conflictingQueueType, isUnavailable, queueLimitOf } from '../connection/refusals.ts'
import type { RecentSet } from '../recent-set.ts'
import { DeclarationChannels } from './declaration-channels.ts'

/** One idempotent declare or bind method. */
export type Step = {
  [Name in CallableMethod]: { readonly name: Name; readonly fields: GivenFields<Name> }
}['queue.declare' | 'exchange.declare' | 'queue.bind' | 'exchange.bind'] & {
  /** Translates the broker's refusal of this step. */
  readonly explain?: (error: FenbuError) => FenbuError
  /** Runs first, for further steps that decide whether this one may run. */
  readonly before?: (run: RunStep) => Promise<void>
  /** The number of the consumer's binding that alone needs this step. See `ConsumerTopology`. */
  readonly binding?: number
  /** True if the application has given `replicated: false`, so that an existing quorum queue is a conflict. */
  readonly refusesQuorum?: boolean
  /** True for the steps that check and apply the number of partitions, which no definitions file can do in the client's place. */
  readonly needsClient?: boolean
}

/** The state that all connections of a client share, and that outlasts a reconnect. */
export interface TopologyHistory {
  /** The queues and exchanges that the client has warned of. */
  readonly warned: RecentSet<string>
  /** True once the broker has closed a connection because it had too many channels. */
  hasMetChannelLimit: boolean
}

/** Sends one step to the broker. Rejects with its refusal, after which further steps can run. */
export type RunStep = (step: Step) => Promise<void>

/**
 * The queues, exchanges and bindings that a publisher or consumer needs. Declarations with equal steps are the same.
 */
export interface Declaration {
  readonly steps: readonly Step[]
  /** Declarations of one group run their common steps once, as the delays of one destination do. */
  readonly group?: string
  /** A queue with `x-expires`, which a publish does not renew. It counts as declared for `FRESH_MS`. */
  readonly expires?: { readonly queue: string; readonly isQuorum: boolean }
  /** Translates the broker's refusal to declare `queue`. */
  readonly explain?: (error: FenbuError, queue: string) => FenbuError
  readonly onDeclared?: (link: TopologyLink) => void
}

/** The steps that the declarations of one group have begun, and those that have succeeded, by their keys. */
interface SharedSteps {
  readonly begun: Map<string, Promise<'unchecked' | undefined>>
  readonly done: Set<string>
}

/** The part of a `BrokerLink` that declarations use. */
export interface TopologyLink {
  readonly replicas: number | undefined
  readonly blockedBy?: string | undefined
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
/** An application may use a new queue for each job or user, and keep its connection for months. */
const DECLARATIONS_MAX = 50_000

/**
 * Declares queues, exchanges and bindings once per connection. It uses its own channels, so that a refused declaration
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
  readonly #groups = new Map<string, SharedSteps>()
  readonly #channels: DeclarationChannels
  readonly #warned: RecentSet<string>
  /** The subjects of the queues that were declared as quorum queues. */
  readonly #quorumQueues = new Set<string>()

  constructor(link: TopologyLink, world: ConnectionWorld, history: TopologyHistory) {
    this.#link = link
    this.#clock = world.clock
    this.#warned = history.warned
    this.#channels = new DeclarationChannels({
      timers: world.unrefTimers,
      openChannel: () => link.channel({}),
      warn: warnOfTopology,
      blockedBy: () => link.blockedBy,
      hasMetChannelLimit: () => history.hasMetChannelLimit,
      isReplicated: (subject) => subject.startsWith('exchange') || this.#quorumQueues.has(subject),
    })
  }

  /** Names the queues and exchanges for which the broker does not answer, of one declaration or of all. */
  problem(declaration?: Declaration): string | undefined {
    const all = this.#channels.problem()
    return all && declaration ? this.#channels.problem(declaration.steps.map(subjectOf)) : all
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

    this.#forgetIfFull()
    const declared = this.#run(declaration)
    declared.catch(() => this.forget(declaration))
    this.#declared.set(keyOf(declaration), declared)
    return declared
  }

  /** Deletes the queue if it `isObsolete` still when a channel is free. Rejects with `MQ_…`. */
  deleteQueue(queue: string, isObsolete: () => boolean = () => true): Promise<void> {
    return this.#channels.run(queueSubject(queue), async (channel) => {
      if (isObsolete()) await channel.call('queue.delete', { queue })
    })
  }

  /** Makes the next `declare` go to the broker again, because the entity may have been deleted. */
  forget(declaration: Declaration): void {
    this.#completed.delete(keyOf(declaration))
    this.#declared.delete(keyOf(declaration))
    if (declaration.group !== undefined) this.#groups.delete(declaration.group)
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
    void this.#call({ steps: checksOf(declaration.steps) })
      .catch(() => this.#call(declaration))
      // The next message to each destination declares it, and fails with the broker's refusal.
      .catch(() => this.#forgetAll())
      .then(end)
  }

  #forgetAll(): void {
    this.#completed.clear()
    this.#declared.clear()
    this.#groups.clear()
  }

  /** The destinations that are still in use are then declared again, as after a reconnect. */
  #forgetIfFull(): void {
    if (this.#completed.size < DECLARATIONS_MAX) return
    this.#forgetAll()
    this.#verifyAtMs.clear()
    this.#quorumQueues.clear()
  }

  #forgetIfStale(declaration: Declaration): void {
    const completedMs = this.#completed.get(keyOf(declaration))
    if (completedMs !== undefined && this.#clock.monotonicMs() - completedMs >= FRESH_MS)
      this.forget(declaration)
  }

  async #run(declaration: Declaration): Promise<void> {
    const { group, steps } = declaration
    await this.#call(declaration, group === undefined ? undefined : await this.#sharedSteps(group, steps))
    if (declaration.expires?.isQuorum) await this.#renewQuorumQueue(declaration.expires.queue)
    declaration.onDeclared?.(this.#link)
    this.#completed.set(keyOf(declaration), this.#clock.monotonicMs())
  }

  /** Returns the group's steps. It starts anew if something that they declared for `steps` has been deleted. */
  async #sharedSteps(group: string, steps: readonly Step[]): Promise<SharedSteps> {
    const known = this.#groups.get(group)
    const isIntact = await this.#allExist(steps.filter((step) => known?.done.has(keyOf({ steps: [step] }))))
    if (!isIntact && this.#groups.get(group) === known) this.#groups.delete(group)

    const shared = this.#groups.get(group) ?? { begun: new Map(), done: new Set() }
    this.#groups.set(group, shared)
    return shared
  }

  /** Checks the queues and exchanges of the steps in one round trip: it does not matter which is missing. */
  async #allExist(steps: readonly Step[]): Promise<boolean> {
    const checks = checksOf(steps)
    const [first] = checks
    if (first === undefined) return true

    try {
      await this.#channels.run(subjectOf(first), (channel) =>
        Promise.all(checks.map((check) => send(channel, check))),
      )
      return true
    } catch (error) {
      // A declaration would take as long to fail again.
      if (isUnavailable(error)) throw error
      return false
    }
  }

  /** RabbitMQ restarts the `x-expires` of a quorum queue for `basic.get`, but not for a declaration. */
  #renewQuorumQueue(queue: string): Promise<void> {
    return this.#channels.run(queueSubject(queue), async (channel) => {
      const first = await channel.get(queue)
      if (first) channel.send('basic.reject', { deliveryTag: first.method.fields.deliveryTag, requeue: true })
    })
  }

  async #call(declaration: Declaration, shared?: SharedSteps): Promise<void> {
    const unchecked: string[] = []
    for (const step of declaration.steps) {
      if (step.before) await step.before(this.#runStep)
      if (step.fields.arguments?.get('x-queue-type') === 'quorum') this.#quorumQueues.add(subjectOf(step))
      try {
        const result = await (shared ? this.#ensureOnce(step, shared) : this.#ensure(step))
        if (result === 'unchecked') unchecked.push(subjectOf(step))
      } catch (error) {
        throw explained(error as FenbuError, step, declaration)
      }
    }

    this.#warnOnce(
      unchecked,
      'the user lacks the configure permission, so the client uses what exists, and its options are unchecked',
    )
  }

  async #ensureOnce(step: Step, { begun, done }: SharedSteps): Promise<'unchecked' | undefined> {
    const key = keyOf({ steps: [step] })
    const running = begun.get(key) ?? this.#ensure(step)
    begun.set(key, running)

    const result = await running
    done.add(key)
    return result
  }

  /** Runs a step, and uses the existing queue or exchange if the refusal shows no conflict with the application's options. */
  async #ensure(step: Step): Promise<'unchecked' | undefined> {
    try {
      await this.#runStep(step)
      return undefined
    } catch (refusal) {
      if ((step.name !== 'queue.declare' && step.name !== 'exchange.declare') || step.fields.passive)
        throw refusal
      if (!isFenbuError(refusal, 'MQ_ACCESS_REFUSED')) return await this.#acceptQueueType(step, refusal)

      await this.#runStep(passiveOf(step)).catch((error: unknown) => {
        throw isFenbuError(error, 'MQ_NOT_FOUND') && !isUnavailable(error) ? refusal : error
      })
      return 'unchecked'
    }
  }

  /** Rethrows `refusal`, unless the step gives no type and the queue has another one than the virtual host's default. */
  async #acceptQueueType(step: Step, refusal: unknown): Promise<undefined> {
    const type = conflictingQueueType(refusal)
    const isAcceptable = type === 'classic' || (type === 'quorum' && !step.refusesQuorum)
    if (!isAcceptable || step.fields.arguments?.has('x-queue-type')) throw refusal

    // The broker reports only the first conflict, so a passive declaration alone would hide the others.
    const fields = { ...step.fields, arguments: new Map(step.fields.arguments).set('x-queue-type', type) }
    let others = ''
    try {
      await this.#runStep({ ...step, fields } as Step)
    } catch (error) {
      if (conflictingQueueType(error) !== type) throw error
      await this.#runStep(passiveOf(step))
      others = ', and its options are unchecked'
    }
    this.#warnOnce(
      [subjectOf(step)],
      `it is a ${type} queue, which is not the default type of its virtual host; the client uses it as it is${others}`,
    )
  }

  #warnOnce(subjects: readonly string[], problem: string): void {
    const fresh = subjects.filter((subject) => !this.#warned.has(subject))
    for (const subject of fresh) this.#warned.add(subject)
    if (fresh.length > 0) warnOfTopology(`${fresh.join(', ')}: ${problem}`)
  }

  readonly #runStep: RunStep = (step) => this.#channels.run(subjectOf(step), (channel) => send(channel, step))
}

function send(channel: Channel, step: Step): Promise<unknown> {
  return channel.call(step.name, step.fields as GivenFields<typeof step.name>)
}

function warnOfTopology(problem: string): void {
  warn(problem, { type: 'FenbuTopology' })
}

function explained(cause: FenbuError, step: Step, { explain }: Declaration): FenbuError {
  const limit = queueLimitOf(cause)
  if (limit !== undefined) {
    const what = `${subjectOf(step)} cannot be declared, because the broker has reached its limit ${limit}; raise it, or delete unused queues (${cause.message})`
    return mqError('MQ_PRECONDITION_FAILED', what, { cause })
  }
  if (step.explain) return step.explain(cause)
  return step.name === 'queue.declare' && explain ? explain(cause, step.fields.queue!) : cause
}

/** The passive declarations for the queues and exchanges of `steps`. AMQP cannot check a binding. */
function checksOf(steps: readonly Step[]): readonly Step[] {
  return steps.filter(({ name }) => name.endsWith('.declare')).map(passiveOf)
}

function passiveOf({ name, fields }: Step): Step {
  return { name, fields: { ...fields, passive: true } } as Step
}

function subjectOf({ name, fields }: Step): string {
  if (name === 'queue.declare' || name === 'queue.bind') return queueSubject(fields.queue!)
  return `exchange ${JSON.stringify(name === 'exchange.bind' ? fields.destination : fields.exchange)}`
}

function queueSubject(queue: string): string {
  return `queue ${JSON.stringify(queue)}`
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
