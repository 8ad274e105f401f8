import type { CoordinationClient } from '../coordination/internal.ts'
import type { ZooKeeperEngine } from '../coordination/shared.ts'
import type { LimitStore, RuleSource } from '../governance/index.ts'
import type { IdSources } from '../id/index.ts'
import type { DataSets } from '../kv/internal.ts'
import type { FencedLease, Locks } from '../lock/index.ts'
import type { BrokerEngine } from '../mq/engine/index.ts'
import type { MqClient, Queue, QueueOptions, Topic, TopicOptions } from '../mq/index.ts'
import { checkFunction, checkKnownOptions, type Timer } from '../platform/base/index.ts'
import { checkClientTls, checkServerTls, formatAddress } from '../platform/host/index.ts'
import { METRIC_SOURCE, warn } from '../platform/telemetry/index.ts'
import type { OpenedRegistry } from '../registry/index.ts'
import {
  createRpcClient,
  createRpcServer,
  type MetricSource,
  prometheusText,
  type RpcClient,
  type RpcServer,
} from '../rpc/index.ts'
import { runningCall, withCertificates } from '../rpc/internal.ts'
import type { Transactions } from '../transaction/index.ts'
import type { App, AppCertificates } from './app.ts'
import { DatabaseWork } from './capabilities/database-work.ts'
import { appLimiter } from './capabilities/limiters.ts'
import { untilListed } from './capabilities/own-instance.ts'
import type { AppSessions } from './capabilities/sessions.ts'
import type { AppTransactions } from './capabilities/transactions.ts'
import type { EmbeddedServers } from './engines/embedded-servers.ts'
import { appError } from './errors.ts'
import { type AppHealth, type HealthOptions, healthOf } from './monitoring/health.ts'
import { idMetrics } from './monitoring/id-metrics.ts'
import { mqMetrics } from './monitoring/mq-metrics.ts'
import {
  type AppStatus,
  coordinationStatus,
  notesOn,
  notesOnConnection,
  notesOnLimits,
  notesOnMq,
  notesOnRules,
} from './monitoring/status.ts'
import type { ResolvedConnectOptions } from './options.ts'
import { Closings, closeAll } from './shutdown/close-all.ts'
import { DrainTime, drainTimeOption, type ShutdownOptions } from './shutdown/drain-time.ts'
import { drainWork } from './shutdown/running-work.ts'
import { type CloseOnSignalOptions, SignalShutdown } from './shutdown/signal-shutdown.ts'

/** Time for each step after the drain (workflows, leaders, events, last answers and confirms) when the drain time is used up, in ms. */
const LAST_STEPS_MS = 1_000

/** The engines that connect() opened. */
export interface Engines {
  readonly coordination: ZooKeeperEngine | undefined
  readonly registry: OpenedRegistry
  /** False if `registry` is the empty one that stands in when no URL names any. */
  readonly hasRegistry: boolean
  readonly limitStore: LimitStore | undefined
  readonly locks: Locks<FencedLease> | undefined
  readonly createIdSources: () => IdSources
  readonly mq: BrokerEngine | undefined
  readonly dataSets: DataSets | undefined
  readonly sessions: AppSessions
}

/** Everything that connect() passes to the application. */
export interface AppParts extends Engines {
  readonly options: ResolvedConnectOptions
  readonly releaseLogger: (() => void) | undefined
  readonly embedded: EmbeddedServers
  readonly rules: RuleSource | undefined
  readonly transactions: AppTransactions | undefined
}

