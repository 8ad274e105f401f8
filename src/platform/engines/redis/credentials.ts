import type { RedisClient } from './client.ts'

/** The options with which `ioredis` logs in. An application changes them when it rotates a password. */
interface Credentials {
  readonly username?: string | undefined
  readonly password?: string | undefined
  readonly sentinelUsername?: string | undefined
  readonly sentinelPassword?: string | undefined
}

/**
 * Tracks which credentials of the application's client each duplicate has. The driver copies them once, so a
 * duplicate would keep reconnecting with a password that the application has replaced.
 */
export class DuplicateCredentials {
  readonly #source: RedisClient
  readonly #ofDuplicates = new WeakMap<RedisClient, string>()
  /** The credentials with which a duplicate has last failed to log in. */
  #refused: string | undefined

  constructor(source: RedisClient) {
    this.#source = source
  }

  /** True if a new duplicate could not log in, as when the application authenticates with a command. */
  get areRefused(): boolean {
    return this.#refused !== undefined && this.#refused === this.#serialized()
  }

  /** The login for a node of a Cluster. It is empty if only the application's list of nodes has passwords. */
  get ofNode(): Credentials {
    const { username, password } = this.#current()
    return { ...(username && { username }), ...(password && { password }) }
  }

  noteCreated(duplicate: RedisClient): void {
    this.#ofDuplicates.set(duplicate, this.#serialized())
  }

  noteRefused(): void {
    this.#refused = this.#serialized()
  }

  /** True for a duplicate that was created before the application changed its credentials. */
  isOutdated(client: RedisClient): boolean {
    return this.#ofDuplicates.has(client) && this.#ofDuplicates.get(client) !== this.#serialized()
  }

  #current(): Credentials {
    const options = this.#source.options as
      | (Credentials & { readonly redisOptions?: Credentials })
      | undefined
    return (this.#source.isCluster ? options?.redisOptions : options) ?? {}
  }

  #serialized(): string {
    const { username, password, sentinelUsername, sentinelPassword } = this.#current()
    return JSON.stringify([username, password, sentinelUsername, sentinelPassword])
  }
}
