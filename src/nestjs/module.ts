import type { DynamicModule, FactoryProvider, ModuleMetadata } from '@nestjs/common'
import {
  ApplicationConfig,
  DiscoveryModule,
  DiscoveryService,
  HttpAdapterHost,
  ModulesContainer,
} from '@nestjs/core'
import type { App, ConnectOptions, ConnectTargets } from '../app/index.ts'
import { type ConnectedApp, connectEngines, NO_ENGINES, targetsOfEnvironment } from '../app/internal.ts'
import { checkFunction, checkKnownOptions, checkOptions, invalidOption } from '../platform/base/index.ts'
import { isSameObject } from '../platform/frameworks/index.ts'
import type { Workflows } from '../workflow/index.ts'
import type { ManagedWorkflows } from '../workflow/internal.ts'
import { failDroppedReplies } from './dropped-replies.ts'
import { type FenbuFeatureOptions, featureProviders } from './feature.ts'
import { FenbuHealthIndicator } from './health-indicator.ts'
import { HttpRequests } from './http-requests.ts'
import { FEATURE_ID, FENBU_APP, FENBU_WORKFLOWS } from './injection.ts'
import { Lifecycle } from './lifecycle.ts'
import { NEST_LOGGER } from './logger.ts'
import { Pipeline } from './pipeline/pipeline.ts'
import {
  clientDependency,
  type FenbuWorkflowsOptions,
  isToken,
  NO_WORKFLOWS,
  provideWorkflows,
} from './workflows/provider.ts'
import { WorkflowLifecycle } from './workflows/workflow-lifecycle.ts'

/** The options of `connect`. The default `logger` is Nest's, with the context `fenbu`. */
export interface FenbuModuleOptions extends ConnectOptions {
  /** The first argument of `connect`. Default: `FENBU_URL` and the variables of each capability. */
  readonly url?: string | URL | ConnectTargets | undefined
  /**
   * True to run Nest's guards, interceptors, pipes and exception filters, including the global ones, for the methods of
   * `@Provide`, `@Consume` and `@Subscribe`, and to allow request-scoped providers there. False to skip them. Default: they
   * do not run, and the start fails with `OPTION_INVALID` if one other than a global filter would be skipped.
   */
  readonly pipeline?: boolean | undefined
  /**
   * False for a script or a web-only instance. It can call, send and start runs, but starts no method of `@Provide`,
   * `@Consume`, `@Subscribe` or `@Schedule`, and executes no workflow. Default true.
   */
  readonly serve?: boolean | undefined
  /** Opens `Workflows` for `@InjectWorkflows` and `@Schedule`. With this option, an application needs no URL. */
  readonly workflows?: FenbuWorkflowsOptions | undefined
}

export interface FenbuModuleAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  /** The providers that `useFactory` gets as its arguments. Default none. */
  readonly inject?: FactoryProvider['inject']
  /** Returns the options that `forRoot` takes. */
  readonly useFactory: (...injected: never[]) => FenbuModuleOptions | Promise<FenbuModuleOptions>
}

/**
 * A provider through which the factories of the root module share their results. The factory of `FENBU_APP` fills in the
 * options, so that a test that overrides it does not need them. Such a test cannot set `pipeline`, and must not be refused for that.
 */
class RootState {
  options: FenbuModuleOptions = { pipeline: false }
  pipeline: Pipeline | undefined
  /** Undefined if a test has overridden `FENBU_APP`. */
  app: ConnectedApp | undefined
  workflows: ManagedWorkflows | undefined
}

let features = 0

/** Connects a NestJS application. Call `enableShutdownHooks()` on the application, so that SIGTERM drains it. */
// biome-ignore lint/complexity/noStaticOnlyClass: Nest identifies a module by its class.
export class FenbuModule {
  /** Connects at start-up. Import it once, in the root module; it is global. */
  static forRoot(options: FenbuModuleOptions = {}): DynamicModule {
    const token = options?.workflows?.client
    if (!isToken(token)) return FenbuModule.forRootAsync({ useFactory: () => options ?? {} })
    return FenbuModule.forRootAsync({
      inject: [clientDependency(token)],
      useFactory: (client: object) => ({ ...options, workflows: { ...options.workflows, client } }),
    })
  }

