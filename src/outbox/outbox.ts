import {
  type AsyncClosable,
  type BackgroundTask,
  checkKnownOptions,
  describeError,
  invalidOption,
  shown,
  TIMER_MS_MAX,
  wholeNumberOption,
  withReloadAdvice,
  withTimeout,
} from '../platform/base/index.ts'
import { identityOf } from '../platform/frameworks/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import type { MetricSource } from '../platform/telemetry/index.ts'
import type { AnyTransactionOf } from '../sql/clients/internal.ts'
import {
  checkReadsEvents,
  LOCAL_OPTIONS,
  LocalDatabase,
  type LocalOptions,
  NODE_WORLD,
  reaching,
  stuckWorkTask,
  type TransactionWorld,
} from '../sql/internal.ts'
import { type RoutedTopic, routeTopics } from './destinations/destination.ts'
import { haveDifferentRoutes } from './destinations/event-topic.ts'
import { asTopic, type OutboxDestination, resolveTopics } from './destinations/queue-topic.ts'
import { outboxMetrics, problemMetric } from './metrics.ts'
import { RELAY_OPTIONS, resolveRelayOptions } from './relay/relay-options.ts'
import { TableRelay } from './relay/table-relay.ts'
import {
  checkEvent,
  checkEvents,
  checkTopicNames,
  type PublishOptions,
  resolveMaxEventBytes,
} from './writing/event-check.ts'
import { EventWriter } from './writing/event-writer.ts'

/** Options of `openOutbox`. Times are in milliseconds. */
export interface OutboxOptions extends LocalOptions {
  /** Topics and queues that `publish` accepts. This process also publishes their events for other processes. */
  readonly topics: readonly OutboxDestination[]
  /** Poll interval for events that other processes have left. Default 1,000. */
  readonly pollMs?: number
  /**
   * Time after which the events that a dead relay was sending are sent again, from 5,000 to 120,000. Default 30,000. Too
   * small: a slow broker gets duplicates.
   */
  readonly leaseMs?: number
  /**
   * Largest message body that `publish` accepts, in bytes. Default 16,777,216, as in fenbu's broker and RabbitMQ 4. Above the
   * broker's limit, an event is committed and cannot be published.
   */
  readonly maxEventBytes?: number
  /**
   * Most events that one batch of the relay publishes concurrently, from 1 to 1,000. Default 500. Too large: a
   * slow destination times out. Too small: a backlog drains slowly.
   */
  readonly batchSize?: number
  /**
   * Size of the events, as JSON, at which a batch of the relay ends. Default 8,388,608. Too large: a backlog of
   * large events exhausts the heap. Too small: they reach a slow destination a few at a time.
   */
  readonly batchBytes?: number
  /**
   * False to store events without publishing any, as in a script or a serverless function. Another process must
   * then relay these topics. Default true.
   */
  readonly relay?: boolean
  /**
   * The name of this service, the same in all its processes. It is required for a Kafka topic or an `EventTopic` of your own,
   * whose events only the relays of this service then publish. Default: the `name` of the application, if one opens this.
   */
  readonly service?: string | undefined
}

/** A transactional outbox in the application's own transactions, with its relay. */
export interface Outbox<Client> extends AsyncClosable {
  /**
   * Stores an event with one INSERT in `tx`. It is published if and only if `tx` commits: at least once, and always with
   * the same `messageId`. The destination is a topic or a queue that was passed to `openOutbox`, and the event must be a JSON value.
   * Fails with `TX_NOT_IN_TRANSACTION` if `tx` is the client itself.
   * Events with the same `key` are published in commit order: `tx` waits here for an open transaction that has used the key.
   * The event carries its `headers` and the active OpenTelemetry trace.
   *
   * An event that could never be published fails with `MQ_BODY_INVALID`, `TX_EVENT_TOO_LARGE` or `OPTION_INVALID`.
   */
  publish<Event>(
    tx: AnyTransactionOf<Client>,
    destination: OutboxDestination<Event>,
    event: Event,
    options?: PublishOptions,
  ): Promise<void>
  /**
   * Like `publish` for each event in turn, with one INSERT for up to 500 events or 1 MiB. If one event is invalid, none is
   * stored. After an error of the database some may be, so let `tx` roll back.
   */
  publishAll<Event>(
    tx: AnyTransactionOf<Client>,
    destination: OutboxDestination<Event>,
    events: Iterable<OutboxEvent<NoInfer<Event>>>,
  ): Promise<void>
  /** The reason why events wait, such as a broker that is down. Empty when healthy. */
  readonly problems: readonly string[]
  /** The number and age of the waiting events, for `prometheusText` or the option `metrics` of a server. */
  readonly metrics: MetricSource
  /**
   * Resolves when this relay has tried to publish the events that are committed and due now, except those that
   * another relay has leased. `problems` reports failures. With `relay: false` it resolves at once.
   */
  flush(): Promise<void>
  /**
   * Flushes for up to 2 s, and takes up to 3 s more to end the batch in flight and return its leases. Call it before closing the
   * broker client and the ORM. A later `publish`, as from a request that is still running, stores its event for the relay of
   * another process.
   */
  close(): Promise<void>
}

