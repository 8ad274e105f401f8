import { onAbort } from '../base/index.ts'
import { type ConsulEngine, type EngineCallOptions, openConsul } from '../engines/index.ts'
import type { TlsOptions } from '../host/index.ts'
import { encodeInstance, encodeName } from '../registry/core/index.ts'
import type { Instance } from '../registry/index.ts'
import type { LeaseStore, ReadChanges } from '../registry/internal.ts'
import { instanceOf, metadataOf } from './instance.ts'

type Meta = Readonly<Record<string, string>>

interface HealthEntry {
  readonly Node: { readonly Node: string; readonly Address: string }
  readonly Service: {
    readonly ID: string
    readonly Address: string
    readonly Port: number
    readonly Meta: Meta | null
  }
}

/**
 * Spring Cloud Consul's layout: plain service instances under the application's name. Own instances have a TTL check.
 * A draining instance is deregistered, because Spring Cloud also calls instances whose checks fail.
 */
export class SpringConsulStore implements LeaseStore {
  readonly url: string
  readonly #engine: ConsulEngine
  readonly #leaseMs: number

  constructor(
    url: string,
    options: { readonly tls: TlsOptions | undefined; readonly sessionTimeoutMs: number },
  ) {
    this.#engine = openConsul(url, options.tls)
    this.url = this.#engine.url
    this.#leaseMs = options.sessionTimeoutMs
  }

  async probe(call: EngineCallOptions): Promise<void> {
    await this.#engine.ready(call)
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    if (instance.state !== 'up') return await this.remove(instance, call)
    const definition = {
      ID: idOf(instance),
      Name: instance.service,
      Address: instance.host,
      Port: instance.port,
      Meta: { ...metadataOf(instance), secure: 'false' },
      Check: { TTL: `${this.#leaseMs}ms`, Status: 'passing', DeregisterCriticalServiceAfter: '1m' },
    }
    await this.#engine.put('agent/service/register', definition, call)
    // A repeated registration keeps the status that the check had.
    await this.renew(instance, call)
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    if (instance.state !== 'up') return true
    return (
      (await this.#engine.put(`agent/check/pass/service:${idOf(instance)}`, undefined, call)).status === 200
    )
  }

  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const { body } = await this.#engine.get(`agent/service/${idOf(instance)}`, call)
    return (body !== undefined) === (instance.state === 'up')
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    if (await this.isStored({ ...instance, state: 'up' }, call))
      await this.#engine.put(`agent/service/deregister/${idOf(instance)}`, undefined, call)
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const { body = {} } = await this.#engine.get<object>('catalog/services', call)
    return Object.keys(body)
      .filter((name) => name !== 'consul')
      .map(encodeName)
  }

  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const query = `health/service/${encodeName(service)}?passing=true`
    onAbort(signal, this.#engine.watch(query, hint))
    return async (_complete, call) => {
      const { body = [] } = await this.#engine.get<readonly HealthEntry[]>(query, call)
      const records = new Map(
        body.map(({ Node, Service }) => {
          // A service id is unique only on its node.
          const id = `${Node.Node}/${Service.ID}`
          const found = { id, host: Service.Address || Node.Address, port: Service.Port, registeredMs: 0 }
          return [
            encodeName(id),
            encodeInstance(instanceOf(service, { ...found, metadata: Service.Meta ?? {} })),
          ]
        }),
      )
      return { complete: true, records, count: records.size }
    }
  }

  close(): Promise<void> {
    return this.#engine.close()
  }
}

function idOf({ id }: Instance): string {
  return `fenbu-${id}`
}
