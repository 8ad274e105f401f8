import type { LockDriver, LockEngine, LockSession } from '../session/lock-session.ts'

/** A lock engine that loads its driver for the first session, so that a process loads the code of no other engine. */
export class LazyEngine implements LockEngine {
  readonly url: string
  readonly rewritesQueues: boolean
  readonly #load: () => Promise<LockDriver>
  #driver: Promise<LockDriver> | undefined
  #loaded: LockDriver | undefined

  constructor(
    url: string,
    load: () => Promise<LockDriver>,
    { rewritesQueues = false }: Pick<LockEngine, 'rewritesQueues'> = {},
  ) {
    this.url = url
    this.rewritesQueues = rewritesQueues
    this.#load = load
  }

  get problem(): Error | undefined {
    return this.#loaded?.problem
  }

  async open(ttlMs: number): Promise<LockSession> {
    this.#driver ??= this.#load()
    this.#loaded = await this.#driver
    return await this.#loaded.open(ttlMs)
  }

  awaitsPrimary(error: unknown): boolean {
    return this.#loaded?.awaitsPrimary?.(error) ?? false
  }

  async close(): Promise<void> {
    // A failure to load has already been reported to the caller of the lock.
    const driver = await this.#driver?.catch(() => undefined)
    await driver?.close()
  }
}
