import { isDeepStrictEqual } from 'node:util'
import { onAbort } from '../../platform/base/index.ts'
import { type ConsulEngine, isCatalogHidden, openConsul } from '../../platform/engines/consul/index.ts'
import { type EngineCallOptions, engineError } from '../../platform/engines/index.ts'
import { encodeName, type Instance } from '../core/index.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { ConsulEntry, ConsulLayout, ConsulMeta } from './consul-layout.ts'
import { NativeConsulLayout } from './consul-native-layout.ts'
import type { LeaseStore, ReadChanges } from './lease-store.ts'

/** Time after which the agent deletes an expired instance; Consul's minimum. Consumers stop seeing it at once. */
const DEREGISTER_AFTER = '1m'

/** `layoutOf` gets the URL's namespace, and defaults to fenbu's own layout. */
export function openConsulStore(
  url: string,
  { tls, root, sessionTimeoutMs }: ResolvedRegistryOptions,
  layoutOf: (namespace: string) => ConsulLayout = (namespace) => new NativeConsulLayout(namespace, root),
): LeaseStore {
  const engine = openConsul(url, tls)
  return new ConsulStore(engine, layoutOf(engine.namespace), sessionTimeoutMs)
}

/**
 * Records as service instances of a Consul agent; a `ConsulLayout` gives their format. After a move to another agent,
 * the renewal fails and the instance is registered there, while its old copy expires.
 */
class ConsulStore implements LeaseStore {
  readonly url: string
  readonly #engine: ConsulEngine
  readonly #layout: ConsulLayout
  readonly #leaseMs: number
  #seesCatalog = false

  constructor(engine: ConsulEngine, layout: ConsulLayout, leaseMs: number) {
    this.url = engine.url
    this.#engine = engine
    this.#layout = layout
    this.#leaseMs = leaseMs
  }

  async probe(call: EngineCallOptions): Promise<void> {
    await this.#engine.ready(call)
    await this.#checkAccess(call)
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    const { service, host, port } = instance
    const [id, described] = [this.#layout.idOf(instance), this.#layout.describe(instance)]
    if (described === undefined) return await this.remove(instance, call)
    const check = {
      TTL: `${this.#leaseMs}ms`,
      Status: 'passing',
      DeregisterCriticalServiceAfter: DEREGISTER_AFTER,
    }
    const Name = this.#layout.nameOf(service)
    const definition = { ID: id, Name, Address: host, Port: port, ...described, Check: check }
    await this.#engine.put('agent/service/register', definition, call)
    // A repeated registration keeps the status that the check had.
    await this.renew(instance, call)
    // The agent accepts a registration even if it cannot pass it on to the servers.
    const { body = [] } = await this.#engine.get<readonly ConsulEntry[]>(this.#query(service, id), call)
    if (!body.some(({ Service }) => hasMeta(Service, described.Meta)))
      throw engineError(
        'ENGINE_UNREACHABLE',
        `${this.url}: the agent has accepted ${id}, but the catalog does not show it; check the agent's log and its own ACL token`,
        { outcome: 'unknown' },
      )
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    if (this.#layout.describe(instance) === undefined) return true
    const path = `agent/check/pass/service:${this.#layout.idOf(instance)}`
    return (await this.#engine.put(path, undefined, call)).status === 200
  }

  /** Asks the agent, whose anti-entropy keeps the catalog equal to its own state. */
  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const { body } = await this.#engine.get<ConsulEntry['Service']>(
      `agent/service/${this.#layout.idOf(instance)}`,
      call,
    )
    const described = this.#layout.describe(instance)
    return described === undefined ? body === undefined : body !== undefined && hasMeta(body, described.Meta)
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    const id = this.#layout.idOf(instance)
    // With ACLs, an agent may refuse to deregister an instance that it does not have.
    if ((await this.#engine.get(`agent/service/${id}`, call)).status === 200)
      await this.#engine.put(`agent/service/deregister/${id}`, undefined, call)
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const { body = {} } = await this.#engine.get<Record<string, string[] | null>>('catalog/services', call)
    return await this.#layout.services(body, async (service) => (await this.#passing(service, call)).entries)
  }

  /**
   * Consul returns the whole list with every response. The blocking query and the periodic check therefore use a filter
   * that matches nothing and yields only the index; the list is read when that has changed.
   */
  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const indexQuery = this.#query(service, '')
    let known: { readonly index: bigint; readonly count: number } | undefined
    let isHinted = false
    const onIndex = (index: bigint | undefined): void => {
      if (index !== undefined && index === known?.index) return
      isHinted = true
      hint()
    }
    onAbort(signal, this.#engine.watch(indexQuery, onIndex))
    return async (wantsAll, call) => {
      await this.#checkAccess(call)
      if (known && !wantsAll && !isHinted && (await this.#engine.get(indexQuery, call)).index === known.index)
        return { complete: false, records: new Map(), count: known.count }
      isHinted = false
      const { entries, index } = await this.#passing(service, call)
      const records = this.#layout.records(service, entries)
      known = { index, count: records.size }
      return { complete: true, records, count: records.size }
    }
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  async #checkAccess(call: EngineCallOptions): Promise<void> {
    this.#seesCatalog ||= !(await isCatalogHidden(this.#engine, call))
    if (!this.#seesCatalog)
      throw engineError(
        'ENGINE_REFUSED',
        `${this.url} refuses to show its nodes; put an ACL token with node:read into the URL: consul://token@host`,
      )
  }

  /** The query for one instance. */
  #query(service: string, id: string): string {
    return `${this.#healthPath(service)}?filter=${encodeURIComponent(`Service.ID == "${id}"`)}`
  }

  /** Reads the instances whose checks pass, with the newest change last. */
  async #passing(
    service: string,
    call: EngineCallOptions,
  ): Promise<{ readonly entries: readonly ConsulEntry[]; readonly index: bigint }> {
    const path = `${this.#healthPath(service)}?passing=true`
    const { body = [], index } = await this.#engine.get<ConsulEntry[]>(path, call)
    return { entries: body.sort((one, other) => one.Service.ModifyIndex - other.Service.ModifyIndex), index }
  }

  #healthPath(service: string): string {
    return `health/service/${encodeName(this.#layout.nameOf(service))}`
  }
}

function hasMeta({ Meta }: ConsulEntry['Service'], wanted: ConsulMeta): boolean {
  return isDeepStrictEqual(Meta, wanted)
}
