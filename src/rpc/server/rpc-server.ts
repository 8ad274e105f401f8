import { awaitLocalRules } from '../../governance/internal.ts'
import {
  checkKnownOptions,
  checkOptions,
  type FenbuError,
  LinkedSignal,
  stringOption,
  TIMER_MS_MAX,
  type Timer,
  wholeNumberOption,
  withTimeout,
} from '../../platform/base/index.ts'
import { type Address, IN_PROCESS, Listener, nodeTimers } from '../../platform/host/index.ts'
import { log, type MetricSource, warnOfDrainTimeout } from '../../platform/telemetry/index.ts'
import type { Instance, WaitOptions } from '../../registry/index.ts'
import {
  type AnyServiceDefinition,
  type ImplementationOf,
  type MethodDefinitions,
  rpcError,
  type ServiceDefinition,
} from '../core/index.ts'
import type { Backend, HttpEndpoint, ProcessHealth } from '../http/index.ts'
import type { ConnectInProcess, LocalServer } from '../in-process.ts'
import { type ProviderCertificates, withCertificates } from '../provider-tls.ts'
import { rpcProtocol } from '../transport/protocol.ts'
import { nodeRpcWorld } from '../world.ts'
import { warnOfAdvertisedAddress } from './advertised-address.ts'
import { Announcer } from './announcer.ts'
import { listenerLimits } from './connection/connection-limits.ts'
import type { ResolvedServerLimits } from './limits.ts'
import { Provider } from './provider.ts'
import type { ProvidedMethodStatus } from './provider-governance.ts'
import { type DefinedProvideOptions, shownService } from './schema/defined-service.ts'
import type { AnyProvideOptions, ProvideOptions } from './schema/provided-service.ts'
import { type RpcServerOptions, resolveProviderOptions } from './server-options.ts'
import { ProvidedServiceRegistration, type ServiceRegistration } from './service-registration.ts'

/** Default time that calls in flight get to finish when a server stops, in ms. */
export const DRAIN_TIMEOUT_MS_DEFAULT = 10_000

/** Default timeout for registration, in ms. */
const PROVIDE_TIMEOUT_MS_DEFAULT = 10_000

/** Time limit for each registry update during a drain (marking as draining, deregistering), in ms. */
const ANNOUNCE_MS_MAX = 1_000

/** Minimum time for the last answers to be sent after `ownWork`, ms. */
const LAST_ANSWERS_MS = 1_000

/** Options of `RpcServer.drain`. */
export interface DrainOptions {
  /**
   * Time that calls in flight get to finish, in ms. Default 10,000. If it is given, it includes the `drainDelayMs` of a
   * Dubbo server, which then takes at most half of it.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Other work of this process that may call its own services, such as message handlers. Until it has settled and the
   * calls in flight have ended, calls from this process are still accepted; other callers are refused from the start.
   * `timeoutMs` does not limit the wait for it.
   *
   * @internal
   */
  readonly ownWork?: Promise<unknown>
}

