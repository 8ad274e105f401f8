import { randomUUID } from 'node:crypto'
import {
  type Connection,
  type ConnectionHandler,
  MemoryBudget,
  type Service,
} from '../../platform/host/index.ts'
import { type MetricSource, Metrics } from '../../platform/telemetry/index.ts'
import {
  type AnyServiceDefinition,
  codecIds,
  DEFINITIONS_MAX,
  type FeatureName,
  featuresWithout,
  type Hello,
  isPreface,
  PROTOCOL_VERSION,
  type ProvidedService,
  ServiceTable,
} from '../core/index.ts'
import { type Backend, HttpEndpoint, type HttpOptions, type ProcessHealth } from '../http/index.ts'
import type { ResolvedCompressionOptions } from '../transport/compression-options.ts'
import { type MemoryUsage, totalUsage } from '../transport/memory-usage.ts'
import { rpcProtocol } from '../transport/protocol.ts'
import { nodeRpcWorld, type RpcWorld } from '../world.ts'
import { type Authenticate, defaultPrincipal, type PrincipalOf } from './auth/authentication.ts'
import type { Authorize } from './auth/authorization.ts'
import { builtInServices, checkNotBuiltIn } from './built-in/services.ts'
import { ServingState } from './built-in/serving-state.ts'
import { type HandlerFailure, warnOfFailure } from './call/failure.ts'
import type { ProviderInterceptor } from './call/interceptors.ts'
import { Invoker } from './call/invoker.ts'
import { KEEPALIVE_DEFAULTS, type ResolvedKeepaliveOptions } from './connection/connection-limits.ts'
import { ServerConnection } from './connection/server-connection.ts'
import { deduplicated } from './deduplication/deduplicator.ts'
import { resolveDeduplicateOptions } from './deduplication/options.ts'
import { HttpBackend } from './http-backend.ts'
import type { ResolvedServerLimits } from './limits.ts'
import {
  type ProvidedMethodStatus,
  ProviderGovernance,
  type ServerGovernanceOptions,
} from './provider-governance.ts'
import type { ProviderState } from './provider-state.ts'
import { nameOf, providedService, shownService } from './schema/defined-service.ts'
import type { AnyProvideOptions } from './schema/provided-service.ts'
import { serverMetrics } from './server-metrics.ts'

export interface ProviderOptions {
  readonly limits: ResolvedServerLimits
  /** Default `KEEPALIVE_DEFAULTS`. */
  readonly life?: ResolvedKeepaliveOptions
  /** Identifies this server in HELLO. Default random. */
  readonly instanceId?: string
  /** Receives handler errors that are hidden from callers. By default they become process warnings. */
  readonly onHandlerFailure?: (failure: HandlerFailure) => void
  /** Returns the principal of each client. Default: the principal of its certificate, if it has one. */
  readonly authenticate?: Authenticate
  /** Maps a certificate to a principal. Default: its first URI, else DNS name, e-mail address or common name. */
  readonly principalOf?: PrincipalOf
  /** Checks every call before its arguments are decoded. By default all calls are allowed. */
  readonly authorize?: Authorize
  /** Functions around every handler, the first one outermost. Default none. */
  readonly interceptors?: readonly ProviderInterceptor[]
  /** Enables the services `fenbu.Reflection` and `fenbu.Statistics`. Default true. */
  readonly reflection?: boolean
  readonly governance?: ServerGovernanceOptions
  /** Additional sources for `/metrics`. Default none. */
  readonly metrics?: readonly MetricSource[]
  /** Default off. */
  readonly compression?: ResolvedCompressionOptions
}

/**
 * The services of a server and the connections that call them. It has no listener: add `service` to any listener, alone
 * or with other protocols.
 */
export class Provider {
  readonly instanceId: string
  readonly service: Service
  readonly #state: ProviderState
  readonly #report: (failure: HandlerFailure) => void
  #http: HttpEndpoint | undefined
  readonly #governance: ProviderGovernance
  readonly #serving: ServingState

