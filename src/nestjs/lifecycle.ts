import type {
  BeforeApplicationShutdown,
  OnApplicationBootstrap,
  OnApplicationShutdown,
  OnModuleDestroy,
} from '@nestjs/common'
import type { ApplicationConfig, DiscoveryService } from '@nestjs/core'
import type { App, AppHealth, HealthOptions } from '../app/index.ts'
import { type ConnectedApp, DatabaseWork } from '../app/internal.ts'
import type { MessageHandler, Queue, Topic } from '../mq/index.ts'
import { optionError } from '../platform/base/index.ts'
import { identityOf, isSameObject } from '../platform/frameworks/index.ts'
import { type Declaration, declarationsOf, servedBy } from './decorators.ts'
import { DIRECT_HANDLERS, type Handlers, serviceImplementation } from './handlers.ts'
import type { HttpRequests } from './http-requests.ts'
import { FEATURE_ID, isHandleToken, isStepToken, queueToken, topicToken } from './injection.ts'
import { checkListedTopics, handleFor, type Wrapper } from './listed-handles.ts'
import { definedMethod } from './metadata.ts'
import type { Pipeline } from './pipeline/pipeline.ts'
import { isSingleton } from './pipeline/scope.ts'
import { checkSharedQueues } from './shared-queues.ts'
import { checkNothingSkipped } from './skipped-enhancers.ts'
import { addSchedules, checkScopeOfSchedules, hasSchedules } from './workflows/schedules.ts'
import type { WorkflowLifecycle } from './workflows/workflow-lifecycle.ts'

const NOT_STARTED =
  'the services, consumers and workflows have not started; call init() or listen() of the Nest application'

interface Consumer {
  readonly owner: Wrapper
  readonly declaration: Exclude<Declaration, { type: 'service' }>
  readonly handler: MessageHandler<unknown>
}

/** The options of the root module that concern the life cycle. */
interface LifecycleOptions {
  readonly serve?: boolean | undefined
  readonly pipeline?: boolean | undefined
}

