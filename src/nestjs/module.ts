import type {
  DynamicModule,
  FactoryProvider,
  InjectionToken,
  ModuleMetadata,
  Provider,
  Type,
} from '@nestjs/common'
import { ApplicationConfig, DiscoveryModule, DiscoveryService, HttpAdapterHost } from '@nestjs/core'
import { type App, type ConnectOptions, type ConnectTargets, connect } from '../app/index.ts'
import { NO_ENGINES, targetsOfEnvironment } from '../app/internal.ts'
import type { QueueOptions, Topic, TopicOptions } from '../mq/client/index.ts'
import { checkKnownOptions, invalidOption, optionError } from '../platform/base/index.ts'
import type { AnyServiceDefinition, ServiceOptions } from '../rpc/index.ts'
import type { InboxOptions, OutboxOptions, StepFunctions, Transactions } from '../transaction/index.ts'
import type { Workflows } from '../workflow/index.ts'
import { FenbuHealthIndicator } from './health-indicator.ts'
import {
  FENBU_APP,
  FENBU_INBOX,
  FENBU_LOCKS,
  FENBU_OUTBOX,
  FENBU_TRANSACTIONS,
  FENBU_WORKFLOWS,
  queueToken,
  serviceToken,
  stepToken,
  topicToken,
} from './injection.ts'
import { Lifecycle } from './lifecycle.ts'
import { listedWith } from './listed-handles.ts'
import { NEST_LOGGER } from './logger.ts'
import { Pipeline } from './pipeline/pipeline.ts'
import { type FenbuWorkflowsOptions, isToken, NO_WORKFLOWS, provideWorkflows } from './workflows/provider.ts'
import { WorkflowLifecycle } from './workflows/workflow-lifecycle.ts'

/** The options of `connect`. The default `logger` is Nest's, with the context `fenbu`. */
export interface FenbuModuleOptions extends ConnectOptions {
  /** The first argument of `connect`. Default: `FENBU_URL` and the variables of each capability. */
  readonly url?: string | URL | ConnectTargets | undefined
  /**
   * True to run Nest's guards, interceptors, pipes and exception filters, including the global ones, for the methods of
   * `@Provide`, `@Consume` and `@Subscribe`, and to allow request-scoped providers there. Default false.
   */
  readonly pipeline?: boolean | undefined
  /** Opens `Workflows` for `@InjectWorkflows` and `@Schedule`. With this option, an application needs no URL. Experimental. */
  readonly workflows?: FenbuWorkflowsOptions | undefined
}

export interface FenbuModuleAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  readonly inject?: FactoryProvider['inject']
  readonly useFactory: (...injected: never[]) => FenbuModuleOptions | Promise<FenbuModuleOptions>
}

/** The handles that a module injects: each a name, or an object with the name and the handle's options. */
export interface FenbuFeatureOptions extends Pick<ModuleMetadata, 'imports'> {
  readonly services?: readonly (
    | string
    | AnyServiceDefinition
    | ({ readonly service: string | AnyServiceDefinition } & ServiceOptions)
  )[]
  readonly queues?: readonly (string | ({ readonly name: string } & QueueOptions))[]
  readonly topics?: readonly (string | ({ readonly name: string } & TopicOptions))[]
  /** True to inject `Locks`. */
  readonly locks?: boolean
  /** True to inject `Transactions`, which need the option `transactions` of `forRoot`. Listing `steps` implies it. */
  readonly transactions?: boolean
  /**
   * Saga and TCC steps, which are defined at start-up. The class has the methods `action`, `cancel` and, for TCC, `confirm`.
   * It can inject the handles of this call, and the providers of `imports` and of global modules.
   */
  readonly steps?: readonly {
    readonly name: string
    readonly useClass: Type<StepFunctions<never, unknown>>
  }[]
  /**
   * Opens an `Outbox` for `topics`. `client` is the token of the ORM's client, such as `PrismaService` or `DataSource`,
   * from a global module or one in `imports`.
   */
  readonly outbox?: { readonly client: InjectionToken } & Omit<OutboxOptions, 'topics'>
  /** Opens an `Inbox`, with `client` as for `outbox`. */
  readonly inbox?: { readonly client: InjectionToken } & InboxOptions
}