  /** `world` supplies the clock, timers and randomness, also for accepted connections. */
  constructor(options: ProviderOptions, world: RpcWorld = nodeRpcWorld) {
    this.#governance = new ProviderGovernance(world.clock, 'provider', options.governance ?? {})
    this.instanceId = options.instanceId ?? randomUUID()
    this.#report = options.onHandlerFailure ?? warnOfFailure
    this.#state = {
      world,
      hello: helloOf(this.instanceId, options),
      limits: options.limits,
      services: new ServiceTable(),
      connections: new Set(),
      invoker: new Invoker(
        world,
        options.limits,
        this.#governance,
        this.#report,
        options.authorize,
        options.interceptors,
      ),
      metrics: new Metrics(),
      messages: {
        incoming: new MemoryBudget(options.limits.maxMessageBytesTotal),
        outgoing: new MemoryBudget(options.limits.maxMessageBytesTotal),
      },
      drainMs: 0,
      isExempt: undefined,
      keepalive: options.life ?? KEEPALIVE_DEFAULTS,
      authenticate: options.authenticate,
      principalOf: options.principalOf ?? defaultPrincipal,
      compression: options.compression,
    }
    for (const source of [this.metrics, ...(options.metrics ?? [])]) this.#state.metrics.add(source)
    const { services } = this.#state
    this.#serving = new ServingState(services, world)
    for (const builtIn of builtInServices(services, this.#serving, options.reflection ?? true, world.clock))
      services.add(builtIn)
    this.service = {
      protocol: rpcProtocol,
      recognises: isPreface,
      accept: (connection: Connection): ConnectionHandler => this.#accept(connection),
    }
  }

  /** The server's metrics. */
  readonly metrics: MetricSource = () => {
    const { invoker, services } = this.#state
    return serverMetrics(invoker, services, this.#governance, this.#connections(), this.load)
  }

  /** The services, for an endpoint that speaks another protocol. */
  backend(): Backend {
    return new HttpBackend(this.#state, false)
  }

  /** Opens the HTTP-JSON endpoint for the same services. */
  async openHttp(options: HttpOptions): Promise<HttpEndpoint> {
    this.#http = await HttpEndpoint.open(options, new HttpBackend(this.#state, true), this.#serving, {
      ...this.#state.limits,
      outgoing: this.#state.messages.outgoing,
      unrefTimers: this.#state.world.unrefTimers,
    })
    return this.#http
  }

  /** Number of calls whose handlers have not ended. */
  get inFlight(): number {
    return this.#state.invoker.inFlight
  }

  /** Memory held by its connections. */
  get load(): MemoryUsage {
    return totalUsage([...this.#state.connections].map((connection) => connection.load))
  }

  /** Governance state of the methods called so far. */
  get governance(): readonly ProvidedMethodStatus[] {
    return this.#governance.status
  }

  /** Makes a service callable. Throws if it is invalid or already provided. */
  provide(
    service: string | AnyServiceDefinition,
    implementation: object,
    options: AnyProvideOptions = {},
  ): ProvidedService {
    checkNotBuiltIn(nameOf(service))
    const provided = deduplicated(
      this.#state.world,
      providedService(service, implementation, options),
      resolveDeduplicateOptions(
        `provide(${shownService(service)})`,
        this.#state.world.clock,
        options.deduplicate,
      ),
      this.#report,
    )
    this.#governance.provided(provided, options)
    this.#state.services.add(provided)
    this.#serving.provided()
    return provided
  }

  /** True if exactly this service, group and version is provided. */
  provides(service: string, group: string, version: string): boolean {
    return this.#state.services.has(service, group, version)
  }

  withdraw(provided: ProvidedService): void {
    this.#state.services.remove(provided)
    this.#governance.withdrawn(provided)
    this.#serving.changed()
  }

  /** Makes `fenbu.Health` report `draining`. Calls are still accepted until `drain`. */
  announceDrain(): void {
    this.#serving.drain()
  }

  /**
   * Sends GOAWAY to every client, including new ones. Connections close when their calls have finished. Those that
   * `isExempt` selects keep working until the next call of this method.
   */
  drain(drainMs: number, isExempt?: (connection: Connection) => boolean): void {
    this.announceDrain()
    this.#state.invoker.drain()
    this.#state.drainMs = drainMs
    this.#state.isExempt = isExempt
    for (const connection of this.#state.connections) if (!connection.isExempt) connection.drain()
  }

  /** The methods that have a call in flight, as `service.method`. */
  get busyMethods(): readonly string[] {
    return this.#state.services
      .all()
      .flatMap(({ service, methods }) =>
        [...methods.values()]
          .filter(({ statistics }) => statistics.inFlight > 0)
          .map(({ name }) => `${service}.${name}`),
      )
  }

  /** Makes the probes of the HTTP endpoint follow the application that has opened the server. */
  probeWith(health: () => ProcessHealth): void {
    this.#serving.ownerHealth = health
  }

  /** Ends the open streams, whose readers get `RPC_DRAINING`. */
  cutStreams(): void {
    this.#state.invoker.cutStreams()
  }

  /** Resolves when every call in flight is an open stream. */
  onlyStreams(): Promise<void> {
    return this.#state.invoker.onlyStreams()
  }

  /** Resolves when no call is in flight. */
  idle(): Promise<void> {
    return this.#state.invoker.idle()
  }

  #connections(): Readonly<Record<string, number>> {
    const http = this.#http?.connections
    return { rpc: this.#state.connections.size, ...(http !== undefined && { http }) }
  }

  #accept(connection: Connection): ConnectionHandler {
    const handler = new ServerConnection(connection, this.#state)
    this.#state.connections.add(handler)
    return handler
  }
}

function helloOf(instanceId: string, { limits, authenticate, compression }: ProviderOptions): Hello {
  const off: FeatureName[] = []
  if (authenticate === undefined) off.push('authentication')
  if (compression === undefined) off.push('compression')
  return {
    versionMin: PROTOCOL_VERSION,
    versionMax: PROTOCOL_VERSION,
    maxFrameBytes: limits.maxFrameBytes,
    maxInFlight: limits.maxInFlight,
    maxDefinitions: DEFINITIONS_MAX,
    features: featuresWithout(off),
    codecs: codecIds(['messagepack', 'json']),
    instanceId,
  }
}