/** Starts the services, consumers and workflows, and shuts the application down with Nest. */
export class Lifecycle
  implements OnApplicationBootstrap, OnModuleDestroy, BeforeApplicationShutdown, OnApplicationShutdown
{
  /** Opens the outboxes and inboxes of `forFeature`. */
  readonly databaseWork: DatabaseWork
  readonly #app: App
  /** The same application, unless a test has overridden `FENBU_APP`. */
  readonly #connected: ConnectedApp | undefined
  readonly #discovery: DiscoveryService
  readonly #config: ApplicationConfig
  readonly #pipeline: Pipeline | undefined
  readonly #handlers: Handlers
  readonly #workflows: WorkflowLifecycle | undefined
  readonly #requests: HttpRequests
  readonly #serves: boolean
  /** False if the application has not said whether its enhancers apply to calls and messages. */
  readonly #hasPipelineOption: boolean
  #hasBootstrapped = false
  #hasStartedServing = false
  #stopping: Promise<void> | undefined

  constructor(
    app: App,
    connected: ConnectedApp | undefined,
    discovery: DiscoveryService,
    config: ApplicationConfig,
    pipeline: Pipeline | undefined,
    workflows: WorkflowLifecycle | undefined,
    requests: HttpRequests,
    { serve = true, pipeline: pipelineOption }: LifecycleOptions,
  ) {
    this.databaseWork = connected?.databaseWork ?? new DatabaseWork({})
    this.#app = app
    this.#connected = connected
    this.#discovery = discovery
    this.#config = config
    this.#pipeline = pipeline
    this.#handlers = this.#pipeline ?? DIRECT_HANDLERS
    this.#workflows = workflows
    this.#requests = requests
    this.#serves = serve
    this.#hasPipelineOption = pipelineOption !== undefined

    // A test may have replaced the workflows or the application with a partial substitute.
    const metrics = workflows?.workflows.metrics
    if (metrics) app.addMetrics?.(metrics)
    if (connected === undefined) app.addMetrics?.(this.databaseWork.metrics)
  }

  /** The application's health. It is not ready while it waits for a startup hook, which `startAllMicroservices()` does not run. */
  health(options?: HealthOptions): AppHealth {
    const health = this.#app.health(options)
    if (!this.#serves || this.#hasStartedServing) return health
    if (this.#workflows === undefined && ownersOf(this.#wrappers()).length === 0) return health
    return { ...health, ready: false, notes: [NOT_STARTED, ...health.notes] }
  }

  /** Closes the application because a provider could not be created. The failure of a lazily loaded module leaves it running. */
  abandonStart(): void {
    // It is not awaited, so that Nest reports the cause, and not the error of another factory that finds the application closed.
    if (!this.#hasBootstrapped) void Promise.allSettled([this.closeAfterFailedStart()])
  }

  async onApplicationBootstrap(): Promise<void> {
    this.#hasBootstrapped = true
    const wrappers = this.#wrappers()
    const roots = wrappers
      .filter(({ token }) => token === Lifecycle)
      .map(({ instance }): Lifecycle => instance)
    if (roots.length > 1) {
      await Promise.all(roots.map((root) => root.closeAfterFailedStart()))
      throw optionError(
        'OPTION_INVALID',
        'FenbuModule.forRoot is imported more than once, so each connection would start every service and consumer; import it once, and open a second broker with connect of fenbu/mq',
      )
    }

    try {
      for (const wrapper of wrappers) checkScope(wrapper, this.#pipeline !== undefined)
      for (const wrapper of wrappers) checkScopeOfSchedules(wrapper)
      checkListedTopics(wrappers, this.#app)
      for (const instance of instancesWithHooks(wrappers)) {
        this.#drainBeforeDestroying(instance)
        if (this.#workflows) this.#closeIfBootstrapFails(instance)
      }

      if (this.#workflows || this.databaseWork.hasOutbox) this.#requests.track()
      if (this.#serves) await this.#serve(wrappers)
    } catch (error) {
      await this.closeAfterFailedStart()
      throw error
    }
  }

  onModuleDestroy(): Promise<void> {
    return this.#stop()
  }

  beforeApplicationShutdown(): void {
    this.#workflows?.closeWithin(this.#requests.drainTimeoutMs)
  }

  async onApplicationShutdown(): Promise<void> {
    await this.#workflows?.close()
    await this.#app.close()
  }

  /** Nest runs no shutdown hook after a failed start, and open connections and workflows would keep the process alive. */
  async closeAfterFailedStart(): Promise<void> {
    await this.#stop()
    await this.onApplicationShutdown()
  }

  #wrappers(): readonly Wrapper[] {
    return [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]
  }

  #stop(): Promise<void> {
    this.#stopping ??= this.#finishWork()
    return this.#stopping
  }

  /** Never rejects: `close` reports a failed drain. */
  async #finishWork(): Promise<void> {
    const drained = Promise.allSettled([this.#app.drain()])
    await Promise.all([drained, this.#pipeline?.waitForMethods(drained), this.#requests.finished()])
    await Promise.allSettled([this.#workflows?.closeIfOverridden()])

    // A test's substitute for the application has only the public methods, and does not own the outboxes.
    await Promise.allSettled([this.#app.finishBackgroundWork?.()])
    await Promise.allSettled([this.databaseWork.closeRelays()])
  }

  /** Nest destroys global modules last. By then a provider may have closed the database that a handler is using. */
  #drainBeforeDestroying(instance: Partial<OnModuleDestroy>): void {
    const own = instance.onModuleDestroy
    if (typeof own !== 'function' || isSameObject(this, instance)) return
    Reflect.set(instance, 'onModuleDestroy', async (...args: []) => {
      await this.#stop()
      return own.apply(instance, args)
    })
  }

  /** Nest may call the hooks of other modules after this one has started the workflows. */
  #closeIfBootstrapFails(instance: Partial<OnApplicationBootstrap>): void {
    const own = instance.onApplicationBootstrap
    if (typeof own !== 'function' || isSameObject(this, instance)) return
    Reflect.set(instance, 'onApplicationBootstrap', async () => {
      // If the application calls the method again later, its failure is not a failed start.
      Reflect.set(instance, 'onApplicationBootstrap', own)
      try {
        return await own.call(instance)
      } catch (error) {
        await this.closeAfterFailedStart()
        throw error
      }
    })
  }

  async #serve(wrappers: readonly Wrapper[]): Promise<void> {
    const owners = ownersOf(wrappers)
    const served = await servedBy(owners)
    checkSharedQueues(served)
    addSchedules(owners, this.#workflows?.workflows)
    if (!this.#hasPipelineOption) checkNothingSkipped(served, this.#config)

    // Making a handler checks its method, and no call or message may arrive before every check has passed.
    const services = served.flatMap(({ owner, declaration }) =>
      declaration.type === 'service'
        ? [{ ...declaration, implementation: serviceImplementation(owner, declaration, this.#handlers) }]
        : [],
    )
    const consumers = served.flatMap(({ owner, declaration }) =>
      declaration.type === 'service'
        ? []
        : [{ owner, declaration, handler: this.#handlers.forMessages(owner, declaration.method) }],
    )
    await this.#pipeline?.checkValidation()

    // Services start first, because the first message may make a consumer call one of them.
    for (const { service, implementation, options } of services)
      await this.#app.provide(service as string, implementation, options)
    for (const consumer of consumers) await this.#consume(consumer, wrappers)
    await this.#connected?.openHttpPort()
    this.#workflows?.start()
    this.#hasStartedServing = true
  }

  async #consume({ owner, declaration, handler }: Consumer, wrappers: readonly Wrapper[]): Promise<void> {
    const { name, method, options } = declaration
    // The client tells two handlers on one queue apart by their source, which is the same for all these wrappers.
    handler.toString = () => `${String(owner.name)}: ${definedMethod(owner.instance, method)}`

    // A handle of `forFeature` has the options, such as the schema.
    if (declaration.type === 'queue') {
      const listed = handleFor(owner, queueToken(name), wrappers) as Queue<unknown> | undefined
      await (listed ?? this.#app.queue(name)).consume(handler, options)
    } else {
      const listed = handleFor(owner, topicToken(name), wrappers) as Topic<unknown> | undefined
      await (listed ?? this.#app.topic(name)).subscribe(declaration.subscriber, handler, options)
    }
  }
}

/** One provider for each instance with decorated methods. An alias shares the instance, but may belong to another module. */
function ownersOf(wrappers: readonly Wrapper[]): readonly Wrapper[] {
  const owners = new Map<object, Wrapper>()
  for (const wrapper of wrappers) {
    const { instance } = wrapper
    if (typeof instance !== 'object' || instance === null) continue
    if (declarationsOf(instance).length === 0 && !hasSchedules(instance)) continue

    // Instrumentation gives an alias a `Proxy` of its own.
    const key = identityOf(instance)
    if (!owners.has(key) || owners.get(key)?.isAlias) owners.set(key, wrapper)
  }
  return [...owners.values()]
}

/** The instances whose lifecycle hooks Nest calls, which include the classes of guards, interceptors and middleware. */
function instancesWithHooks(wrappers: readonly Wrapper[]): ReadonlySet<object> {
  const modules = new Set(wrappers.flatMap(({ host }) => host ?? []))
  const enhancers = [...modules].flatMap((module) => [
    ...module.injectables.values(),
    ...module.middlewares.values(),
  ])

  const instances = [...wrappers, ...enhancers]
    .filter((wrapper) => wrapper.isDependencyTreeStatic())
    .flatMap((wrapper): unknown[] =>
      wrapper.isTransient
        ? wrapper.getStaticTransientInstances().map((each) => each?.instance)
        : [wrapper.instance],
    )
  return new Set(instances.filter((instance) => typeof instance === 'object' && instance !== null))
}

/** Refuses the scoped providers that would never start: steps and handles, and without the pipeline, services and consumers. */
function checkScope(wrapper: Wrapper, hasPipeline: boolean): void {
  if (isSingleton(wrapper)) return
  if (isStepToken(wrapper.token))
    throw optionError(
      'OPTION_INVALID',
      `${String(wrapper.name)} depends on a request-scoped provider, but recovery runs a step without a request; make its class a singleton, and pass what it needs in the step's input`,
    )
  if (isHandleToken(wrapper.token) && wrapper.host?.providers.has(FEATURE_ID))
    throw optionError(
      'OPTION_INVALID',
      `the useFactory of ${String(wrapper.name)} injects a request-scoped provider, but the handle is made once; inject only singletons, and pass the values of a request with each call or message`,
    )
  // Nest has no instance of a scoped factory provider until a request asks for one.
  const { instance, token } = wrapper
  if (!instance && typeof token === 'function' && declarationsOf(Object(token.prototype)).length > 0)
    throw optionError(
      'OPTION_INVALID',
      `${String(wrapper.name)} has @Provide, @Consume or @Subscribe, but comes from a scoped useFactory; list the class itself in providers`,
    )
  if (!hasPipeline && declarationsOf(Object(instance)).length > 0)
    throw optionError(
      'OPTION_INVALID',
      `${String(wrapper.name)} has @Provide, @Consume or @Subscribe, but is transient or depends on a request-scoped provider; make it a singleton, or set the option pipeline: true of FenbuModule`,
    )
}
