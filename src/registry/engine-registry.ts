import { checkWaitOptions, TIMER_MS_MAX, type Timer } from '../platform/base/index.ts'
import { loginRefusalOf } from '../platform/engines/index.ts'
import { nodeTimers, reasonOf } from '../platform/host/index.ts'
import type { CacheFile } from './cache-file.ts'
import type { Instance, InstanceDescription } from './core/index.ts'
import { registryError } from './errors.ts'
import type { RegistryPart } from './merged-registry.ts'
import { CACHE_TIMEOUT_MS, timeoutOption } from './options.ts'
import { OrphanedRecords } from './orphaned-records.ts'
import { checkServiceName, newInstance } from './own-instance.ts'
import { OwnRegistration } from './own-registration.ts'
import type { RegistrationHandle, RegistryStatus, WaitOptions, WatchHandle } from './registry.ts'
import type { RegistryContext } from './registry-context.ts'
import { ServiceSubscription } from './service-subscription.ts'

/** The registry on any engine. Everything that differs between engines is in its `RegistryDriver`. */
export class EngineRegistry implements RegistryPart {
  readonly #context: RegistryContext
  readonly #cache: CacheFile | undefined
  readonly #orphans: OrphanedRecords
  readonly #registrations = new Set<OwnRegistration>()
  readonly #subscriptions = new Map<string, ServiceSubscription>()
  /** Cleanups that run in the background; `close` awaits them. */
  readonly #ending = new Set<Promise<void>>()
  readonly #unsubscribe: () => void
  readonly #cacheTimer: Timer | undefined
  /** True once `CACHE_TIMEOUT_MS` has passed, from when cached lists may be used. */
  #cacheTimedOut = false
  #closing: Promise<void> | undefined

  constructor(context: RegistryContext, cache: CacheFile | undefined) {
    this.#context = context
    this.#orphans = new OrphanedRecords(context)
    this.#cache = cache
    this.#unsubscribe = context.driver.onState(() => this.#onState())
    this.#cacheTimer = cache && nodeTimers.after(CACHE_TIMEOUT_MS, () => this.#onCacheTimeout())
  }

  async register(description: InstanceDescription, options: WaitOptions = {}): Promise<RegistrationHandle> {
    this.#checkOpen()
    return await this.registerInstance(newInstance(description), options)
  }

