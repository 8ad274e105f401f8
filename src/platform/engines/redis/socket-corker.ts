import type { RedisClient } from './client.ts'

/** Number of commands after which a batch is sent at once, so that the server works while this process prepares the next. */
const COMMANDS_MAX = 16

interface Corkable {
  cork(): void
  uncork(): void
}

/**
 * Sends the commands of one tick with few system calls, by corking the client's socket. `ioredis` writes each command
 * by itself, which costs more than the rest of a call, in this process and in the server. The order of commands does not change.
 */
export class SocketCorker {
  #corked: Corkable | undefined
  #commands = 0

  /** Call it before a command is issued. It has no effect on a `Cluster`, which has no single socket. */
  hold(client: RedisClient): void {
    const { stream } = client as { readonly stream?: Partial<Corkable> }
    if (stream !== this.#corked || this.#commands === COMMANDS_MAX) this.#release()
    this.#commands++
    if (this.#corked || !stream?.cork) return
    stream.cork()
    this.#corked = stream as Corkable
    process.nextTick(this.#release)
  }

  readonly #release = (): void => {
    const corked = this.#corked
    this.#corked = undefined
    this.#commands = 0
    corked?.uncork()
  }
}