/** By application. The options have no provider of their own, so that a test that overrides `FENBU_APP` does not need them. */
const roots = new WeakMap<object, { readonly options: FenbuModuleOptions; readonly pipeline?: Pipeline }>()

/** Connects a NestJS application. Call `enableShutdownHooks()` on the application, so that SIGTERM drains it. */
// biome-ignore lint/complexity/noStaticOnlyClass: Nest identifies a module by its class.
export class FenbuModule {
  /** Connects at start-up. Import it once, in the root module; it is global. */
  static forRoot(options: FenbuModuleOptions = {}): DynamicModule {
    const token = options.workflows?.client
    if (!isToken(token)) return FenbuModule.forRootAsync({ useFactory: () => options })
    return FenbuModule.forRootAsync({
      inject: [token],
      useFactory: (client: object) => ({ ...options, workflows: { ...options.workflows, client } }),
    })
  }

  /** Like `forRoot`, with options from other providers, such as `ConfigService`. */
  static forRootAsync(options: FenbuModuleAsyncOptions): DynamicModule {
    checkKnownOptions('FenbuModule.forRootAsync', options, ['imports', 'inject', 'useFactory'])
    const { imports = [], inject = [], useFactory } = options
    const app: FactoryProvider = {
      provide: FENBU_APP,
      inject: [ApplicationConfig, ...inject],
      useFactory: async (config: ApplicationConfig, ...injected: unknown[]) =>
        connectRoot(await useFactory(...(injected as never[])), config),
    }
    return {
      module: FenbuModule,
      global: true,
      imports: [DiscoveryModule, ...imports],
      providers: [
        app,
        fromApp(FENBU_WORKFLOWS, workflowsOf),
        lifecycleProvider(),
        fromApp(FenbuHealthIndicator, (it) => new FenbuHealthIndicator(it)),
      ],
      exports: [FENBU_APP, FENBU_WORKFLOWS, FenbuHealthIndicator, Lifecycle],
    }
  }

  /** Makes service proxies, queues, topics, locks, transactions, steps, an outbox and an inbox injectable in the importing module. */
  static forFeature(options: FenbuFeatureOptions): DynamicModule {
    checkKnownOptions('FenbuModule.forFeature', options, [
      'imports',
      'services',
      'queues',
      'topics',
      'locks',
      'transactions',
      'steps',
      'outbox',
      'inbox',
    ])
    const { imports = [], services = [], queues = [], topics = [], steps = [] } = options
    const { locks, transactions, outbox, inbox } = options
    if (outbox && topics.length === 0)
      throw optionError(
        'OPTION_INVALID',
        'FenbuModule.forFeature: outbox has no topics; list them in `topics` of the same call',
      )
    const topicTokens = topics.map((entry) => topicToken(typeof entry === 'string' ? entry : entry.name))
    const providers = [
      ...services.map((entry) => {
        const { service, ...more } =
          typeof entry !== 'string' && 'service' in entry ? entry : { service: entry }
        return fromApp(serviceToken(service), (app) =>
          app.service<object>(service as string, more as ServiceOptions<never>),
        )
      }),
      ...queues.map((entry) => {
        const { name, ...more } = typeof entry === 'string' ? { name: entry } : entry
        return fromApp(queueToken(name), (app) => listedWith(more, app.queue(name, more)))
      }),
      ...topics.map((entry) => {
        // Without options, `app.topic` returns the handle of `transactions.topics`.
        const { name, ...more } = typeof entry === 'string' ? { name: entry } : entry
        const isBare = Object.keys(more).length === 0
        return fromApp(topicToken(name), (app) =>
          listedWith(more, isBare ? app.topic(name) : app.topic(name, more)),
        )
      }),
      ...(locks ? [fromApp(FENBU_LOCKS, (app) => app.locks)] : []),
      ...(transactions || steps.length > 0 ? [fromApp(FENBU_TRANSACTIONS, (app) => app.transactions)] : []),
      ...steps.flatMap(stepProviders),
      ...(outbox ? [outboxProvider(outbox, topicTokens)] : []),
      ...(inbox ? [inboxProvider(inbox)] : []),
    ]
    // A class of its own: Nest 10 identifies a dynamic module by a hash that leaves out the options above.
    return { module: class FenbuFeatureModule {}, imports, providers, exports: providers }
  }
}

