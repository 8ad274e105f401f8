import { type EurekaEngine, openEureka } from '../platform/engines/eureka/index.ts'
import type { EngineCallOptions } from '../platform/engines/index.ts'
import { encodeInstance, encodeName } from '../registry/core/index.ts'
import type { Instance } from '../registry/index.ts'
import {
  type LeaseStore,
  type ReadChanges,
  type ResolvedRegistryOptions,
  registryError,
} from '../registry/internal.ts'
import {
  instancesOf,
  type Metadata,
  metadataOf,
  type SpringInstance,
  takesCalls,
  WEIGHT_KEY,
} from './instance.ts'

const DATA_CENTER = { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' }
/** Eureka also serves its lists as XML, with each metadata key as the name of an element. */
const METADATA_KEY = /^[\p{L}_][\p{L}\p{N}_.-]*$/u
/**
 * Most heartbeats in one lease time. Eureka enters self-preservation when it counts too few heartbeats in all, so frequent
 * ones would hide the missing ones of other instances.
 */
const HEARTBEATS_PER_LEASE_MAX = 4

interface EurekaInstance {
  readonly instanceId?: string
  readonly hostName: string
  readonly vipAddress?: string
  readonly status: string
  readonly overriddenStatus?: string
  readonly port?: { readonly $: number | string; readonly '@enabled': string }
  readonly metadata?: Metadata
}

interface Application {
  readonly name: string
  readonly instance: readonly EurekaInstance[]
}

/**
 * Instances in Eureka, as Spring Cloud Netflix registers them. Eureka has no notifications, so lists are polled. It answers
 * for a list from a cache and for one instance from its registry, so own records are read back one by one.
 */
export class EurekaStore implements LeaseStore {
  readonly url: string
  readonly #engine: EurekaEngine
  readonly #leaseMs: number
  /** By instance id. `dirtyMs` is the version of a record: of two copies, Eureka keeps the later one. */
  readonly #own = new Map<string, { readonly dirtyMs: number; renewedMs: number }>()

  constructor(url: string, { tls, sessionTimeoutMs }: ResolvedRegistryOptions) {
    this.#engine = openEureka(url, tls)
    this.url = this.#engine.url
    this.#leaseMs = sessionTimeoutMs
  }

  /** Any other path than Eureka's gives 404. A server that has started empty gives 403, but takes registrations. */
  async probe(call: EngineCallOptions): Promise<void> {
    await this.#engine.request({ method: 'GET', path: 'vips/fenbu-probe', expected: [403] }, call)
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    const own = {
      dirtyMs: Math.max(Date.now(), (this.#own.get(instance.id)?.dirtyMs ?? 0) + 1),
      renewedMs: performance.now(),
    }
    const body = { instance: this.#recordOf(instance, own.dirtyMs) }
    this.#own.set(instance.id, own)
    await this.#engine.request({ method: 'POST', path: applicationPath(instance.service), body }, call)
  }

  /** Status 404 means that the server has no record, or an older one. */
  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const [own, nowMs] = [this.#own.get(instance.id), performance.now()]
    if (own === undefined) return false
    if (nowMs < own.renewedMs + this.#leaseMs / HEARTBEATS_PER_LEASE_MAX) return true
    const path = `${instancePath(instance)}?status=${statusOf(instance)}&lastDirtyTimestamp=${own.dirtyMs}`
    const { status } = await this.#engine.request({ method: 'PUT', path, expected: [404] }, call)
    own.renewedMs = nowMs
    return status !== 404
  }

  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const stored = (await this.#get<{ instance: EurekaInstance }>(instancePath(instance), call))?.instance
    if (stored === undefined) return false
    // An operator's override stays in force. `UNKNOWN` is what remains when it was deleted.
    const isOverridden =
      takesCalls(instance) && stored.status !== 'UNKNOWN' && stored.status === stored.overriddenStatus
    const wanted = metadataOf(instance)
    return (
      (stored.status === statusOf(instance) || isOverridden) &&
      [...Object.keys(wanted), WEIGHT_KEY].every((key) => stored.metadata?.[key] === wanted[key])
    )
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    this.#own.delete(instance.id)
    await this.#engine.request({ method: 'DELETE', path: instancePath(instance), expected: [404] }, call)
  }

  /** Eureka keeps the names of applications in upper case, and Spring Cloud shows them in lower case. */
  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const names = (await this.#applications('apps', { ...call, isLarge: true })).flatMap(
      ({ name: app, instance }) =>
        instance
          .flatMap((one) => namesOf(one, app))
          .map((name) => encodeName(name.toUpperCase() === app ? name.toLowerCase() : name)),
    )
    return [...new Set(names)]
  }

  /**
   * Feign finds instances by their virtual host name (VIP), which may differ from that of their application. The list of a
   * VIP only tells which applications to read: it needs the exact case, and stays stale for an instance with several VIPs.
   */
  follow(service: string): ReadChanges {
    const wanted = service.toUpperCase()
    const instancesIn = async (app: string, call: EngineCallOptions): Promise<SpringInstance[]> => {
      const body = await this.#get<{ application: Application }>(applicationPath(app), call)
      return (
        (body?.application.instance ?? [])
          .filter((one) => namesOf(one, app).some((name) => name.toUpperCase() === wanted))
          // An id is unique only in its application.
          .map((one) => springInstanceOf(one, app === wanted ? '' : `${app}/`))
      )
    }
    return async (_complete, call) => {
      const listed = await this.#applications(`vips/${encodeName(service)}`, call)
      const apps = new Set([wanted, ...listed.map(({ name }) => name)])
      const found = await Promise.all([...apps].map((app) => instancesIn(app, call)))
      const instances = instancesOf(service, found.flat())
      const records = new Map(instances.map((one) => [encodeName(one.id), encodeInstance(one)]))
      return { complete: true, records, count: records.size }
    }
  }

  async close(): Promise<void> {
    this.#engine.close()
  }

  async #applications(path: string, call: EngineCallOptions): Promise<readonly Application[]> {
    const body = await this.#get<{ applications: { application?: readonly Application[] } }>(path, call)
    return body?.applications.application ?? []
  }

  async #get<Body>(path: string, call: EngineCallOptions): Promise<Body | undefined> {
    return (await this.#engine.request<Body>({ method: 'GET', path, expected: [404] }, call)).body
  }

  #recordOf(instance: Instance, dirtyMs: number): object {
    const { id, service, host, port } = instance
    const metadata = metadataOf(instance)
    const invalid = Object.keys(metadata).find((key) => !METADATA_KEY.test(key))
    if (invalid !== undefined)
      throw registryError(
        'REGISTRY_REFUSED',
        `Eureka cannot store the metadata key ${JSON.stringify(invalid)}; use letters, then also digits, _, - and .`,
      )
    const durationInSecs = Math.ceil(this.#leaseMs / 1_000)
    return {
      instanceId: id,
      app: service.toUpperCase(),
      // Feign looks this name up.
      vipAddress: service,
      hostName: host,
      ipAddr: host,
      port: { $: port, '@enabled': 'true' },
      status: statusOf(instance),
      dataCenterInfo: DATA_CENTER,
      leaseInfo: { durationInSecs, renewalIntervalInSecs: Math.ceil(durationInSecs / 3) },
      lastDirtyTimestamp: String(dirtyMs),
      metadata,
    }
  }
}

/** Not `OUT_OF_SERVICE`, which Eureka ignores in the registration of an instance that is up. */
function statusOf(instance: Instance): string {
  return takesCalls(instance) ? 'UP' : 'DOWN'
}

/** The service names of an instance. */
function namesOf({ vipAddress }: EurekaInstance, app: string): string[] {
  return vipAddress ? vipAddress.split(',').filter(Boolean) : [app]
}

/** An instance without a plain HTTP port gets the port 0, so that the registry counts it as ignored. */
function springInstanceOf(
  { instanceId, hostName, port, status, metadata: all }: EurekaInstance,
  idPrefix: string,
): SpringInstance {
  // Eureka writes an empty map as its Java class.
  const { '@class': _, ...metadata } = all ?? {}
  return {
    id: idPrefix + (instanceId ?? hostName),
    host: hostName,
    port: String(port?.['@enabled']) === 'true' ? Number(port?.$) : 0,
    state: status === 'UP' ? 'up' : 'draining',
    registeredMs: 0,
    metadata,
  }
}

function applicationPath(service: string): string {
  return `apps/${encodeName(service.toUpperCase())}`
}

function instancePath({ service, id }: Instance): string {
  return `${applicationPath(service)}/${id}`
}
