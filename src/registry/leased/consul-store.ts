import { onAbort } from '../../base/index.ts'
import {
  type ConsulEngine,
  type EngineCallOptions,
  engineError,
  isCatalogHidden,
  openConsul,
} from '../../engines/index.ts'
import type { Instance } from '../core/index.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import { ConsulLayout, type ConsulMeta, metaOf, recordIn } from './consul-layout.ts'
import type { LeaseStore, ReadChanges } from './lease-store.ts'

/** Time after which the agent deletes an expired instance; Consul's minimum. Consumers stop seeing it at once. */
const DEREGISTER_AFTER = '1m'

interface ConsulService {
  readonly ID: string
  readonly Tags: readonly string[] | null
  readonly Meta: ConsulMeta | null
  readonly ModifyIndex: number
}

type HealthEntries = readonly { readonly Service: ConsulService }[]

export function openConsulStore(url: string, options: ResolvedRegistryOptions): LeaseStore {
  return new ConsulStore(openConsul(url, options.tls), options)
}

/**
 * Records as service instances of a Consul agent; the layout is in `consul-layout.ts`. After a move to another agent,
 * the renewal fails and the instance is registered there, while its old copy expires.
 */
class ConsulStore implements LeaseStore {
  readonly url: string
  readonly #engine: ConsulEngine
  readonly #layout: ConsulLayout
  readonly #leaseMs: number
  #seesCatalog = false

  constructor(engine: ConsulEngine, { root, sessionTimeoutMs }: ResolvedRegistryOptions) {
    this.url = engine.url
    this.#engine = engine
    this.#layout = new ConsulLayout(engine.namespace, root)
    this.#leaseMs = sessionTimeoutMs
  }

  async probe(call: EngineCallOptions): Promise<void> {
    await this.#engine.ready(call)
    await this.#checkAccess(call)
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    const { service, host, port } = instance
    const [id, meta] = [this.#layout.idOf(instance), metaOf(instance)]
    const check = {
      TTL: `${this.#leaseMs}ms`,
      Status: 'passing',
      DeregisterCriticalServiceAfter: DEREGISTER_AFTER,
    }
    const [Name, Tags] = [this.#layout.nameOf(service), [this.#layout.tagOf(service)]]
    const definition = { ID: id, Name, Tags, Address: host, Port: port, Meta: meta, Check: check }
    await this.#engine.put('agent/service/register', definition, call)
    // A repeated registration keeps the status that the check had.
    await this.renew(instance, call)
    // The agent accepts a registration even if it cannot pass it on to the servers.
    const { body = [] } = await this.#engine.get<HealthEntries>(this.#query(service, id), call)
    if (!body.some(({ Service }) => recordIn(Service.Meta) === recordIn(meta)))
      throw engineError(
        'ENGINE_UNREACHABLE',
        `${this.url}: the agent has accepted ${id}, but the catalog does not show it; check the agent's log and its own ACL token`,
        { outcome: 'unknown' },
      )
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const path = `agent/check/pass/service:${this.#layout.idOf(instance)}`
    return (await this.#engine.put(path, undefined, call)).status === 200
  }

  /** Asks the agent, whose anti-entropy keeps the catalog equal to its own state. */
  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const { body } = await this.#engine.get<ConsulService>(
      `agent/service/${this.#layout.idOf(instance)}`,
      call,
    )
    return recordIn(body?.Meta) === recordIn(metaOf(instance))
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#engine.put(`agent/service/deregister/${this.#layout.idOf(instance)}`, undefined, call)
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const { body = {} } = await this.#engine.get<Record<string, string[] | null>>('catalog/services', call)
    const tags = Object.values(body).flatMap((list) => list ?? [])
    return [...new Set(tags.flatMap((tag) => this.#layout.serviceIn(tag) ?? []))]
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
      const path = `health/service/${this.#layout.nameOf(service)}?passing=true`
      const { body = [], index } = await this.#engine.get<HealthEntries>(path, call)
      const records = this.#recordsOf(service, body)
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

  /** The query for one instance. Consul's ID has no character that a filter would have to escape. */
  #query(service: string, id: string): string {
    return `health/service/${this.#layout.nameOf(service)}?filter=${encodeURIComponent(`Service.ID == "${id}"`)}`
  }

  /** Of the copies of an instance at several agents, the newest wins. */
  #recordsOf(service: string, entries: HealthEntries): Map<string, Uint8Array> {
    const own = entries
      .map(({ Service }) => Service)
      .filter(({ Tags }) => !this.#layout.belongsToOther(service, Tags ?? []))
      .sort((one, other) => one.ModifyIndex - other.ModifyIndex)
    return new Map(own.map(({ ID, Meta }) => [this.#layout.instanceIdIn(ID), Buffer.from(recordIn(Meta))]))
  }
}