/** Implements `App`: wires the modules' clients together, opens the RPC server on demand and orders the shutdown. */
export class ConnectedApp implements App {
  readonly registry: OpenedRegistry
  readonly provide: RpcServer['provide']
  readonly service: RpcClient['service']
  readonly invoke: RpcClient['invoke']
  readonly broadcast: RpcClient['broadcast']
  readonly queue: MqClient['queue']
  readonly topic: MqClient['topic']
  readonly workflows: App['workflows']
  readonly outbox: App['outbox']
  readonly inbox: App['inbox']
  /** `fenbu/nestjs` opens its workflows here too, and resumes them when Nest has started. */
  readonly databaseWork: DatabaseWork
  readonly limiter: App['limiter']
  readonly #addedMetrics = new Set<MetricSource>()
  readonly #parts: AppParts
  /** Scoped to the current RPC call: a handler's requests share its deadline and are cancelled with it. */
  readonly #coordination: CoordinationClient | undefined
  readonly #client: RpcClient
  readonly #rules: RuleSource | undefined
  /** Names of the services for which this application has a proxy. */
  readonly #proxied = new Set<string>()
  /** The option `provide`, with the latest certificates. */
  #provideOptions: ResolvedConnectOptions['provide']
  #idSources: IdSources | undefined
  #server: Promise<RpcServer> | undefined
  #openServer: RpcServer | undefined
  #drainTime: DrainTime | undefined
  #draining: Promise<void> | undefined
  #workersTimer: Timer | undefined
  #hasProvided = false
  #closing: Promise<void> | undefined
  #signals: SignalShutdown | undefined