/** An RPC provider: listens for calls of the services that it provides. */
export interface RpcServer extends LocalServer {
  readonly address: Address
  /** Address of the HTTP-JSON endpoint. Undefined without one. */
  readonly httpAddress: Address | undefined
  readonly instanceId: string
  /** Number of calls whose handlers have not ended. */
  readonly inFlight: number
  /** Governance state of the methods called so far. */
  readonly governance: readonly ProvidedMethodStatus[]
  /** The server's metrics, for `prometheusText`. The HTTP-JSON endpoint serves them at `/metrics`. */
  readonly metrics: MetricSource
  /**
   * Makes a service callable and registers it. A plain object exposes its own functions, and a class instance those in
   * `options.methods`. Rejects with `RPC_METHODS_INVALID`, `RPC_ALREADY_PROVIDED`, `RPC_CLOSED` or a registry error
   * such as `REGISTRY_UNREACHABLE`; the service is then not provided.
   */
  provide<T extends object>(
    service: string,
    implementation: T,
    options?: ProvideOptions<T>,
  ): Promise<ServiceRegistration>
  /** Provides a service made by `defineService`. Its arguments, results and errors are validated. */
  provide<const Methods extends MethodDefinitions>(
    service: ServiceDefinition<Methods>,
    implementation: ImplementationOf<Methods>,
    options?: DefinedProvideOptions,
  ): Promise<ServiceRegistration>
  /**
   * Uses new certificates for new connections. Rejects with `HOST_TLS_INVALID`, and changes nothing, if one is unusable
   * or expired.
   */
  reloadTls(certificates: ProviderCertificates): Promise<void>
  /**
   * Shuts down gracefully: marks the services as draining, sends consumers to other instances, finishes the calls in
   * flight, deregisters and closes.
   */
  drain(options?: DrainOptions): Promise<void>
  /**
   * The first half of `drain`: refuses other callers, and waits for `ownWork` and then for the calls in flight. Calls
   * from this process are accepted until `drain`. Calls that exceed `timeoutMs` make it drain at once.
   *
   * @internal
   */
  finishCalls(timeoutMs: number | undefined, ownWork: Promise<unknown>): Promise<void>
  /**
   * Resolves when a drain has stopped the intake, and every call in flight is an open stream. Supports one waiter.
   *
   * @internal
   */
  onlyStreams(): Promise<void>
  /**
   * Makes the probes of the HTTP endpoint follow the application that has opened the server.
   *
   * @internal
   */
  probeWith(health: () => ProcessHealth): void
  /** The same as `drain`; idempotent. */
  close(options?: Pick<DrainOptions, 'timeoutMs'>): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * Starts an RPC server. Rejects if the address is in use or invalid, or if it is not loopback and has neither
 * authentication nor `insecure`.
 */
export async function createRpcServer(options: RpcServerOptions = {}): Promise<RpcServer> {
  const where = 'createRpcServer'
  const provided = resolveProviderOptions(where, options)
  await awaitLocalRules(options.rules ?? undefined, 'provider', options.limitStore)
  const provider = new Provider(provided)
  const listener = await Listener.open({
    host: stringOption(where, 'host', options.host, '127.0.0.1'),
    port: wholeNumberOption(where, 'port', options.port, 0, 0, 65_535),
    services: [provider.service],
    ...listenerLimits(options, provided.limits.maxFrameBytes),
    ...(options.tls !== undefined && { tls: options.tls }),
    ...(options.insecure !== undefined && { insecure: options.insecure }),
    authenticated: provided.authenticate !== undefined,
  })
  try {
    const http = options.http ? await provider.openHttp(options.http) : undefined
    return new ListeningServer(provider, listener, http, options)
  } catch (error) {
    await listener.close({ drainTimeoutMs: 0 })
    throw error
  }
}

/** The listener of a server. Only that of fenbu's own protocol has in-process connections and TLS. */
export type Endpoint = Pick<Listener, 'address' | 'close'> &
  Partial<Pick<Listener, 'connectInProcess' | 'setTls'>> & {
    /**
     * For a protocol whose consumers do not retry a refused call: waits after a deregistration, at most `maxMs`, until
     * they have learned of it. Resolves at once when the endpoint has closed.
     */
    awaitConsumers?(maxMs: number): Promise<void>
  }

/** The server side of another protocol. */
export interface ForeignEndpoint {
  open(backend: Backend, limits: ResolvedServerLimits): Promise<Endpoint>
  /** Translates the options of `provide`, such as the version. */
  provideOptions(options: AnyProvideOptions): AnyProvideOptions
}

/** Starts a server that speaks another protocol, with the same registration, governance and telemetry. */
export async function createForeignServer(
  where: string,
  foreign: ForeignEndpoint,
  options: RpcServerOptions,
): Promise<RpcServer> {
  const provided = resolveProviderOptions(where, { ...options, reflection: false })
  await awaitLocalRules(options.rules ?? undefined, 'provider', options.limitStore)
  const provider = new Provider(provided)
  const endpoint = await foreign.open(provider.backend(), provided.limits)
  return new ListeningServer(provider, endpoint, undefined, options, foreign)
}

class ListeningServer implements RpcServer {
  readonly #provider: Provider
  readonly #listener: Endpoint
  readonly #foreign: ForeignEndpoint | undefined
  readonly #http: HttpEndpoint | undefined
  #options: RpcServerOptions
  readonly #services = new Set<ProvidedServiceRegistration>()
  /** Aborts once the server stops. */
  readonly #stop = new AbortController()
  /** Undefined without a registry. */
  readonly #announcer: Announcer | undefined
  #announcingDrain: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #awaitsOwnWork = false
  /** The monotonic time at which the drain has begun. */
  #drainBegunMs: number | undefined
  #hasWarnedOfCalls = false

  constructor(
    provider: Provider,
    listener: Endpoint,
    http: HttpEndpoint | undefined,
    options: RpcServerOptions,
    foreign?: ForeignEndpoint,
  ) {
    this.#foreign = foreign
    this.#provider = provider
    this.#listener = listener
    this.#http = http
    this.#options = options
    const { registry, zone } = options
    this.#announcer = registry && new Announcer(registry, zone, this.#stop.signal)
    if (registry) warnOfAdvertisedAddress(listener.address, options)
  }

  get address(): Address {
    return this.#listener.address
  }

  get httpAddress(): Address | undefined {
    return this.#http?.address
  }

  get instanceId(): string {
    return this.#provider.instanceId
  }