async function connectRoot(options: FenbuModuleOptions, config: ApplicationConfig): Promise<App> {
  const { url, logger = NEST_LOGGER, pipeline: hasPipeline = false, workflows, ...more } = options
  if (typeof hasPipeline !== 'boolean')
    throw invalidOption('FenbuModule', 'pipeline', hasPipeline, 'true or false')

  const pipeline = hasPipeline ? new Pipeline(config, more.drainTimeoutMs) : undefined
  const provide = pipeline && {
    ...more.provide,
    interceptors: [...(more.provide?.interceptors ?? []), pipeline.guardKeyedCalls],
  }

  // Workflows need only their database.
  const targets = url === undefined && workflows ? targetsOfEnvironment(process.env, NO_ENGINES) : url
  const app = await connect(targets, { ...more, logger, ...(provide && { provide }) })
  roots.set(app, { options, ...(pipeline && { pipeline }) })
  return app as App
}

async function workflowsOf(app: App): Promise<object> {
  const { workflows, createTables } = roots.get(app)?.options ?? {}
  if (workflows === undefined) return NO_WORKFLOWS
  try {
    return await provideWorkflows(workflows, createTables)
  } catch (error) {
    // Nest runs no shutdown hook after a failed start.
    await app.close()
    throw error
  }
}

function lifecycleProvider(): FactoryProvider {
  return {
    provide: Lifecycle,
    inject: [FENBU_APP, FENBU_WORKFLOWS, DiscoveryService, ApplicationConfig, HttpAdapterHost],
    useFactory(
      app: App,
      workflows: Workflows,
      discovery: DiscoveryService,
      config: ApplicationConfig,
      http: HttpAdapterHost,
    ) {
      const { options, pipeline } = roots.get(app) ?? {}
      const ofWorkflows =
        workflows === NO_WORKFLOWS
          ? undefined
          : new WorkflowLifecycle(workflows, http, options?.drainTimeoutMs)
      return new Lifecycle(app, discovery, config, pipeline, ofWorkflows)
    },
  }
}

function fromApp(provide: FactoryProvider['provide'], useFactory: (app: App) => unknown): FactoryProvider {
  return { provide, inject: [FENBU_APP], useFactory }
}

function stepProviders(step: NonNullable<FenbuFeatureOptions['steps']>[number]): Provider[] {
  if (typeof step?.name !== 'string' || typeof step.useClass !== 'function')
    throw invalidOption('FenbuModule.forFeature', 'steps', step, 'a list of { name, useClass }')
  const { name, useClass } = step
  const useFactory = (transactions: Transactions, functions: StepFunctions<never, unknown>) =>
    transactions.step(name, functions)
  return [useClass, { provide: stepToken(name), inject: [FENBU_TRANSACTIONS, useClass], useFactory }]
}

function outboxProvider(
  { client, ...options }: NonNullable<FenbuFeatureOptions['outbox']>,
  topicTokens: readonly string[],
): FactoryProvider {
  return {
    provide: FENBU_OUTBOX,
    inject: [Lifecycle, client, ...topicTokens],
    useFactory: async (lifecycle: Lifecycle, orm: object, ...topics: Topic<unknown>[]) => {
      const { openOutbox } = await import('../transaction/index.ts')
      const outbox = await openOutbox(orm, { ...options, topics })
      lifecycle.addOutboxMetrics(orm, options.schema, outbox.metrics)
      return lifecycle.closeAfterDrain(outbox)
    },
  }
}

function inboxProvider({ client, ...options }: NonNullable<FenbuFeatureOptions['inbox']>): FactoryProvider {
  return {
    provide: FENBU_INBOX,
    inject: [Lifecycle, client],
    useFactory: async (lifecycle: Lifecycle, orm: object) => {
      const { openInbox } = await import('../transaction/index.ts')
      return lifecycle.closeAfterDrain(await openInbox(orm, options))
    },
  }
}
