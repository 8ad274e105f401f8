import type { DedupeStatus } from '../calls/key-table.ts'
import type { MethodStatistics } from '../calls/method-statistics.ts'
import { rpcError } from '../errors/errors.ts'
import type { MethodDefinition } from '../schema/method-definition.ts'
import { compareVersions, type VersionRange } from './version-range.ts'

/** Names of services that every server has begin so; nobody else provides one. */
export const BUILT_IN_PREFIX = 'fenbu.'

/** A remote method as the server runs it. */
export interface ProvidedMethod {
  readonly name: string
  readonly service: ProvidedService
  /** The caller and the provider agree that running it twice does no harm. */
  readonly idempotent: boolean
  readonly run: (...args: unknown[]) => unknown
  readonly statistics: MethodStatistics
  /** Calls that bring no function are refused. */
  readonly needsFunction?: boolean
  /** It is known to answer with a stream: a generator says so itself. */
  readonly streams?: true
  /** Where the service was provided by a definition. */
  readonly definition?: MethodDefinition
}

/** How the calls of a service are told from those that came before. */
export interface Deduplication {
  /** What `DEDUPLICATED_METADATA` says of it; undefined if the records end with this process. */
  readonly announced: string | undefined
  readonly status: DedupeStatus
}

export interface ProvidedService {
  readonly service: string
  readonly group: string
  readonly version: string
  /** Looked up by names from the wire; holds nothing but what was provided. */
  readonly methods: ReadonlyMap<string, ProvidedMethod>
  readonly deduplication?: Deduplication
}

/** Services of one process by (name, group, version); several versions and groups live beside each other. */
export class ServiceTable {
  readonly #services = new Map<string, ProvidedService[]>()
  #revision = 0

  /** Counts changes: who remembers what `find` said asks again when it moved. */
  get revision(): number {
    return this.#revision
  }

  add(service: ProvidedService): void {
    const versions = this.#services.get(service.service) ?? []
    if (versions.some((other) => other.group === service.group && other.version === service.version))
      throw rpcError(
        'RPC_ALREADY_PROVIDED',
        `service ${service.service} ${service.version} in group ${service.group} is provided already; give this one another version or group, or withdraw that one first`,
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

  /** The highest version within the range; undefined if there is none. */
  find(service: string, group: string, range: VersionRange): ProvidedService | undefined {
    let best: ProvidedService | undefined
    for (const candidate of this.#services.get(service) ?? [])
      if (candidate.group === group && range.includes(candidate.version))
        if (best === undefined || compareVersions(candidate.version, best.version) > 0) best = candidate
    return best
  }

  /** All but the built-in ones, by name. */
  all(): readonly ProvidedService[] {
    return [...this.#services.values()].flat().filter(({ service }) => !service.startsWith(BUILT_IN_PREFIX))
  }

  /** One of them, or a built-in one, in every group and version. */
  named(service: string): readonly ProvidedService[] {
    return this.#services.get(service) ?? []
  }

  hasAny(service: string): boolean {
    return this.#services.has(service)
  }

  /** What is there under a name, for the message of a refusal. */
  describe(service: string): string {
    const versions = this.#services.get(service) ?? []
    return versions.length === 0
      ? 'nothing of that name'
      : versions.map(({ version, group }) => `${version} in group ${group}`).join(', ')
  }
}