  get governance(): readonly ProvidedMethodStatus[] {
    return this.#provider.governance
  }

  get metrics(): MetricSource {
    return this.#provider.metrics
  }

  get inFlight(): number {
    return this.#provider.inFlight
  }

  /** An instance is this server if it has the advertised address and a service that this server provides. */
  inProcess(instance: Instance): ConnectInProcess | undefined {
    if (this.#closing && !this.#awaitsOwnWork) return undefined
    if (this.#needsSocket || !this.#isSelf(instance)) return undefined
    return (options) => this.#listener.connectInProcess!(rpcProtocol, options)
  }

  acceptsOwnCalls(instance: Instance): boolean {
    return this.#awaitsOwnWork && this.#isSelf(instance)
  }

  async provide(
    service: string | AnyServiceDefinition,
    implementation: object,
    given: AnyProvideOptions = {},
  ): Promise<ServiceRegistration> {
    if (this.#stop.signal.aborted) throw closed()
    const timeoutMs = provideTimeoutMs(`provide(${shownService(service)})`, given)
    const options = this.#foreign?.provideOptions(given) ?? given
    const provided = this.#provider.provide(service, implementation, options)
    let stop: LinkedSignal | undefined
    try {
      stop = new LinkedSignal([this.#stop.signal, given.signal])
      const wait = { timeoutMs, signal: stop.signal }
      const registration = await this.#announcer?.announce(provided, this.#knownAs, options, wait)
      const handle: ProvidedServiceRegistration = new ProvidedServiceRegistration(
        provided,
        registration,
        () => this.#listener.awaitConsumers?.(TIMER_MS_MAX),
        () => {
          this.#services.delete(handle)
          this.#provider.withdraw(provided)
        },
      )
      this.#services.add(handle)
      return handle
    } catch (error) {
      this.#provider.withdraw(provided)
      throw error
    } finally {
      stop?.unlink()
    }
  }

  async reloadTls(certificates: ProviderCertificates): Promise<void> {
    this.#options = withCertificates(this.#options, certificates)
    const { tls, http } = this.#options
    if (tls) this.#listener.setTls!(tls)
    if (http?.tls) this.#http!.setTls(http.tls)
    log('tls.reloaded', {})
  }

  drain(options: DrainOptions = {}): Promise<void> {
    checkKnownOptions('drain', options, ['timeoutMs', 'ownWork'])
    const timeoutMs = wholeNumberOption(
      'drain',
      'timeoutMs',
      options.timeoutMs,
      DRAIN_TIMEOUT_MS_DEFAULT,
      0,
      TIMER_MS_MAX,
    )
    this.#closing ??=
      this.#listener.awaitConsumers === undefined
        ? this.#drain(timeoutMs, options.ownWork)
        : this.#drainAfterDelay(options)
    return this.#closing
  }

  async finishCalls(givenMs: number | undefined, ownWork: Promise<unknown>): Promise<void> {
    const timeoutMs = givenMs ?? DRAIN_TIMEOUT_MS_DEFAULT
    const leftMs = await this.#serveOwnWork(ownWork, timeoutMs)
    if (leftMs > 0) return

    this.#endOverdueStreams(timeoutMs)
    if (this.inFlight > 0) await this.drain({ timeoutMs: Math.min(timeoutMs, LAST_ANSWERS_MS) })
  }

  async onlyStreams(): Promise<void> {
    await this.#announcingDrain
    await this.#provider.onlyStreams()
  }

  probeWith(health: () => ProcessHealth): void {
    this.#provider.probeWith(health)
  }

  close(options?: Pick<DrainOptions, 'timeoutMs'>): Promise<void> {
    // As an event listener, `close` gets other arguments, such as the name of a signal.
    return this.drain({ timeoutMs: options?.timeoutMs })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Deregisters, and goes on serving until the consumers have learned of that. */
  async #drainAfterDelay({ timeoutMs, ownWork }: DrainOptions): Promise<void> {
    const { clock } = nodeRpcWorld
    await this.#announceDrain()

    // A time that the caller has set limits the whole shutdown, and the calls accepted last need a part of it.
    const begunMs = clock.monotonicMs()
    await this.#listener.awaitConsumers?.(timeoutMs === undefined ? TIMER_MS_MAX : Math.floor(timeoutMs / 2))
    const delayMs = Math.floor(clock.monotonicMs() - begunMs)
    const leftMs = timeoutMs === undefined ? DRAIN_TIMEOUT_MS_DEFAULT : Math.max(timeoutMs - delayMs, 0)
    await this.#drain(leftMs, ownWork)
  }

  async #drain(timeoutMs: number, ownWork: Promise<unknown> | undefined): Promise<void> {
    const services = [...this.#services]
    let leftMs = timeoutMs
    if (ownWork === undefined) {
      this.#awaitsOwnWork = false
      await this.#announceDrain()
    } else {
      leftMs = Math.max(await this.#serveOwnWork(ownWork, timeoutMs), Math.min(timeoutMs, LAST_ANSWERS_MS))
      this.#awaitsOwnWork = false
    }

    // A stream's error must be written before its connection is destroyed, and timers of one delay may run in any order.
    let overdue: Timer | undefined
    const lastAnswers = new Promise<void>((resolve) => {
      overdue = nodeTimers.after(leftMs, () => {
        setImmediate(resolve)
        this.#endOverdueStreams(leftMs)
      })
    })
    this.#provider.drain(leftMs)
    const closing = { drainTimeoutMs: leftMs, lastAnswers }
    await Promise.all([this.#listener.close(closing), this.#http?.close(closing)])
    overdue?.cancel()
    await settledWithin(ANNOUNCE_MS_MAX, [
      ...services.map((handle) => handle.withdraw()),
      ...(this.#announcer?.announcing ?? []),
    ])
  }

  /** Reports the calls that have outlasted the drain time, and ends the streams among them. A limit of 0 asks for no report. */
  #endOverdueStreams(limitMs: number): void {
    if (this.inFlight > 0 && limitMs > 0 && !this.#hasWarnedOfCalls) {
      this.#hasWarnedOfCalls = true
      const waitedMs = Math.round(nodeRpcWorld.clock.monotonicMs() - (this.#drainBegunMs ?? 0))
      warnOfDrainTimeout(
        `a call of ${this.#provider.busyMethods.join(', ') || 'a withdrawn service'}`,
        waitedMs,
        'the call is cut off: end a stream at the drainSignal of its call, or raise drainTimeoutMs of connect() or timeoutMs of close()',
      )
    }
    this.#provider.cutStreams()
  }

  /** Marks the services as draining, once. */
  #announceDrain(): Promise<void> {
    this.#drainBegunMs ??= nodeRpcWorld.clock.monotonicMs()
    this.#stop.abort(closed())
    this.#provider.announceDrain()
    // The wait is limited, so that a registry outage cannot block shutdown. GOAWAY reaches consumers that miss the
    // update.
    this.#announcingDrain ??= settledWithin(
      ANNOUNCE_MS_MAX,
      [...this.#services].map((handle) => handle.registration?.update({ state: 'draining' })),
    )
    return this.#announcingDrain
  }

  /** First phase of a drain: only this process may call. Returns the part of `timeoutMs` that is left, ms. */
  async #serveOwnWork(ownWork: Promise<unknown>, timeoutMs: number): Promise<number> {
    const { clock } = nodeRpcWorld
    const dueMs = clock.monotonicMs() + timeoutMs
    const leftMs = (): number => Math.max(Math.ceil(dueMs - clock.monotonicMs()), 0)
    const workDone = Promise.allSettled([ownWork])
    this.#awaitsOwnWork = true
    await this.#announceDrain()

    // Over sockets, own calls cannot be identified, so only the registry sends other callers away.
    this.#provider.drain(timeoutMs, ({ remoteHost }) => this.#needsSocket || remoteHost === IN_PROCESS)

    // A proxy passes a 503 on to its user, but tries another instance if the port is closed. Without services, only probes arrive.
    if (this.#services.size > 0) this.#http?.stopAccepting()
    await workDone
    return await withTimeout(nodeTimers, leftMs(), this.#provider.idle().then(leftMs), () => 0)
  }

  /** A client certificate can be verified only by a TLS handshake. */
  get #needsSocket(): boolean {
    return this.#options.tls?.ca !== undefined || this.#foreign !== undefined
  }

  #isSelf({ service, group, version, host, port }: Instance): boolean {
    const known = this.#knownAs
    return host === known.host && port === known.port && this.#provider.provides(service, group, version)
  }

  get #knownAs(): Address {
    const { advertiseHost, advertisePort } = this.#options
    return { host: advertiseHost ?? this.address.host, port: advertisePort ?? this.address.port }
  }
}

function provideTimeoutMs(where: string, options: WaitOptions): number {
  checkOptions(where, options)
  return wholeNumberOption(where, 'timeoutMs', options.timeoutMs, PROVIDE_TIMEOUT_MS_DEFAULT, 1, TIMER_MS_MAX)
}

/** Waits until all promises settle, at most `maxMs`. Errors are ignored: a registration also ends with its lease. */
async function settledWithin(
  maxMs: number,
  promises: readonly (Promise<unknown> | undefined)[],
): Promise<void> {
  await withTimeout(nodeTimers, maxMs, Promise.allSettled(promises), () => [])
}

function closed(): FenbuError {
  return rpcError('RPC_CLOSED', 'this RPC server was closed')
}
