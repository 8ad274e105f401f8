import type { OnApplicationBootstrap, OnApplicationShutdown, OnModuleDestroy } from '@nestjs/common'
import type { DiscoveryService } from '@nestjs/core'
import type { App } from '../app/index.ts'
import { type AsyncClosable, optionError } from '../base/index.ts'
import type { MessageHandler, Queue, Topic } from '../mq/client/index.ts'
import { type Declaration, declarationsOf } from './decorators.ts'
import { queueToken, topicToken } from './injection.ts'

type Wrapper = ReturnType<DiscoveryService['getProviders']>[number]

/** Starts the decorated services and consumers, and shuts the application down with Nest. */
export class Lifecycle implements OnApplicationBootstrap, OnModuleDestroy, OnApplicationShutdown {
  readonly #app: App
  readonly #discovery: DiscoveryService
  readonly #databaseUsers: AsyncClosable[] = []
  /** The tables whose metrics the application has. */
  readonly #outboxTables: (readonly [client: object, schema: string | undefined])[] = []
  #stopping: Promise<void> | undefined

  constructor(app: App, discovery: DiscoveryService) {
    this.#app = app
    this.#discovery = discovery
  }

  /**
   * Closes an outbox or inbox after the drain, before the application's providers close their databases. HTTP requests
   * outlive that, and can still use it in their transactions.
   */
  closeAfterDrain<User extends AsyncClosable>(user: User): User {
    this.#databaseUsers.push(user)
    return user
  }

  /** Outboxes on the same tables measure the same events, which must be counted once. */
  addOutboxMetrics(
    client: object,
    schema: string | undefined,
    source: Parameters<App['addMetrics']>[0],
  ): void {
    if (this.#outboxTables.some((each) => each[0] === client && each[1] === schema)) return
    this.#outboxTables.push([client, schema])
    this.#app.addMetrics(source)
  }

  async onApplicationBootstrap(): Promise<void> {
    const wrappers = [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]
    try {
      // A set, because an alias shares the instance of its provider.
      for (const instance of new Set(wrappers.flatMap(singletonOf))) {
        this.#drainBeforeDestroying(instance)
        for (const declaration of declarationsOf(instance)) await this.#start(instance, declaration, wrappers)
      }
    } catch (error) {
      // Nest runs no shutdown hook after a failed start, and open connections would keep the process alive.
      await this.#stop()
      await this.#app.close()
      throw error
    }
  }

  onModuleDestroy(): Promise<void> {
    return this.#stop()
  }

  onApplicationShutdown(): Promise<void> {
    return this.#app.close()
  }

  /** Never rejects: `close` reports a failed drain. */
  #stop(): Promise<void> {
    this.#stopping ??= Promise.allSettled([this.#app.drain()]).then(async () => {
      await Promise.allSettled(this.#databaseUsers.map((user) => user.close()))
    })
    return this.#stopping
  }

  /** Nest destroys global modules last. By then a provider may have closed the database that a handler is using. */
  #drainBeforeDestroying(instance: Partial<OnModuleDestroy>): void {
    const own = instance.onModuleDestroy
    if (instance === this || typeof own !== 'function') return
    Reflect.set(instance, 'onModuleDestroy', async (...args: []) => {
      await this.#stop()
      return own.apply(instance, args)
    })
  }

  #start(instance: object, declaration: Declaration, wrappers: readonly Wrapper[]): Promise<unknown> {
    const app = this.#app
    if (declaration.type === 'service')
      return app.provide(declaration.service as string, instance, declaration.options)
    const { name, method, options } = declaration
    const handler: MessageHandler<unknown> = (...args) => Reflect.get(instance, method).apply(instance, args)
    // A handle of `forFeature` has the options, such as the schema.
    const registered = (token: string): unknown => wrappers.find((each) => each.token === token)?.instance
    if (declaration.type === 'queue')
      return ((registered(queueToken(name)) as Queue<unknown>) ?? app.queue(name)).consume(handler, options)
    const topic = (registered(topicToken(name)) as Topic<unknown>) ?? app.topic(name)
    return topic.subscribe(declaration.subscriber, handler, options)
  }
}

function singletonOf(wrapper: Wrapper): object[] {
  const { instance } = wrapper
  if (typeof instance !== 'object' || instance === null) return []
  if (wrapper.isDependencyTreeStatic() && !wrapper.isTransient) return [instance]
  if (declarationsOf(instance).length === 0) return []
  throw optionError(
    'OPTION_INVALID',
    `${String(wrapper.name)} has @Provide, @Consume or @Subscribe, but is transient or depends on a request-scoped provider; make it a singleton, and resolve scoped providers with ModuleRef`,
  )
}