  constructor(parts: AppParts) {
    this.#parts = parts
    this.#provideOptions = parts.options.provide
    this.#coordination = parts.coordination?.client.within(runningCall)
    this.registry = parts.registry
    this.#rules = parts.rules
    this.limiter = appLimiter(parts.limitStore, parts.options.allowEviction)
    if (parts.options.consume.tls) checkClientTls(parts.options.consume.tls, 'consume.tls')
    this.#client = createRpcClient({
      ...(this.#rules && { rules: this.#rules }),
      ...(parts.limitStore && { limitStore: parts.limitStore }),
      server: () => this.#openServer,
      ...parts.options.consume,
      registry: parts.registry,
    })
    this.service = ((...given: Parameters<RpcClient['service']>) => {
      const proxy = this.#client.service(...given)
      this.#proxied.add(typeof given[0] === 'string' ? given[0] : given[0].name)
      return proxy
    }) as RpcClient['service']
    this.broadcast = this.#client.broadcast.bind(this.#client)
    this.invoke = this.#client.invoke.bind(this.#client) as RpcClient['invoke']
    this.provide = (async (...given: Parameters<RpcServer['provide']>) => {
      const server = await this.#provider()
      if (!this.#hasProvided && !parts.hasRegistry) warnOfMissingRegistry(server)
      this.#hasProvided = true
      const provided = await server.provide(...given)
      if (provided.registration && this.#proxied.has(provided.service) && !this.#draining)
        await untilListed(this.registry, provided.registration.instance)
      return provided
    }) as RpcServer['provide']
    this.queue = <Body, Reply>(name: string, options?: QueueOptions<Body>) => {
      const declared =
        options === undefined && parts.transactions?.queues.find((queue) => queue.name === name)
      return declared ? (declared as Queue<Body, Reply>) : this.mq.queue<Body, Reply>(name, options)
    }
    this.topic = <Event>(name: string, options?: TopicOptions<Event>) => {
      const declared =
        options === undefined && parts.transactions?.topics.find((topic) => topic.name === name)
      return declared ? (declared as Topic<Event>) : this.mq.topic(name, options)
    }

    this.databaseWork = new DatabaseWork(parts.options)
    this.workflows = async (client, options) => {
      const { workflows, resume } = await this.databaseWork.workflows('app.workflows', client, options)
      resume()
      return workflows
    }
    this.outbox = (client, options) => this.databaseWork.outbox('app.outbox', client, options)
    this.inbox = (client, options) => this.databaseWork.inbox('app.inbox', client, options)
  }

  get coordination(): CoordinationClient {
    if (this.#coordination === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no coordination: name it in connect({ coordination: URL, registry: URL })',
      )
    return this.#coordination
  }

  get limitStore(): LimitStore {
    if (this.#parts.limitStore === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no store for shared limits: name Redis or a fenbu server in connect({ limits: URL, … })',
      )
    return this.#parts.limitStore
  }

  get locks(): Locks<FencedLease> {
    if (this.#parts.locks === undefined) throw noLocks()
    return this.#parts.locks
  }

  get lock(): Locks<FencedLease>['lock'] {
    const { locks } = this
    return (...asked) => locks.lock(...asked)
  }

  get idSources(): IdSources {
    this.#idSources ??= this.#parts.createIdSources()
    return this.#idSources
  }

  get ids(): IdSources['snowflakes'] {
    const { idSources } = this
    return (...asked) => idSources.snowflakes(...asked)
  }

  get dataSets(): DataSets {
    if (this.#parts.dataSets === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no data sets: name a fenbu server or etcd in connect({ kv: URL, … })',
      )
    return this.#parts.dataSets
  }

  get kv(): DataSets['open'] {
    const { dataSets } = this
    return dataSets.open.bind(dataSets)
  }

  get sessions(): App['sessions'] {
    return (options) => this.#parts.sessions.open(options)
  }

  get transactions(): Transactions {
    if (this.#parts.transactions === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no transactions: name them in connect(URL, { transactions: { log, databases } })',
      )
    return this.#parts.transactions.client
  }

  get transaction(): Transactions['run'] {
    const { transactions } = this
    return transactions.run.bind(transactions)
  }

  get mq(): MqClient {
    const { mq } = this.#parts
    if (mq === undefined)
      throw appError(
        'APP_NOT_CONNECTED',
        'this application has no message broker: name it in connect({ mq: URL, … }), or use fenbu/workflow as a job queue in your SQL database',
      )
    return mq.client
  }

  get status(): AppStatus {
    const { coordination: engine, options, embedded } = this.#parts
    const coordination = engine && coordinationStatus(engine.url, engine.client)
    const registry = this.registry.status()
    const mq = this.#parts.mq?.client.status
    const server = this.#openServer
    return {
      name: options.name,
      coordination,
      registry,
      mq,
      provider: server && {
        address: formatAddress(server.address),
        http: server.httpAddress && formatAddress(server.httpAddress),
        inFlight: server.inFlight,
      },
      governance: {
        rules: this.#rules?.current && {
          source: this.#rules.name,
          version: this.#rules.current.version,
        },
        called: this.#client.governance,
        provided: server?.governance ?? [],
      },
      notes: [
        ...embedded.notes,
        ...notesOn(coordination, registry),
        ...notesOnConnection('coordination', engine?.client.problem),
        ...notesOnConnection('lock', this.#parts.locks?.problem),
        ...notesOnRules(options.rules === 'tree' ? (coordination ?? registry) : undefined, this.#rules),
        ...notesOnLimits(this.#parts.limitStore),
        ...notesOnMq(mq),
        ...(this.#parts.transactions?.client.problems ?? []).map((problem) => `transactions: ${problem}`),
        ...this.databaseWork.notes,
      ],
    }
  }

  addMetrics(source: MetricSource): () => void {
    checkFunction('app.addMetrics', 'source', source)
    this.#addedMetrics.add(source)
    return () => void this.#addedMetrics.delete(source)
  }

  metrics(): string {
    const server = this.#openServer
    return prometheusText(...this.#metricSources, ...(server ? [server.metrics] : []))
  }

  health(options?: HealthOptions): AppHealth {
    return healthOf(this.status, this.#processHealth, options)
  }

  /** Opens the server if `provide.http` is set, so that a process without services has its probes and metrics too. */
  async openHttpPort(): Promise<void> {
    if (this.#provideOptions.http) await this.#provider()
  }

  closeOnSignal(options?: CloseOnSignalOptions): void {
    const signals = new SignalShutdown(this, this.#parts.options.drainTimeoutMs, options)
    this.#signals?.cancel()
    this.#signals = signals
  }

  drain(options?: ShutdownOptions): Promise<void> {
    const time = this.#timeOf('drain', options)
    this.#draining ??= drainWork(this.#parts, this.databaseWork, this.#openedServer(), time)

    // Work that uses up the drain time must not leave the last claimed steps without any. `finishBackgroundWork` reports a failure.
    this.#workersTimer ??= time.afterHalf(() => void closeAll([() => this.#drainWorkers()]))
    return this.#draining
  }

  async finishBackgroundWork(): Promise<void> {
    const { locks, transactions } = this.#parts
    const lastStep = (): DrainTime => this.#timeOf('drain', undefined).extendedBy(LAST_STEPS_MS)
    this.#workersTimer?.cancel()

    const failures = await closeAll([
      // Steps may use locks, transactions, outboxes and the application's own services.
      () => this.#drainWorkers(),
      async () =>
        locks?.resignLeaders({ timeoutMs: lastStep().leftMs, willClose: this.#closing !== undefined }),
      // Transactions may have begun since the drain, as in a step, a leader or an HTTP request.
      () => Promise.all([lastStep().waitFor(transactions?.client.flush()), this.databaseWork.closeRelays()]),
    ])
    if (failures.length > 0) throw failures[0]
  }

  close(options?: ShutdownOptions): Promise<void> {
    const time = this.#timeOf('close', options)
    this.#closing ??= this.#close(time)
    return this.#closing
  }

  async reloadTls(certificates: AppCertificates): Promise<void> {
    checkKnownOptions('reloadTls', certificates, ['provide', 'consume'])
    const { provide, consume } = certificates
    // Checked before the client changes, and kept for a server that opens later.
    const renewed = provide && withCertificates(this.#provideOptions ?? {}, provide, 'provide.')
    if (consume) await this.#client.reloadTls(consume)
    if (!renewed) return
    this.#provideOptions = renewed
    await (await this.#openedServer())?.reloadTls(provide)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #processHealth(): Pick<AppHealth, 'live' | 'ready'> & { readonly isStopping: boolean } {
    const isStopping = this.#draining !== undefined || this.#signals?.hasBegun === true
    const live = this.#parts.embedded.notes.length === 0
    return { live, ready: live && !isStopping, isStopping }
  }

  #drainWorkers(): Promise<void> {
    return this.databaseWork.drainWorkers(this.#timeOf('drain', undefined).extendedBy(LAST_STEPS_MS).leftMs)
  }

  /** Metric sources that exist with or without an RPC server. */
  get #metricSources(): readonly MetricSource[] {
    const { mq, transactions } = this.#parts
    return [
      this.#client.metrics,
      () => idMetrics(this.#idSources?.status ?? []),
      ...(mq ? [() => mqMetrics(mq.client.status)] : []),
      ...(transactions ? [transactions.client.metrics] : []),
      this.databaseWork.metrics,
      () =>
        [...this.#addedMetrics]
          .filter((source) => !this.databaseWork.measures(source))
          .flatMap((source) => [...METRIC_SOURCE.value(source, source())]),
    ]
  }

  async #provider(): Promise<RpcServer> {
    if (this.#draining)
      throw appError('APP_CLOSED', 'this application was closed and cannot provide a service')
    this.#server ??= this.#open()
    return this.#server
  }

  async #open(): Promise<RpcServer> {
    try {
      // `createRpcServer` checks these too, but does not know their names in the options of `connect`.
      const { tls, http, metrics } = this.#provideOptions
      if (tls) checkServerTls(tls, 'provide.tls')
      if (http?.tls) checkServerTls(http.tls, 'provide.http.tls')
      const hasOwnRules = 'rules' in this.#provideOptions && this.#provideOptions.rules !== null
      this.#openServer = await createRpcServer({
        ...(this.#parts.limitStore && { limitStore: this.#parts.limitStore }),
        ...this.#provideOptions,
        ...(this.#rules && !hasOwnRules && { rules: this.#rules }),
        metrics: [...this.#metricSources, ...(metrics || [])],
        registry: this.registry,
      })
      this.#openServer.probeWith(() => this.#processHealth)
      return this.#openServer
    } catch (error) {
      // Allow another attempt: a port that is in use now may be free later.
      this.#server = undefined
      throw error
    }
  }

  /** Resolves with undefined if no server was opened, or if that has failed. */
  async #openedServer(): Promise<RpcServer | undefined> {
    return await this.#server?.catch(() => undefined)
  }

  /**
   * Starts the drain time, or continues the one that runs. Reads only `timeoutMs`: as event listeners, `drain` and
   * `close` get other arguments, such as the name of a signal.
   */
  #timeOf(where: string, options: ShutdownOptions | undefined): DrainTime {
    const timeoutMs = drainTimeOption(where, 'timeoutMs', options?.timeoutMs)
    if (this.#drainTime === undefined || timeoutMs !== undefined)
      this.#drainTime = new DrainTime(timeoutMs ?? this.#parts.options.drainTimeoutMs)
    return this.#drainTime
  }

  /** Closes nothing that the application's work may use before that work has ended or exceeded the drain time. */
  async #close(time: DrainTime): Promise<void> {
    const drainFailures = await closeAll([() => this.drain(), () => this.finishBackgroundWork()])

    const lastSteps = time.extendedBy(LAST_STEPS_MS)
    const callFailures = await closeAll([
      // With `ownWork`, calls in flight can still call the application's other services.
      async () => this.#openServer?.drain({ timeoutMs: lastSteps.leftMs, ownWork: Promise.resolve() }),
      () => this.databaseWork.close(),
    ])
    const closeFailures = await this.#closeClients(lastSteps)
    const serverFailures = await closeAll([() => this.#parts.embedded.close()])

    this.#parts.releaseLogger?.()
    this.#signals?.cancel()
    const failures = [...drainFailures, ...callFailures, ...closeFailures, ...serverFailures]
    if (failures.length > 0) throw failures[0]
  }

  /** Closes the clients in the order of dependence, each after the work of those before it. Returns the errors. */
  async #closeClients(time: DrainTime): Promise<readonly unknown[]> {
    const { mq, transactions, options, limitStore, sessions, dataSets, locks } = this.#parts
    const closings = new Closings()

    const { leftMs } = time
    if (leftMs !== undefined) mq?.client.setDrainTimeout(leftMs)
    await closings.begin(() => mq?.close())
    // The outbox stores the confirms of its events, and a lock may protect a message.
    if (mq && mq.client.status.sending.messages > 0) await closings.last

    // A transaction that outlasts the drain time keeps its decision log until it ends.
    await closings.begin(() => time.waitFor(transactions?.client.close()))
    await Promise.allSettled([time.waitFor(transactions?.client.workFinished)])
    await closings.begin(() => this.#client.close())
    await closings.last

    if (options.rules !== this.#rules) await closings.begin(() => this.#rules?.close())
    await closings.begin(() => limitStore?.close())
    await closings.begin(() => sessions.close())
    await sessions.callsFinished()
    await closings.begin(() => dataSets?.close())

    await closings.begin(() => this.#idSources?.close())
    const idsLeftLocks = this.#idSources?.uses(locks) ? closings.last : Promise.resolve()
    await closings.begin(() => idsLeftLocks.then(() => locks?.close()))
    await closings.begin(() => this.registry.close())
    // The other clients have handles of their own for this session, which ends with the last one.
    await closings.begin(() => this.#coordination?.close())
    return closings.failures()
  }
}

function warnOfMissingRegistry({ address }: RpcServer): void {
  warn(
    `this application provides services on ${formatAddress(address)}, but has no registry, so no consumer can discover them; name one in connect({ registry: URL, … }) or FENBU_REGISTRY_URL, or name static: if the consumers know the address`,
    { type: 'FenbuNoRegistry' },
  )
}

function noLocks(): Error {
  return appError(
    'APP_NOT_CONNECTED',
    'this application has no locks: name their engine in connect({ lock: URL }), or coordination',
  )
}
