import type { FenbuError, Timer, World } from '../../platform/base/index.ts'
import { type Connection, verifyPasswordHash } from '../../platform/host/index.ts'
import { PACKAGE_VERSION } from '../../platform/installation/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import { type BrokerStatistics, brokerStatistics } from './broker-statistics.ts'
import { ClientConnection, type ConnectionListing } from './client-connection.ts'
import {
  BROKER_DEFAULTS,
  Broker,
  BrokerMachine,
  type BrokerOptions,
  type PageStore,
  type PasswordHash,
  type Peer,
  type Queue,
} from './core/index.ts'
import { MessageRates } from './message-rates.ts'
import { hashPassword, verifyPassword } from './passwords.ts'
import { ReplicaAdapter } from './replica-adapter.ts'

/** Longer than the gap between two publishes of a busy application, and short enough that a crash repeats few deliveries. */
const ACK_DELAY_MS = 10
/** Longest wait for a deadline. Deadlines are wall-clock times, and a timer does not notice a step of that clock. */
const WAIT_MS_MAX = 1_000

/**
 * One broker core with its timers, its clients and its proposals. It serves at most once: when a cluster member stops
 * serving, a new instance takes over the durable state, and this one is discarded with everything else.
 */
export class BrokerInstance {
  readonly broker: Broker
  readonly machine: BrokerMachine
  readonly log: ReplicaAdapter
  /** False while another node may be delivering messages. */
  holdsLease: () => boolean = () => true
  /** Sampled from the first management request on. */
  readonly rates: MessageRates
  /** Measures free disk space now, and raises or clears the alarm. */
  measureDisk: () => Promise<void> = async () => undefined
  readonly warn: (message: string) => void
  readonly hashPassword: (password: string) => PasswordHash = hashPassword
  maxImportedObjects: number = BROKER_DEFAULTS.maxObjects
  readonly #world: World
  /** The management requests in progress, by the function that fails each. */
  readonly #requests = new Set<(error: Error) => void>()
  readonly #connections = new Set<ClientConnection>()
  #wakeUp: { readonly ms: number; readonly timer: Timer } | undefined
  #immediate: NodeJS.Immediate | undefined
  #isStopped = false

  constructor(world: World, pages: PageStore, options: BrokerOptions, warn: (message: string) => void) {
    this.#world = world
    this.warn = warn
    this.log = new ReplicaAdapter(world.timers)
    // A nack would tell a publisher that its message is not stored.
    this.log.onUnknown = (reason) =>
      this.disconnect(mqError('MQ_CONNECTION_FORCED', `the broker's log has stopped: ${reason}`))
    const environment = {
      log: this.log,
      pages,
      random: world.random,
      ackDelayMs: ACK_DELAY_MS,
      soon: () => {
        if (!this.#isStopped) this.#immediate ??= setImmediate(this.#tick)
      },
      wakeAt: (ms: number) => this.#wakeAt(ms),
      holdsLease: () => this.holdsLease(),
      warn,
      droppedFromCycle: (queue: Queue, target: Queue) =>
        log('amqp.message.dropped', { vhost: queue.virtualHost, queue: queue.name, target: target.name }),
      verifyPassword,
      verifyPasswordHash,
    }
    this.broker = new Broker(environment, options, PACKAGE_VERSION)
    this.machine = new BrokerMachine(this.broker)
    this.rates = new MessageRates(world, this.broker)
  }

  accept(connection: Connection, peer: Peer): ClientConnection {
    const gone = (client: ClientConnection): void => void this.#connections.delete(client)
    const client = new ClientConnection(connection, peer, this.broker, this.#world, gone)
    this.#connections.add(client)
    return client
  }

  /** The clients that have completed the handshake. */
  connections(): { readonly client: ClientConnection['client']; readonly listing: ConnectionListing }[] {
    return [...this.#connections].flatMap(({ client, listing }) => (listing ? [{ client, listing }] : []))
  }

  /** Replaces the configured users, and disconnects the clients whose user has lost access to their virtual host. */
  setUsers(options: BrokerOptions): void {
    const { users } = this.broker
    const clients = this.connections().map(({ client }) => {
      const name = client.userName
      return { client, name, wasConfigured: users.isConfigured(name) }
    })
    this.broker.setUsers(options)

    for (const { client, name, wasConfigured } of clients) {
      // A stored user and a configured one may have the same name, but have different passwords.
      const isReplaced = users.isConfigured(name) !== wasConfigured
      const host = client.host.name
      if (isReplaced || (wasConfigured && users.permissions(name, host) === undefined))
        client.refuse(
          mqError(
            'MQ_CONNECTION_FORCED',
            `user '${name}' was removed, or has lost access to vhost '${host}'`,
          ),
        )
    }
  }

  /** Runs a management request, which fails as soon as this broker stops serving. */
  whileServing<Result>(work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#requests.add(reject)
      if (!this.#isStopped) this.rates.start()
      this.broker.nowMs = this.#world.clock.wallMs()
      void work()
        .then(resolve, reject)
        .finally(() => this.#requests.delete(reject))
    })
  }

  /** Stops reading from the clients, confirms their messages and disconnects them. Then calls `done`. */
  drain(done: () => void): void {
    for (const client of this.#connections) client.drain()
    this.broker.atTickEnd({ tickEnded: () => this.broker.journal.barrier(done) })
  }

  /** Disconnects all clients at once. Their unconfirmed messages get neither an ack nor a nack. */
  disconnect(reason: FenbuError): void {
    for (const client of [...this.#connections]) client.refused(reason)
    this.#failRequests()
  }

  /** True if a virtual host has reached `maxObjects`, so that its clients can declare nothing new. */
  get isAtObjectLimit(): boolean {
    const { state, options } = this.broker
    return [...state.hosts.values()].some(({ size }) => size >= options.maxObjects)
  }

  statistics(): BrokerStatistics {
    return brokerStatistics(this.broker, this.#connections)
  }

  /** Stops the ticks for good. */
  stop(): void {
    this.#isStopped = true
    if (this.#immediate) clearImmediate(this.#immediate)
    this.#wakeUp?.timer.cancel()
    this.rates.stop()
    this.#failRequests()
  }

  #failRequests(): void {
    const reason = 'the broker stopped serving during the request, which may or may not have taken effect'
    for (const fail of this.#requests) fail(mqError('MQ_CONNECTION_FORCED', reason))
    this.#requests.clear()
  }

  readonly #tick = (): void => {
    this.#immediate = undefined
    this.broker.tick(this.#world.clock.wallMs())
  }

  /** Keeps a single timer, for the earliest deadline. */
  #wakeAt(ms: number): void {
    if (this.#isStopped || (this.#wakeUp !== undefined && this.#wakeUp.ms <= ms)) return
    this.#wakeUp?.timer.cancel()
    const { clock, timers } = this.#world
    // A tick that comes too early sets the timer again.
    const timer = timers.after(Math.min(Math.max(1, ms - clock.wallMs()), WAIT_MS_MAX), () => {
      this.#wakeUp = undefined
      this.#tick()
    })
    this.#wakeUp = { ms, timer }
  }
}