  async registerInstance(instance: Instance, options: WaitOptions): Promise<RegistrationHandle> {
    this.#checkOpen()
    checkWaitOptions('register', options)
    const { options: own, url } = this.#context
    const timeoutMs = timeoutOption('register', options.timeoutMs, own.registerTimeoutMs)
    options.signal?.throwIfAborted()
    const registration = new OwnRegistration(this.#context, instance, this.#orphans, () =>
      this.#registrations.delete(registration),
    )
    this.#registrations.add(registration)
    const timedOut = (): Error => {
      const { refusal } = this.#context
      const reason = refusal ? ` (${reasonOf(refusal)})` : ''
      return registryError(
        'REGISTRY_UNREACHABLE',
        `${url} did not confirm the registration of ${instance.service} within ${timeoutMs} ms; it is withdrawn${reason}`,
        { cause: this.#context.problemOf(registration) ?? refusal },
      )
    }
    try {
      await registration.confirmed(options.signal, timeoutMs, timedOut)
      return registration
    } catch (error) {
      this.#finishInBackground(registration.deregister())
      throw error
    }
  }

  watch(service: string): WatchHandle {
    this.#checkOpen()
    checkServiceName('watch', service)
    const subscription = this.#subscriptions.get(service) ?? this.#subscribe(service)
    return subscription.list.watch(() => {
      if (this.#subscriptions.get(service) === subscription) this.#subscriptions.delete(service)
      this.#finishInBackground(subscription.close())
    })
  }

  async services(options: WaitOptions = {}): Promise<readonly string[]> {
    this.#checkOpen()
    checkWaitOptions('services', options)
    const { driver, url } = this.#context
    try {
      return (await driver.services(options)).toSorted()
    } catch (cause) {
      throw this.#failure(cause, options, `${url} did not list its services: ${reasonOf(cause)}`)
    }
  }

  status(): RegistryStatus {
    const { driver, url, ignored, problem } = this.#context
    const registrations = [...this.#registrations]
    return {
      state: driver.state,
      url,
      cache: this.#cache === undefined ? 'off' : this.#cache.filled ? 'filled' : 'empty',
      registrations: {
        total: registrations.length,
        verified: registrations.filter((registration) => registration.verified).length,
      },
      doubtful: this.#doubtful(),
      ignored: { ...ignored },
      problem,
    }
  }

  async ready(options: WaitOptions = {}): Promise<void> {
    this.#checkOpen()
    checkWaitOptions('ready', options)
    const { driver, url } = this.#context
    const timeoutMs = timeoutOption('ready', options.timeoutMs, TIMER_MS_MAX)
    try {
      await driver.ready({ ...options, timeoutMs })
    } catch (cause) {
      if (driver.isRefusal(cause))
        throw this.#failure(cause, options, `${url} refuses the connection: ${reasonOf(cause)}`)
      const what = loginRefusalOf(cause)
        ? `cannot be used: ${reasonOf(cause)}`
        : `did not answer within ${timeoutMs} ms`
      throw this.#failure(cause, options, `${url} ${what}`)
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #subscribe(service: string): ServiceSubscription {
    const subscription = new ServiceSubscription(this.#context, service, (instances, source) => {
      if (source === 'live') this.#cache?.put(service, instances)
    })
    this.#subscriptions.set(service, subscription)
    if (this.#cacheTimedOut && this.#context.driver.state !== 'connected')
      this.#useCache(service, subscription)
    return subscription
  }

  #onCacheTimeout(): void {
    this.#cacheTimedOut = true
    if (this.#context.driver.state === 'connected') return
    for (const [service, subscription] of this.#subscriptions) this.#useCache(service, subscription)
  }

  #useCache(service: string, subscription: ServiceSubscription): void {
    const instances = this.#cache?.get(service)
    if (instances !== undefined) subscription.useCached(instances)
  }

  #onState(): void {
    if (this.#context.driver.state === 'connected') {
      for (const registration of this.#registrations) registration.wake()
      for (const subscription of this.#subscriptions.values()) subscription.connected()
    } else for (const subscription of this.#subscriptions.values()) subscription.disturbed()
  }

  #doubtful(): Record<string, 'cached' | 'kept'> {
    const sources = [...this.#subscriptions].flatMap(([service, { list }]) => {
      const source = list.current?.source
      return source === undefined || source === 'live' ? [] : [[service, source] as const]
    })
    return Object.fromEntries(sources)
  }

  /** Tracks a cleanup. Its error shows in `status().problem` until the orphaned records are removed. */
  #finishInBackground(ending: Promise<void>): void {
    const ended: Promise<void> = ending
      .catch((error: unknown) => this.#context.report(this.#orphans, error))
      .finally(() => this.#ending.delete(ended))
    this.#ending.add(ended)
  }

  async #close(): Promise<void> {
    this.#cacheTimer?.cancel()
    this.#unsubscribe()
    for (const subscription of this.#subscriptions.values()) subscription.list.close()
    for (const registration of this.#registrations) this.#finishInBackground(registration.deregister())
    // Records that could not be removed expire with the session.
    await Promise.all(this.#ending)
    await this.#orphans.close()
    await this.#cache?.close()
    await this.#context.driver.close()
  }

  #failure(cause: unknown, options: WaitOptions, message: string): unknown {
    if (options.signal?.aborted) return options.signal.reason
    if (this.#closing) return this.#closed()
    return registryError(
      this.#context.driver.isRefusal(cause) ? 'REGISTRY_REFUSED' : 'REGISTRY_UNREACHABLE',
      message,
      { cause },
    )
  }

  #checkOpen(): void {
    if (this.#closing) throw this.#closed()
  }

  #closed(): Error {
    return registryError('REGISTRY_CLOSED', `the registry ${this.#context.url} was closed`)
  }
}
