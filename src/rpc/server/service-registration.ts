import type { Registration } from '../../registry/index.ts'
import type { DedupeStatus, Deduplication, ProvidedService } from '../core/index.ts'

/** The handle of a provided service, returned by `provide`. */
export interface ServiceRegistration {
  readonly service: string
  readonly group: string
  readonly version: string
  /** The entry in the registry. Undefined without a registry. */
  readonly registration: Registration | undefined
  /** Size of the idempotency-key store. Undefined with `deduplicate: false`. */
  readonly deduplication: DedupeStatus | undefined
  /** Deregisters the service, then rejects further calls; a Dubbo server does so after its `drainDelayMs`. Idempotent. */
  withdraw(): Promise<void>
  /** The same as `withdraw`. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

export class ProvidedServiceRegistration implements ServiceRegistration {
  readonly service: string
  readonly group: string
  readonly version: string
  readonly registration: Registration | undefined
  readonly #awaitConsumers: () => Promise<void> | undefined
  readonly #remove: () => void
  readonly #deduplication: Deduplication | undefined
  #withdrawing: Promise<void> | undefined

  constructor(
    provided: ProvidedService,
    registration: Registration | undefined,
    awaitConsumers: () => Promise<void> | undefined,
    remove: () => void,
  ) {
    this.service = provided.service
    this.group = provided.group
    this.version = provided.version
    this.registration = registration
    this.#awaitConsumers = awaitConsumers
    this.#remove = remove
    this.#deduplication = provided.deduplication
  }

  get deduplication(): DedupeStatus | undefined {
    return this.#deduplication?.status
  }

  withdraw(): Promise<void> {
    this.#withdrawing ??= this.#withdraw()
    return this.#withdrawing
  }

  close(): Promise<void> {
    return this.withdraw()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #withdraw(): Promise<void> {
    try {
      await this.registration?.deregister()
      await this.#awaitConsumers()
    } finally {
      this.#remove()
    }
  }
}