  /** Like `forRoot`, with options from other providers, such as `ConfigService`. */
  static forRootAsync(options: FenbuModuleAsyncOptions): DynamicModule {
    checkKnownOptions('FenbuModule.forRootAsync', options, ['imports', 'inject', 'useFactory'])
    const { imports, inject, useFactory } = options
    const app: FactoryProvider = {
      provide: FENBU_APP,
      inject: [RootState, ApplicationConfig, ...(inject || [])],
      useFactory: async (root: RootState, config: ApplicationConfig, ...injected: unknown[]) => {
        checkFunction('FenbuModule.forRootAsync', 'useFactory', useFactory)
        return await connectRoot(root, await useFactory(...(injected as never[])), config)
      },
    }
    return {
      module: FenbuModule,
      global: true,
      imports: [DiscoveryModule, ...(imports || [])],
      providers: [
        RootState,
        app,
        { provide: FENBU_WORKFLOWS, inject: [RootState, FENBU_APP], useFactory: workflowsOf },
        lifecycleProvider(),
        {
          provide: FenbuHealthIndicator,
          inject: [Lifecycle],
          useFactory: (lifecycle: Lifecycle) => new FenbuHealthIndicator(lifecycle),
        },
      ],
      exports: [FENBU_APP, FENBU_WORKFLOWS, FenbuHealthIndicator, Lifecycle],
    }
  }

  /**
   * Makes service proxies, queues, topics, locks, transactions, steps, an outbox and an inbox injectable in the importing module.
   * With `exports: [FenbuModule]`, that module passes them on.
   */
  static forFeature(options: FenbuFeatureOptions): DynamicModule {
    const providers = featureProviders(options)
    // Nest 10 identifies a dynamic module by a hash that leaves out the options, and would merge two that list the same names.
    const id = { provide: FEATURE_ID, useValue: ++features }
    return {
      module: FenbuModule,
      imports: options.imports ?? [],
      providers: [...providers, id],
      exports: providers,
    }
  }
}

async function connectRoot(
  root: RootState,
  options: FenbuModuleOptions,
  config: ApplicationConfig,
): Promise<App> {
  checkOptions('FenbuModule.forRoot', options || {}, ['url', 'the options of connect'])
  const {
    url,
    logger = NEST_LOGGER,
    pipeline: hasPipeline = false,
    serve = true,
    workflows,
    ...more
  } = options
  if (typeof hasPipeline !== 'boolean')
    throw invalidOption('FenbuModule', 'pipeline', hasPipeline, 'true or false')
  if (typeof serve !== 'boolean') throw invalidOption('FenbuModule', 'serve', serve, 'true or false')

  const pipeline = hasPipeline ? new Pipeline(config, more.drainTimeoutMs) : undefined
  const provide = pipeline && {
    ...more.provide,
    interceptors: [...(more.provide?.interceptors || []), pipeline.guardKeyedCalls],
  }

  // Workflows need only their database.
  const targets = url === undefined && workflows ? targetsOfEnvironment(process.env, NO_ENGINES) : url
  const app = await connectEngines(targets, { ...more, logger, ...(provide && { provide }) })
  root.options = options
  root.pipeline = pipeline
  root.app = app
  return app
}

async function workflowsOf(root: RootState): Promise<object> {
  const {
    app,
    options: { workflows },
  } = root
  if (app === undefined || workflows === undefined) return NO_WORKFLOWS
  try {
    root.workflows = await provideWorkflows(app.databaseWork, workflows)
    return root.workflows.workflows
  } catch (error) {
    // Nest runs no shutdown hook after a failed start.
    await app.close()
    throw error
  }
}

function lifecycleProvider(): FactoryProvider {
  return {
    provide: Lifecycle,
    inject: [
      RootState,
      FENBU_APP,
      FENBU_WORKFLOWS,
      DiscoveryService,
      ApplicationConfig,
      HttpAdapterHost,
      ModulesContainer,
    ],
    useFactory(
      root: RootState,
      app: App,
      workflows: Workflows,
      discovery: DiscoveryService,
      config: ApplicationConfig,
      http: HttpAdapterHost,
      modules: ModulesContainer,
    ) {
      failDroppedReplies(modules)
      const { options, pipeline } = root
      const ofWorkflows = isSameObject(NO_WORKFLOWS, workflows)
        ? undefined
        : new WorkflowLifecycle(workflows, root.workflows)
      const requests = new HttpRequests(http, options.drainTimeoutMs)
      return new Lifecycle(app, root.app, discovery, config, pipeline, ofWorkflows, requests, options)
    },
  }
}
