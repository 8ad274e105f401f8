import { withReloadAdvice } from '../../../platform/base/index.ts'
import type { DedupeStatus } from '../calls/key-table.ts'
import type { MethodStatistics } from '../calls/method-statistics.ts'
import type { RecentCalls } from '../calls/recent-calls.ts'
import { rpcError } from '../errors/errors.ts'
import type { MethodDefinition } from '../schema/method-definition.ts'
import { compareVersions, type VersionRange } from './version-range.ts'

/** Name prefix that is reserved for built-in services. */
export const BUILT_IN_PREFIX = 'fenbu.'

/** A remote method as the server runs it. */
export interface ProvidedMethod {
  readonly name: string
  readonly service: ProvidedService
  /** True if the provider declares the method idempotent. */
  readonly idempotent: boolean
  readonly run: (...args: unknown[]) => unknown
  readonly statistics: MethodStatistics
  readonly recent: RecentCalls
  /** True if calls without a function argument are rejected. */
  readonly needsFunction?: boolean
  /** Set if the method is known to stream, such as an async generator. */
  readonly streams?: true
  /** Present for a defined service. */
  readonly definition?: MethodDefinition
}

/** The deduplication state of a service. */
export interface Deduplication {
  /** The value of `DEDUPLICATED_METADATA`. Undefined if the store is not durable. */
  readonly announced: string | undefined
  readonly status: DedupeStatus
}

export interface ProvidedService {
  readonly service: string
  readonly group: string
  readonly version: string
  /** Looked up by untrusted names, so it is a Map that holds only the provided methods. */
  readonly methods: ReadonlyMap<string, ProvidedMethod>
  /** The calls of all methods that it does not have. They share one entry, because callers choose their names. */
  readonly unknownMethods: RecentCalls
  readonly deduplication?: Deduplication
}

/** The provided services by name, group and version. Several groups and versions of a service can coexist. */
export class ServiceTable {
  readonly #services = new Map<string, ProvidedService[]>()
  #revision = 0

  /** Increases with every change, to invalidate cached results of `find`. */
  get revision(): number {
    return this.#revision
  }

  add(service: ProvidedService): void {
    const versions = this.#services.get(service.service) ?? []
    if (versions.some((other) => other.group === service.group && other.version === service.version))
      throw rpcError(
        'RPC_ALREADY_PROVIDED',
        withReloadAdvice(
          `service ${service.service} ${service.version} in group ${service.group} is provided already; give this one another version or group, or withdraw that one first`,
        ),
      )
    versions.push(service)
    this.#revision++
    this.#services.set(service.service, versions)
  }

  remove(service: ProvidedService): void {
    this.#revision++
    const versions = this.#services.get(service.service)?.filter((other) => other !== service) ?? []
    if (versions.length === 0) this.#services.delete(service.service)
    else this.#services.set(service.service, versions)
  }

  has(service: string, group: string, version: string): boolean {
    const versions = this.#services.get(service) ?? []
    return versions.some((one) => one.group === group && one.version === version)
  }

  /**
   * The highest version within the range; undefined if there is none. `*` takes it from the lowest major version, because a
   * caller that names no version must not be moved to an incompatible one.
   */
  find(service: string, group: string, range: VersionRange): ProvidedService | undefined {
    let best: ProvidedService | undefined
    for (const candidate of this.#services.get(service) ?? [])
      if (candidate.group === group && range.includes(candidate.version))
        if (best === undefined || isPreferred(candidate.version, best.version)) best = candidate
    return best
  }

  /** Returns all services except the built-in ones. */
  all(): readonly ProvidedService[] {
    return [...this.#services.values()].flat().filter(({ service }) => !service.startsWith(BUILT_IN_PREFIX))
  }

  /** Returns every group and version of a service, which may be built-in. */
  named(service: string): readonly ProvidedService[] {
    return this.#services.get(service) ?? []
  }

  hasAny(service: string): boolean {
    return this.#services.has(service)
  }

  /** Lists the provided versions and groups of a service, for an error message. */
  describe(service: string): string {
    const versions = this.#services.get(service) ?? []
    return versions.length === 0
      ? 'nothing of that name'
      : versions.map(({ version, group }) => `${version} in group ${group}`).join(', ')
  }
}

function isPreferred(version: string, other: string): boolean {
  const majorsBelow = Number.parseInt(other, 10) - Number.parseInt(version, 10)
  return (majorsBelow || compareVersions(version, other)) > 0
}
