import { checkWaitOptions } from '../platform/base/index.ts'
import { byId, type Instance, type InstanceChange, type InstanceDescription, sameList } from './core/index.ts'
import { DnsName } from './dns-name.ts'
import { registryError } from './errors.ts'
import type { RegistryPart } from './merged-registry.ts'
import type { ResolvedRegistryOptions } from './options.ts'
import { changedInstance, checkServiceName, newInstance } from './own-instance.ts'
import type { RegistrationHandle, RegistryStatus, WaitOptions, WatchHandle } from './registry.ts'
import { ServiceList } from './service-list.ts'
import { parseStaticUrl } from './static-url.ts'
import { noneIgnored } from './status.ts'

/**
 * Creates a registry of fixed addresses: `static:order=127.0.0.1:7001,127.0.0.1:7002;stock=10.0.0.5:7003`. A version
 * may follow the name: `order@1.2.0=…`. Names that contain `=`, `;`, `,` or `@` are percent-encoded.
 * In `stock=dns:stock:7003`, each address of the name is an instance. Registering succeeds and has no effect.
 */
export function openStaticRegistry(url: string, options: ResolvedRegistryOptions): RegistryPart {
  return new StaticRegistry(url, options)
}

class StaticRegistry implements RegistryPart {
  readonly #url: string
  readonly #options: ResolvedRegistryOptions
  readonly #entries: ReadonlyMap<string, readonly Instance[]>
  /** The lists of the watched services. */
  readonly #lists = new Map<string, ServiceList>()
  /** The `dns:` names of the watched services. Services at the same name share its lookups. */
  readonly #names = new Map<string, DnsName>()
  #closed = false

  constructor(url: string, options: ResolvedRegistryOptions) {
    this.#url = url
    this.#options = options
    this.#entries = parseStaticUrl(url)
  }

  async register(description: InstanceDescription, options: WaitOptions = {}): Promise<RegistrationHandle> {
    this.#checkOpen()
    return await this.registerInstance(newInstance(description), options)
  }

  async registerInstance(instance: Instance, options: WaitOptions): Promise<RegistrationHandle> {
    checkWaitOptions('register', options)
    options.signal?.throwIfAborted()
    return new StaticRegistration(instance)
  }

  watch(service: string): WatchHandle {
    this.#checkOpen()
    checkServiceName('watch', service)
    const list = this.#lists.get(service) ?? new ServiceList(service)
    this.#lists.set(service, list)
    for (const name of this.#namesOf(service))
      if (!this.#names.has(name))
        this.#names.set(name, new DnsName(name, this.#options, () => this.#resolved(name)))

    this.#publish(service, list)
    return list.watch(() => this.#unwatch(service))
  }

  onInstanceFailure({ service }: Instance): void {
    for (const name of this.#namesOf(service)) this.#names.get(name)?.refresh()
  }

  async services(): Promise<readonly string[]> {
    this.#checkOpen()
    return [...this.#entries.keys()].sort()
  }

  status(): RegistryStatus {
    const kept = [...this.#lists].filter(([, list]) => list.current?.source === 'kept')
    const problems = [...this.#names.values()].flatMap(({ problem }) => problem ?? [])
    return {
      state: this.#closed ? 'down' : 'connected',
      url: this.#url,
      cache: 'off',
      registrations: { total: 0, verified: 0 },
      doubtful: Object.fromEntries(kept.map(([service]) => [service, 'kept'])),
      ignored: noneIgnored(),
      problem: problems.length === 0 ? undefined : problems.join('; '),
    }
  }

  async ready(): Promise<void> {
    this.#checkOpen()
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const list of [...this.#lists.values()]) list.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #namesOf(service: string): readonly string[] {
    return (this.#entries.get(service) ?? []).filter(({ hostName }) => hostName).map(({ host }) => host)
  }

  #resolved(name: string): void {
    for (const [service, list] of this.#lists)
      if (this.#namesOf(service).includes(name)) this.#publish(service, list)
  }

  /** Publishes the list if it has changed. The first one waits for the first lookup of each name. */
  #publish(service: string, list: ServiceList): void {
    const found = new Map<string, Instance>()
    for (const entry of this.#entries.get(service) ?? []) {
      const hosts = entry.hostName === undefined ? [entry.host] : this.#names.get(entry.host)?.addresses
      if (hosts === undefined) return
      for (const host of hosts) {
        const id = `${host}:${entry.port}`
        found.set(id, { ...entry, id, host })
      }
    }

    const instances = [...found.values()].sort(byId)
    const source = this.#namesOf(service).some((name) => this.#names.get(name)?.problem) ? 'kept' : 'live'
    if (list.current?.source !== source || !sameList(list.current.instances, instances))
      list.publish(instances, source)
  }

  #unwatch(service: string): void {
    this.#lists.delete(service)
    for (const name of this.#namesOf(service)) {
      if ([...this.#lists.keys()].some((other) => this.#namesOf(other).includes(name))) continue
      this.#names.get(name)?.close()
      this.#names.delete(name)
    }
  }

  #checkOpen(): void {
    if (this.#closed) throw registryError('REGISTRY_CLOSED', `the registry ${this.#url} was closed`)
  }
}

class StaticRegistration implements RegistrationHandle {
  instance: Instance
  #gone = false

  constructor(instance: Instance) {
    this.instance = instance
  }

  async update(change: InstanceChange): Promise<void> {
    if (this.#gone)
      throw registryError('REGISTRY_DEREGISTERED', `instance ${this.instance.id} was deregistered`)
    this.instance = changedInstance(this.instance, change)
  }

  async deregister(): Promise<void> {
    this.#gone = true
  }

  close(): Promise<void> {
    return this.deregister()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
