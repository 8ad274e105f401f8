import type { FactoryProvider, InjectionToken, ModuleMetadata, Provider, Type } from '@nestjs/common'
import type { App } from '../app/index.ts'
import type { QueueOptions, TopicOptions } from '../mq/index.ts'
import { checkKnownOptions, invalidOption, optionError } from '../platform/base/index.ts'
import type { AnyServiceDefinition, ServiceOptions } from '../rpc/index.ts'
import type {
  InboxOptions,
  OutboxDestination,
  OutboxOptions,
  StepFunctions,
  Transactions,
} from '../transaction/index.ts'
import {
  FENBU_APP,
  FENBU_INBOX,
  FENBU_LOCKS,
  FENBU_OUTBOX,
  FENBU_TRANSACTIONS,
  queueToken,
  serviceToken,
  stepToken,
  topicToken,
} from './injection.ts'
import { Lifecycle } from './lifecycle.ts'
import { listedWith } from './listed-handles.ts'
import { dependenciesOf, type FenbuOptionsFactory, resolveOptions } from './options-factory.ts'
import { clientDependency, isToken } from './workflows/provider.ts'

/**
 * The handles that a module injects: each a name, or an object with the name and the handle's options. The `useFactory` of such
 * an object can inject the providers of `imports` and of global modules.
 */
export interface FenbuFeatureOptions extends Pick<ModuleMetadata, 'imports'> {
  /** The remote services to inject with `@InjectService`. */
  readonly services?: readonly (
    | string
    | AnyServiceDefinition
    | ({ readonly service: string | AnyServiceDefinition } & ServiceOptions &
        FenbuOptionsFactory<ServiceOptions>)
  )[]
  /** The queues to inject with `@InjectQueue`. */
  readonly queues?: readonly (
    | string
    | ({ readonly name: string } & QueueOptions & FenbuOptionsFactory<QueueOptions>)
  )[]
  /** The topics to inject with `@InjectTopic`. */
  readonly topics?: readonly (
    | string
    | ({ readonly name: string } & TopicOptions & FenbuOptionsFactory<TopicOptions>)
  )[]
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
   * from a global module or one in `imports`. `outbox.topics` has the tokens of further providers from there, each an
   * `EventTopic` such as the result of `kafkaTopic`, or the `queueToken` of a queue of this call.
   */
  readonly outbox?: { readonly client: InjectionToken; readonly topics?: readonly InjectionToken[] } & Omit<
    OutboxOptions,
    'topics'
  >
  /** Opens an `Inbox`, with `client` as for `outbox`. */
  readonly inbox?: { readonly client: InjectionToken } & InboxOptions
}

/** The providers of one `forFeature` call. */
export function featureProviders(options: FenbuFeatureOptions): Provider[] {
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
  const services = options.services || []
  const queues = options.queues || []
  const topics = options.topics || []
  const steps = options.steps || []
  const { locks, transactions, outbox, inbox } = options
  const providedTopics = outbox?.topics ?? []
  if (!Array.isArray(providedTopics) || !providedTopics.every(isToken))
    throw invalidOption(
      'FenbuModule.forFeature',
      'outbox.topics',
      providedTopics,
      'a list of injection tokens',
    )
  if (outbox && topics.length + providedTopics.length === 0)
    throw optionError(
      'OPTION_INVALID',
      'FenbuModule.forFeature: outbox has no topics; list them in `topics` of the same call, or the tokens of their providers in `outbox.topics`',
    )

  const topicTokens = topics.map((entry) => topicToken(typeof entry === 'string' ? entry : entry.name))
  const providers = [
    ...services.map((entry) => {
      const { service, ...more } =
        typeof entry !== 'string' && 'service' in entry ? entry : { service: entry }
      return handleProvider(serviceToken(service), more, (app, resolved) =>
        app.service<object>(service as string, resolved as ServiceOptions<never>),
      )
    }),
    ...queues.map((entry) => {
      // Without options, `app.queue` returns the handle of `transactions.topics`.
      const { name, ...more } = typeof entry === 'string' ? { name: entry } : entry
      return handleProvider(queueToken(name), more, (app, resolved) =>
        listedWith(
          resolved,
          Object.keys(resolved).length === 0 ? app.queue(name) : app.queue(name, resolved),
        ),
      )
    }),
    ...topics.map((entry) => {
      // Without options, `app.topic` returns the handle of `transactions.topics`.
      const { name, ...more } = typeof entry === 'string' ? { name: entry } : entry
      return handleProvider(topicToken(name), more, (app, resolved) =>
        listedWith(
          resolved,
          Object.keys(resolved).length === 0 ? app.topic(name) : app.topic(name, resolved),
        ),
      )
    }),
    ...(locks ? [fromApp(FENBU_LOCKS, (app) => app.locks)] : []),
    ...(transactions || steps.length > 0 ? [fromApp(FENBU_TRANSACTIONS, (app) => app.transactions)] : []),
    ...steps.flatMap(stepProviders),
    ...(outbox ? [outboxProvider(outbox, [...topicTokens, ...providedTopics])] : []),
    ...(inbox ? [inboxProvider(inbox)] : []),
  ]
  return providers.map((provider) => ('useFactory' in provider ? closingOnFailure(provider) : provider))
}

/** Nest runs no shutdown hook if a factory fails, and the open connections would keep the process or a test runner alive. */
function closingOnFailure({ provide, inject = [], useFactory }: FactoryProvider): FactoryProvider {
  return {
    provide,
    // A test may provide `FENBU_APP` without the root module.
    inject: [{ token: Lifecycle, optional: true }, ...inject],
    async useFactory(lifecycle: Lifecycle | undefined, ...injected: unknown[]) {
      try {
        return await useFactory(...injected)
      } catch (error) {
        lifecycle?.abandonStart()
        throw error
      }
    },
  }
}

function handleProvider(
  token: string,
  given: FenbuOptionsFactory<object>,
  open: (app: App, options: object) => unknown,
): FactoryProvider {
  const where = `FenbuModule.forFeature: ${token}`
  return {
    provide: token,
    inject: [FENBU_APP, ...dependenciesOf(where, given)],
    useFactory: async (app: App, ...injected: unknown[]) =>
      open(app, await resolveOptions(where, given, injected)),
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
  topicTokens: readonly InjectionToken[],
): FactoryProvider {
  return {
    provide: FENBU_OUTBOX,
    inject: [Lifecycle, clientDependency(client), ...topicTokens],
    useFactory: (lifecycle: Lifecycle, orm: object, ...topics: OutboxDestination[]) =>
      lifecycle.databaseWork.outbox('FenbuModule.forFeature: outbox', orm, { ...options, topics }),
  }
}

function inboxProvider({ client, ...options }: NonNullable<FenbuFeatureOptions['inbox']>): FactoryProvider {
  return {
    provide: FENBU_INBOX,
    inject: [Lifecycle, clientDependency(client)],
    useFactory: (lifecycle: Lifecycle, orm: object) =>
      lifecycle.databaseWork.inbox('FenbuModule.forFeature: inbox', orm, options),
  }
}
