import type { Address } from '../../host/index.ts'
import type { InstanceDescription, Registration, Registry, WaitOptions } from '../../registry/index.ts'
import { DEDUPLICATED_METADATA, IDEMPOTENT_METADATA, type ProvidedService } from '../core/index.ts'
import type { ProvideOptions } from './schema/provided-service.ts'

/** What is said of one service beside what it is. */
export type AnnounceOptions = Pick<ProvideOptions<object>, 'weight' | 'metadata'>

/** Puts the services of a server into the registry. */
export class Announcer {
  readonly #registry: Registry
  readonly #zone: string | undefined
  /** Aborts, with the error to say so, once the server stops. */
  readonly #stop: AbortSignal
  /** Services that the registry has not confirmed yet. */
  readonly #announcing = new Set<Promise<unknown>>()

  constructor(registry: Registry, zone: string | undefined, stop: AbortSignal) {
    this.#registry = registry
    this.#zone = zone
    this.#stop = stop
  }

  /** Those that the registry has not confirmed yet. */
  get announcing(): readonly Promise<unknown>[] {
    return [...this.#announcing]
  }

  /** Rejects with what the registry says, or why the server stops. */
  async announce(
    provided: ProvidedService,
    at: Address,
    options: AnnounceOptions,
    wait: WaitOptions,
  ): Promise<Registration> {
    const announcing = this.#register(description(provided, at, this.#zone, options), wait)
    this.#announcing.add(announcing)
    try {
      return await announcing
    } finally {
      this.#announcing.delete(announcing)
    }
  }

  async #register(instance: InstanceDescription, wait: WaitOptions): Promise<Registration> {
    const registration = await this.#registry.register(instance, wait)
    if (!this.#stop.aborted) return registration
    // Confirmed in the moment in which the server began to stop: nobody else knows of it.
    await registration.deregister()
    throw this.#stop.reason
  }
}

function description(
  provided: ProvidedService,
  at: Address,
  zone: string | undefined,
  { weight, metadata }: AnnounceOptions,
): InstanceDescription {
  return {
    service: provided.service,
    ...at,
    version: provided.version,
    group: provided.group,
    ...(weight !== undefined && { weight }),
    ...(zone !== undefined && { zone }),
    metadata: { ...metadata, ...idempotentMetadata(provided), ...deduplicatedMetadata(provided) },
  }
}

/** Consumers retry what the provider itself says may run twice. */
function idempotentMetadata({ methods }: ProvidedService): Readonly<Record<string, string>> {
  const names = [...methods.values()].filter((method) => method.idempotent).map((method) => method.name)
  return names.length === 0 ? {} : { [IDEMPOTENT_METADATA]: names.join(',') }
}

/** Consumers retry calls with a key whose records outlive this process. */
function deduplicatedMetadata({ deduplication }: ProvidedService): Readonly<Record<string, string>> {
  const announced = deduplication?.announced
  return announced === undefined ? {} : { [DEDUPLICATED_METADATA]: announced }
}