/** An event of `publishAll`, with the options that `publish` takes. */
export interface OutboxEvent<Event> extends PublishOptions {
  /** A JSON value. */
  readonly event: Event
}

interface Registration {
  readonly schema: string | undefined
  readonly topics: readonly RoutedTopic[]
}

/** Delay of the first poll, in ms, so that the application's first statement need not wait for a connection. */
const START_MS = 20
const BATCH_SIZE = 500
const CLOSE_MS = 2_000
/** Longest interval at which `problems` is checked for the log, in ms. */
const LOG_MS = 1_000

/** The open outboxes of each client. Those in one schema share their tables, and relay each other's events of the same destination. */
const openOutboxes = new WeakMap<object, Set<Registration>>()

/**
 * Opens a transactional outbox on a client of Prisma, Drizzle, TypeORM, Kysely, Knex or Sequelize, or on a plain driver.
 * It needs neither a decision log nor prepared transactions.
 *
 * ```ts
 * const outbox = await openOutbox(prisma, { topics: [placed] })
 * await prisma.$transaction(async (tx) => {
 *   const order = await tx.order.create({ data: { sku: 'HHKB' } })
 *   await outbox.publish(tx, placed, { orderId: order.id })
 * })
 * ```
 *
 * Fails with `OPTION_INVALID` for any other client, `ENGINE_TABLE_MISSING` or `TX_UNAVAILABLE`.
 */
export async function openOutbox<Client extends object>(
  client: Client,
  options: OutboxOptions,
): Promise<Outbox<Client>> {
  return await openNamedOutbox('openOutbox', client, options)
}

/** `where` names the caller's function in errors. */
export async function openNamedOutbox<Client extends object>(
  where: string,
  client: Client,
  options: OutboxOptions,
): Promise<Outbox<Client>> {
  checkKnownOptions(where, options, [
    'topics',
    'pollMs',
    'leaseMs',
    'maxEventBytes',
    ...RELAY_OPTIONS,
    ...LOCAL_OPTIONS,
  ])
  const topics = resolveTopics(where, options.topics, 1)
  checkTopicNames(where, topics)
  const maxEventBytes = resolveMaxEventBytes(where, options.maxEventBytes)
  const pollMs = wholeNumberOption(where, 'pollMs', options.pollMs, 1_000, 1, TIMER_MS_MAX)
  const leaseMs = wholeNumberOption(where, 'leaseMs', options.leaseMs, 30_000, 5_000, 120_000)
  const settings = { pollMs, leaseMs, maxEventBytes, ...resolveRelayOptions(where, options, BATCH_SIZE) }
  const byName = routeTopics(where, topics, settings.service)
  const database = await LocalDatabase.open(where, client, options, 'outbox')
  await reaching(where, () => checkReadsEvents(database))

  const outbox = new LocalOutbox(database, byName, settings, NODE_WORLD)
  try {
    outbox.onClosed = registerOutbox(where, client, { schema: options.schema, topics: [...byName.values()] })
  } catch (error) {
    database.close()
    throw error
  }
  return await outbox.open(where).catch((error: unknown) => {
    outbox.onClosed()
    throw error
  })
}

/** Checks the topics against those of the other outboxes on the same tables. Returns a function that undoes the registration. */
function registerOutbox(where: string, client: object, entry: Registration): () => void {
  const { schema, topics } = entry
  const open = openOutboxes.get(identityOf(client)) ?? new Set()
  const others = [...open].flatMap((other) => (other.schema === schema ? other.topics : []))
  for (const { topic, destination } of topics) {
    const same = others.filter((other) => other.destination === destination)
    checkTopicNames(
      where,
      [topic],
      same.map((other) => other.topic),
    )
  }

  openOutboxes.set(identityOf(client), open.add(entry))
  return () => void open.delete(entry)
}

