import { randomUUID } from 'node:crypto'
import type { RuleSource } from '../../governance/index.ts'
import type { RoutedCall, RuleBook } from '../../governance/internal.ts'
import { isShortened, processPauses } from '../../governance/internal.ts'
import { AsyncContext } from '../../platform/async-context/index.ts'
import { outgoingMetadata } from '../../platform/async-context/internal.ts'
import {
  checkKnownOptions,
  copyOf,
  type FenbuError,
  invalidOption,
  SharedClosing,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { type Codec, unencodableIn } from '../../platform/bytes/codec/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { codecNamed } from '../../platform/host/codecs/index.ts'
import { type Certificates, MemoryBudget, renewedTls } from '../../platform/host/index.ts'
import { type MetricSource, UserHook } from '../../platform/telemetry/index.ts'
import type { Registry } from '../../registry/index.ts'
import { ambientCall } from '../call-context.ts'
import {
  type AnyServiceDefinition,
  codecIds,
  DEFINITIONS_MAX,
  featuresWithout,
  IDEMPOTENCY_KEY,
  inheritedMetadata,
  LIMIT_KEY,
  type Metadata,
  type MethodDefinitions,
  type MethodName,
  NO_METADATA,
  PROTOCOL_VERSION,
  rpcError,
  type ServiceDefinition,
  type ServiceOf,
  TAG_KEY,
} from '../core/index.ts'
import { DeadlineTimer } from '../deadline-timer.ts'
import { boundedKey } from '../policy/limit-key.ts'
import { type ConsumerSpan, type ConsumerSpans, consumerSpans } from '../telemetry/index.ts'
import { READ_AHEAD_BYTES } from '../transport/multiplexer.ts'
import { destroyStreamsIn, watchStreamsIn } from '../transport/stream-kinds.ts'
import { nodeRpcWorld, type RpcWorld } from '../world.ts'
import { ArgumentCopies } from './call/argument-copies.ts'
import { asCall, type Call } from './call/call.ts'
import { CallerCallbacks } from './call/callbacks.ts'
import type { ErrorDeserializer } from './call/error-deserializer.ts'
import { ClientInterceptors } from './call/interceptors.ts'
import { Invocation, type InvocationWorld } from './call/invocation.ts'
import { type CalledMethod, type Request, timeoutMsOf } from './call/request.ts'
import { callMetadata, encodeSent } from './call/sent-metadata.ts'
import { checkUnread, releaseArguments, uploadOf } from './call/upload.ts'
import type { ChannelWorld } from './connection/channel-world.ts'
import { type ChannelStatus, Channels } from './connection/channels.ts'
import type { ForeignProtocol } from './connection/foreign-protocol.ts'
import { type DefinedServiceOptions, namedService } from './defined-service.ts'
import type { Instance } from './discovery/instance.ts'
import type { ServiceTarget } from './discovery/service-target.ts'
import { Targets } from './discovery/targets.ts'
import { CallTraceListener } from './monitoring/call-trace.ts'
import { CallTraceRecorder } from './monitoring/call-trace-recorder.ts'
import { clientMetrics } from './monitoring/client-metrics.ts'
import { governanceOf, type MethodGovernance } from './monitoring/governance-status.ts'
import {
  type CallOptions,
  type InvokeOptions,
  type ResolvedCallOptions,
  type ResolvedClientOptions,
  type ResolvedServiceOptions,
  type RpcClientOptions,
  resolveCallOptions,
  resolveClientOptions,
  resolveServiceOptions,
  type ServiceOptions,
  splitInvokeOptions,
} from './options.ts'
import { configuredTimeoutMs } from './policies.ts'
import { type Client, makeProxy, type ProxyTarget } from './proxy.ts'
import { broadcast, type InstanceAnswer } from './retry/broadcast.ts'

const SUBSCRIBE = new UserHook('subscribe of the rule source')

/** Options of `RpcClient.close`. */
export interface CloseOptions {
  /** Time that calls in flight get to finish, in ms. Default 10,000. */
  readonly timeoutMs?: number
}

const NO_CONTEXT = AsyncContext.empty()
const CLOSE_TIMEOUT_MS_DEFAULT = 10_000
/** Memory budget for incomplete responses and unread stream messages, in bytes. Servers have an option for theirs. */
const MESSAGE_BYTES_MAX: number = READ_AHEAD_BYTES + 256 * 1024 * 1024

/** An RPC consumer: calls the services that a registry lists. */
export interface RpcClient {
  /** Returns a typed proxy for a service. Does no I/O. */
  service<T extends object>(name: string, options?: ServiceOptions<MethodName<T>>): Client<T>
  /** Returns a typed proxy for a service made by `defineService`. It calls all compatible versions. */
  service<const Methods extends MethodDefinitions>(
    service: ServiceDefinition<Methods>,
    options?: DefinedServiceOptions,
  ): Client<ServiceOf<Methods>>
  /** Calls a method by name, for gateways and tools that have no types. */
  invoke(service: string, method: string, args?: readonly unknown[], options?: InvokeOptions): Call<unknown>
  /**
   * Calls a method once on every instance that is listed now, for example to clear caches. Resolves with all results
   * and errors, in arrival order. Rejects with `RPC_NO_INSTANCE` if none is listed.
   */
  broadcast(
    service: string,
    method: string,
    args?: readonly unknown[],
    options?: InvokeOptions,
  ): Promise<readonly InstanceAnswer[]>
  readonly status: readonly ChannelStatus[]
  /** Governance state of the methods called so far: breakers, avoided instances, retry budgets and bulkheads. */
  readonly governance: readonly MethodGovernance[]
  /**
   * The client's metrics. Pass them to `prometheusText`, or to the `metrics` option of a server in the same process.
   */
  readonly metrics: MetricSource
  /**
   * Uses a new client certificate or new authorities for new connections. Rejects with `HOST_TLS_INVALID`, and changes
   * nothing, if one is unusable or expired.
   */
  reloadTls(certificates: Certificates): Promise<void>
  /** Fails queued calls, lets calls in flight finish, and closes the connections. Idempotent. */
  close(options?: CloseOptions): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Creates an RPC client. Connections are opened by the first calls. */
export function createRpcClient(options: RpcClientOptions): RpcClient {
  return createRpcClientIn(nodeRpcWorld, options)
}

/** Creates a client on an injected clock, timers and network, for simulations. */
export function createRpcClientIn(
  world: RpcWorld,
  options: RpcClientOptions,
  foreign?: ForeignProtocol,
): RpcClient {
  const resolved = resolveClientOptions(options)
  return new CallingClient(world, options.registry, resolved, foreign)
}

/** Creates a client that speaks another protocol, with the same discovery, governance and telemetry. */
export function createForeignClient(foreign: ForeignProtocol, options: RpcClientOptions): RpcClient {
  return createRpcClientIn(nodeRpcWorld, options, foreign)
}

class CallingClient implements RpcClient {
  readonly #options: ResolvedClientOptions
  readonly #codec: Codec
  readonly #channels: Channels
  readonly #targets: Targets
  readonly #world: InvocationWorld & ChannelWorld & { options: ResolvedClientOptions }
  readonly #spans: ConsumerSpans | undefined = consumerSpans()
  readonly #listener: CallTraceListener | undefined
  readonly #interceptors: ClientInterceptors | undefined
  readonly #scratch = new ByteWriter(1024)
  readonly #argumentCopies = new ArgumentCopies()
  #book: RuleBook | undefined
  #unsubscribe: () => void = () => {}
  #closed: FenbuError | undefined
  readonly #closing = new SharedClosing()

  constructor(
    world: RpcWorld,
    registry: Registry,
    options: ResolvedClientOptions,
    foreign?: ForeignProtocol,
  ) {
    this.#options = options
    this.#listener = options.onCallTrace && new CallTraceListener(options.onCallTrace)
    this.#codec = codecNamed(options.codec)
    const pauses = world.clock === nodeRpcWorld.clock ? processPauses : undefined
    this.#world = {
      ...world,
      options,
      registry,
      foreign,
      codec: this.#codec,
      messages: new MemoryBudget(MESSAGE_BYTES_MAX),
      hello: {
        versionMin: PROTOCOL_VERSION,
        versionMax: PROTOCOL_VERSION,
        maxFrameBytes: options.maxFrameBytes,
        maxInFlight: 0,
        maxDefinitions: DEFINITIONS_MAX,
        features: featuresWithout(options.compression === undefined ? ['compression'] : []),
        codecs: codecIds([options.codec]),
        instanceId: randomUUID(),
      },
      deadlines: new DeadlineTimer<Invocation>(world, (call) => call.due(), pauses),
      pauses,
      streams: 0,
    }
    this.#channels = new Channels(this.#world)
    this.#targets = new Targets(world, registry, this.#channels, options.maxQueued, options.limitStore)
    if (options.interceptors.length > 0)
      this.#interceptors = new ClientInterceptors(world, options.interceptors, {
        encode: (called, args) => this.#encodeAhead(called, args),
        start: (called, args) => this.#start(called, args.values, args.encoded),
      })
    this.#followRules(options.rules)
  }

  get status(): readonly ChannelStatus[] {
    return this.#channels.status
  }

  get governance(): readonly MethodGovernance[] {
    return governanceOf(this.#targets.all, this.#world.clock.monotonicMs())
  }

  readonly metrics: MetricSource = () =>
    clientMetrics(
      this.#targets.all,
      this.#channels.status,
      this.#world.streams,
      this.#world.clock.monotonicMs(),
    )

  service<T>(service: string | AnyServiceDefinition, given: ServiceOptions = {}): Client<T> {
    const { name, options } = namedService(service, given)
    const resolved = this.#resolveService(name, options)
    const call = resolveCallOptions(`service(${name})`, {}, resolved)
    return makeProxy<T>(new BoundService(this, name, this.#targets.bound(name, resolved), resolved, call))
  }

  invoke(
    service: string,
    method: string,
    args: readonly unknown[] = [],
    options: InvokeOptions = {},
  ): Call<unknown> {
    return this.call(this.#called('invoke', service, method, args, options), args)
  }

  async broadcast(
    service: string,
    method: string,
    args: readonly unknown[] = [],
    options: InvokeOptions = {},
  ): Promise<readonly InstanceAnswer[]> {
    const called = this.#called('broadcast', service, method, args, options)
    if (uploadOf(args) !== undefined) {
      releaseArguments(args)
      throw invalidOption('broadcast', 'args', 'a stream', 'values: a stream can be read once only')
    }
    const { target } = called
    const { timeoutMs, signal } = called.options
    // The calls may start later, when the instances are known.
    const streams = watchStreamsIn(args)
    const copy = copyOf(args)
    const at = (only: Instance, leftMs: number): Call<unknown> =>
      this.call({ ...called, options: { ...called.options, timeoutMs: leftMs }, only }, copy)
    return broadcast({ world: this.#world, target, method, timeoutMs, signal, at }).finally(() =>
      destroyStreamsIn(streams),
    )
  }

  #called(
    what: string,
    service: string,
    method: string,
    args: readonly unknown[],
    options: InvokeOptions,
  ): CalledMethod {
    try {
      return this.#resolveCall(what, service, method, args, options)
    } catch (error) {
      releaseArguments(args)
      throw error
    }
  }

  #resolveCall(
    what: string,
    service: string,
    method: string,
    args: readonly unknown[],
    options: InvokeOptions,
  ): CalledMethod {
    const where = `${what}(${service}.${method})`
    if (typeof method !== 'string' || method.length === 0 || method.length > 80)
      throw invalidOption(what, 'method', method, 'a string of 1 to 80 characters')
    if (!Array.isArray(args)) throw invalidOption(where, 'args', args, 'an array of arguments')
    const split = splitInvokeOptions(where, method, options)
    const resolved = this.#resolveService(service, split.service)
    return {
      target: this.#targets.invoked(service, resolved),
      method,
      idempotent: resolved.idempotent.has(method),
      options: resolveCallOptions(where, split.call, resolved),
      errors: undefined,
      only: undefined,
    }
  }

  /** Starts a call. Invalid input rejects the returned promise. */
  call(called: CalledMethod, args: readonly unknown[]): Call<unknown> {
    if (this.#interceptors === undefined || this.#closed !== undefined) return this.#start(called, args)
    return this.#interceptors.call(called, args)
  }

  #start(called: CalledMethod, args: readonly unknown[], encodedAhead?: () => Uint8Array): Call<unknown> {
    let invocation: Invocation | undefined
    const promise = new Promise<unknown>((resolve, reject) => {
      if (this.#closed !== undefined) throw this.#closed
      invocation = this.#begin(called, args, resolve, reject, encodedAhead)
    })

    // A call that failed before it had an invocation must release the streams in its arguments itself.
    if (invocation === undefined) releaseArguments(args)
    else invocation.promise = promise
    return asCall(promise, invocation)
  }

  /** Builds the `Request`, which all attempts of the call share, and starts its `Invocation`. Throws for invalid input. */
  #begin(
    called: CalledMethod,
    args: readonly unknown[],
    resolve: (value: unknown) => void,
    reject: (error: unknown) => void,
    encodedAhead: (() => Uint8Array) | undefined,
  ): Invocation {
    const { target, method, options, errors } = called

    // An upload and function arguments are not encoded with the other arguments. They use frames of their own.
    const upload = uploadOf(args)
    if (upload !== undefined) checkUnread(upload)
    const values = upload === undefined ? args : args.slice(0, -1)
    const callbacks = CallerCallbacks.from(target.service, method, values)

    // A call that a handler makes inherits the metadata of that handler's call. It inherits the deadline and the
    // cancellation only while the handler is running.
    const nowMs = this.#world.clock.monotonicMs()
    const ambient = ambientCall()
    const parent = ambient?.ended === false ? ambient : undefined
    const lane = this.#world.foreign?.laneOf?.(options.metadata)
    let inherited = inheritedMetadata(ambient?.metadata ?? NO_METADATA, options.tag !== false)
    if (lane?.tag !== undefined && options.tag === undefined)
      inherited = { ...inherited, [TAG_KEY]: lane.tag }

    // One deadline covers all attempts.
    const policy = target.policies.of(method)
    const { choices } = policy
    const timeoutMs = timeoutMsOf(called, policy)
    const deadlineMs = Math.min(nowMs + timeoutMs, parent?.deadline ?? Number.POSITIVE_INFINITY)
    policy.serviceTimeoutMs = Math.max(policy.serviceTimeoutMs, options.serviceTimeoutMs)

    // Encoding can throw, so it comes before the start of the span, which would otherwise never be ended.
    const encoded = encodedAhead?.() ?? this.#encode(target, method, callbacks?.wireArgs ?? values)
    let own = encodeSent(callMetadata(options, inherited, choices.priority))
    const isFenbuProvider = this.#world.foreign === undefined
    const { group, service } = target
    const added = outgoingMetadata({
      group,
      service,
      method,
      args: encoded,
      metadata: own.metadata,
      parent,
      isFenbuProvider,
    })
    if (added?.required)
      own = encodeSent({ metadata: { ...own.metadata, ...added.required }, metadataBytes: undefined })
    const span = this.#startSpan(target, method, own.metadata)

    // Providers of other protocols do not get the key: they have no use for it, and it may identify a user.
    let carried = span?.carried
    if (isFenbuProvider && options.key !== '') carried = { ...carried, [LIMIT_KEY]: boundedKey(options.key) }
    if (added?.hints) carried = { ...carried, ...added.hints }
    const { metadata, metadataBytes } = encodeSent(own, carried)

    // The response arrives in the async context of the connection, but the application's code must run in the caller's.
    // Capturing the context runs the async hooks, so only a call with such code does it.
    const needsContext =
      errors !== undefined ||
      policy.fallback !== undefined ||
      CallTraceRecorder.hasReceiver(this.#listener, span)
    const context = needsContext ? AsyncContext.current() : NO_CONTEXT
    const rejectCall = added?.failed
      ? (error: unknown): void => {
          added.failed?.()
          reject(error)
        }
      : reject
    const fail = errors === undefined ? rejectCall : deserializing(errors, context, rejectCall)

    // Providers cannot deduplicate a call with an upload or a callback.
    const key =
      upload === undefined && callbacks === undefined ? options.metadata[IDEMPOTENCY_KEY] : undefined
    const request: Request = {
      target,
      policy,
      method,
      originalArgs: args,
      args: encoded,
      own,
      metadata: metadataBytes,
      idempotent: called.idempotent,
      keyed: key !== undefined,
      timeoutMs,
      timeoutSource: (!options.timeoutGiven && choices.timeoutRule) || options.timeoutSource,
      deadlineMs,
      shortened: isShortened(deadlineMs - nowMs, configuredTimeoutMs(policy, timeoutMs)),
      streamTimeoutMs: options.streamTimeoutMs,
      upload,
      callbacks,
      errors,
      signal: options.signal,
      parent,
      context,
      key: options.key,
      routed: routedCall(
        method,
        options,
        key,
        inherited[TAG_KEY],
        lane?.tagRequired,
        choices.routing.length > 0,
      ),
      sticky: options.sticky,
      mayFallBack: options.mayFallBack && called.only === undefined,
      only: called.only,
    }

    const { clock } = this.#world
    const recorder = CallTraceRecorder.start(clock, this.#listener, span, request, metadata, nowMs)
    const invocation = new Invocation(this.#world, request, resolve, fail, recorder)
    invocation.start(nowMs)
    return invocation
  }

  async reloadTls(certificates: Certificates): Promise<void> {
    const { options } = this.#world
    this.#world.options = { ...options, tls: renewedTls(options.tls, certificates) }
  }

  close(options: CloseOptions = {}): Promise<void> {
    checkKnownOptions('close', options, ['timeoutMs'])
    const timeoutMs = wholeNumberOption(
      'close',
      'timeoutMs',
      options.timeoutMs,
      CLOSE_TIMEOUT_MS_DEFAULT,
      0,
      TIMER_MS_MAX,
    )
    return this.#closing.run(() => this.#close(timeoutMs))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #followRules(rules: RuleSource | undefined): void {
    if (rules === undefined) return
    this.#targets.apply(rules.current?.book)
    const unsubscribe = rules.subscribe(({ current }) => {
      if (current?.book !== this.#book) this.#targets.apply(current?.book)
      this.#book = current?.book
    })
    SUBSCRIBE.value(rules, unsubscribe)
    this.#unsubscribe = () => SUBSCRIBE.watch(unsubscribe())
  }

  #startSpan(target: ServiceTarget, method: string, metadata: Metadata): ConsumerSpan | undefined {
    const { clock } = this.#world
    return this.#spans?.start(target.service, target.group, method, metadata, clock.wallMs())
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#unsubscribe()
    this.#closed = rpcError('RPC_CLOSED', 'this RPC client was closed')
    this.#interceptors?.close(this.#closed)
    this.#targets.close(this.#closed)
    await this.#channels.close(this.#closed, timeoutMs)
  }

  /** Encodes the arguments of a call that starts later. */
  #encodeAhead({ target, method }: CalledMethod, args: readonly unknown[]): Uint8Array {
    const values = uploadOf(args) === undefined ? args : args.slice(0, -1)
    return this.#encode(
      target,
      method,
      CallerCallbacks.from(target.service, method, values)?.wireArgs ?? values,
    )
  }

  #encode({ service }: ServiceTarget, method: string, args: readonly unknown[]): Uint8Array {
    if (this.#world.foreign !== undefined) return this.#world.foreign.encode(service, method, args)
    this.#scratch.reset()
    try {
      this.#codec.encode(this.#scratch, args)
    } catch (error) {
      throw unencodableIn(`the arguments of ${service}.${method}`, error)
    }
    return this.#argumentCopies.take(this.#scratch)
  }

  #resolveService(name: string, options: ServiceOptions): ResolvedServiceOptions {
    if (this.#closed !== undefined) throw this.#closed
    const { foreign } = this.#world
    // Java's qualified names are longer than fenbu's.
    const lengthMax = foreign === undefined ? 80 : 200
    if (typeof name !== 'string' || name.length === 0 || name.length > lengthMax)
      throw invalidOption('service', 'name', name, `a string of 1 to ${lengthMax} characters`)
    const given = foreign?.serviceOptions?.(options) ?? options
    return resolveServiceOptions(`service(${name})`, given, this.#options)
  }
}

/** A service bound to its options: the target of a proxy. */
class BoundService implements ProxyTarget {
  readonly name: string
  readonly #client: CallingClient
  readonly #target: ServiceTarget
  readonly #service: ResolvedServiceOptions
  readonly #call: ResolvedCallOptions

  constructor(
    client: CallingClient,
    name: string,
    target: ServiceTarget,
    service: ResolvedServiceOptions,
    call: ResolvedCallOptions,
  ) {
    this.name = name
    this.#client = client
    this.#target = target
    this.#service = service
    this.#call = call
  }

  method(name: string): (args: readonly unknown[]) => Call<unknown> {
    const { idempotent, errors } = this.#service
    const called: CalledMethod = {
      target: this.#target,
      method: name,
      idempotent: idempotent.has(name),
      options: this.#call,
      errors,
      only: undefined,
    }
    return (args) => this.#client.call(called, args)
  }

  with(options: CallOptions): ProxyTarget {
    const call = resolveCallOptions(`${this.name}.with`, options, this.#call)
    return new BoundService(this.#client, this.name, this.#target, this.#service, call)
  }
}

/** Returns a function that rebuilds a typed error in the caller's context, and rejects the call with it. */
function deserializing(
  errors: ErrorDeserializer,
  context: AsyncContext,
  reject: (error: unknown) => void,
): (error: unknown) => void {
  return (error) => context.run(() => errors.deserialize(error, reject))
}

/** Returns the input for routing, or undefined in the common case that no routing applies. */
function routedCall(
  method: string,
  { metadata, hashKey, tag: own }: ResolvedCallOptions,
  idempotencyKey: string | undefined,
  inheritedTag: string | undefined,
  tagRequired: boolean | undefined,
  rules: boolean,
): RoutedCall | undefined {
  const tag = typeof own === 'string' ? own : inheritedTag
  return rules || hashKey !== undefined || idempotencyKey !== undefined || tag !== undefined
    ? { method, metadata, hashKey, idempotencyKey, tag, tagRequired }
    : undefined
}
