import { withoutUndefined } from '../../platform/base/index.ts'
import type { Address } from '../../platform/host/index.ts'
import type { InstanceDescription, Registration, Registry, WaitOptions } from '../../registry/index.ts'
import {
  DEDUPLICATED_METADATA,
  IDEMPOTENT_METADATA,
  NOT_DEDUPLICATED,
  type ProvidedService,
} from '../core/index.ts'
import type { ProvideOptions } from './schema/provided-service.ts'

/** The `provide` options that go into the registration. */
export type AnnounceOptions = Pick<ProvideOptions<object>, 'weight' | 'metadata'>

/** Registers the services of a server in the registry. */
export class Announcer {
  readonly #registry: Registry
  readonly #zone: string | undefined
  /** Aborts with `RPC_CLOSED` when the server stops. */
  readonly #stop: AbortSignal
  /** Registrations that the registry has not confirmed yet. */
  readonly #announcing = new Set<Promise<unknown>>()

  constructor(registry: Registry, zone: string | undefined, stop: AbortSignal) {
    this.#registry = registry
    this.#zone = zone
    this.#stop = stop
  }

  get announcing(): readonly Promise<unknown>[] {
    return [...this.#announcing]
  }

  /** Registers a service. Rejects with the registry's error, or because the server is stopping. */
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
    // The server began to stop during registration, and its drain does not know this registration.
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
    metadata: {
      ...withoutUndefined(metadata ?? {}),
      ...idempotentMetadata(provided),
      ...deduplicatedMetadata(provided),
    },
  }
}

/** Announces the idempotent methods, so that consumers may retry them. */
function idempotentMetadata({ methods }: ProvidedService): Readonly<Record<string, string>> {
  const names = [...methods.values()].filter((method) => method.idempotent).map((method) => method.name)
  return names.length === 0 ? {} : { [IDEMPOTENT_METADATA]: names.join(',') }
}

/** Announces a durable key store, so that consumers may retry calls with an idempotency key, or that there is no store. */
function deduplicatedMetadata({ deduplication }: ProvidedService): Readonly<Record<string, string>> {
  const announced = deduplication === undefined ? NOT_DEDUPLICATED : deduplication.announced
  return announced === undefined ? {} : { [DEDUPLICATED_METADATA]: announced }
}