export class LocalOutbox implements Outbox<unknown> {
  /** Called when the relay has stopped. */
  onClosed: () => void = () => {}
  readonly #database: LocalDatabase
  readonly #relay: TableRelay
  readonly #logging: BackgroundTask
  readonly #topics: ReadonlyMap<string, RoutedTopic>
  readonly #writer: EventWriter
  readonly #maxEventBytes: number
  #closing: Promise<void> | undefined

  constructor(
    database: LocalDatabase,
    topics: ReadonlyMap<string, RoutedTopic>,
    {
      pollMs,
      leaseMs,
      maxEventBytes,
      batchSize,
      batchBytes,
      relay,
    }: Required<Omit<OutboxOptions, 'topics' | 'service' | keyof LocalOptions>>,
    world: TransactionWorld,
  ) {
    this.#database = database
    this.#topics = topics
    this.#writer = new EventWriter(database)
    this.#maxEventBytes = maxEventBytes
    this.#logging = stuckWorkTask(() => this.#problems(), world, Math.min(pollMs, LOG_MS))
    // A work lease lasts three coordinator leases.
    const options = { pollMs, leaseMs: Math.ceil(leaseMs / 3), batchSize, batchBytes, relay }
    const isPollCheap = database.needsOneRoundTrip
    this.#relay = new TableRelay(database, topics, { ...options, isPollCheap }, world)
  }

  async open(where: string): Promise<this> {
    await reaching(where, () => this.#relay.open())
    this.#relay.startPolling(START_MS)
    this.#logging.schedule(START_MS)
    return this
  }

  async publish<Event>(
    tx: unknown,
    destination: OutboxDestination<Event>,
    event: Event,
    options: PublishOptions = {},
  ): Promise<void> {
    const where = 'outbox.publish'
    const topic = this.#knownTopic(where, destination)
    const checked = checkEvent(where, topic.topic, event, options, this.#maxEventBytes)

    await this.#writer.write(where, tx, topic, [checked])
    this.#relay.expectEvent()
  }

  async publishAll<Event>(
    tx: unknown,
    destination: OutboxDestination<Event>,
    events: Iterable<OutboxEvent<Event>>,
  ): Promise<void> {
    const where = 'outbox.publishAll'
    const topic = this.#knownTopic(where, destination)
    const checked = checkEvents(where, topic.topic, events, this.#maxEventBytes)

    await this.#writer.write(where, tx, topic, checked)
    this.#relay.expectEvent()
  }

  /** The handle of that name that was passed to `openOutbox`. */
  #knownTopic(where: string, destination: OutboxDestination): RoutedTopic {
    const topic = asTopic(destination)
    const known = this.#topics.get(topic?.name)
    if (known === undefined)
      throw invalidOption(
        where,
        'topic',
        topic?.name ?? topic,
        `the handle of one of ${[...this.#topics.keys()].map((name) => shown(name)).join(', ')}`,
      )
    if (haveDifferentRoutes(topic, known.topic)) {
      const allowed =
        'a handle with the Kafka producer and serialize function, or the exchange and routing options of the one of that name that was passed to openOutbox'
      throw invalidOption(where, 'topic', topic.name, withReloadAdvice(allowed))
    }
    return known
  }

  get problems(): readonly string[] {
    return [...this.#problems()].map(([what, why]) => `${what}: ${describeError(why)}`)
  }

  readonly metrics: MetricSource = () => [
    ...outboxMetrics([['', this.#relay.readBacklog()]]),
    problemMetric(this.#problems().size),
  ]

  flush(): Promise<void> {
    return this.#relay.flushDue()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#relay.stopPolling()
    await withTimeout(nodeTimers, CLOSE_MS, this.flush(), () => {})
    await Promise.all([this.#relay.close(), this.#logging.stop()])
    this.#database.close()
    this.onClosed()
  }

  #problems(): ReadonlyMap<string, unknown> {
    const { problem, sweepProblem } = this.#relay
    const problems = new Map<string, unknown>()
    if (problem !== undefined) problems.set('events wait', problem)
    if (sweepProblem !== undefined) problems.set('expired rows of fenbu_event_key pile up', sweepProblem)
    return problems
  }
}
