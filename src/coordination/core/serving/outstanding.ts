import type { ResolvedServerOptions } from './options.ts'

/** A connection that can be kept from sending more. */
export interface Stallable {
  resumeReading(): void
}

/** Requests that wait. */
interface Load {
  readonly count: number
  readonly bytes: number
}

/**
 * The requests that wait, of all connections. Above the bound whoever sends one more is not read until half of
 * them are answered. That may never be, since requests also wait for clients that take no answers: so whoever
 * has been answered all of its own goes on, with an equal share of the bound.
 */
export class Outstanding {
  readonly #options: ResolvedServerOptions
  readonly #stalled = new Set<Stallable>()
  /** Those of them that go on with their share. */
  readonly #sharing = new Set<Stallable>()
  #count = 0
  #bytes = 0

  constructor(options: ResolvedServerOptions) {
    this.#options = options
  }

  get count(): number {
    return this.#count
  }

  get bytes(): number {
    return this.#bytes
  }

  add(bytes: number): void {
    this.#count++
    this.#bytes += bytes
  }

  remove(count: number, bytes: number): void {
    this.#count -= count
    this.#bytes -= bytes
    if (this.#stalled.size > 0 && this.#below(this, 0.5)) this.#release()
  }

  /** True if the connection must stop reading; `readOn` is called when it may go on. */
  stalls(connection: Stallable, own: Load): boolean {
    if (this.#below(this, 1)) return false
    this.#stalled.add(connection)
    if (own.count === 0) this.#sharing.add(connection)
    return !(this.#sharing.has(connection) && this.#below(own, 1 / this.#stalled.size))
  }

  forget(connection: Stallable): void {
    this.#stalled.delete(connection)
    this.#sharing.delete(connection)
  }

  #below({ count, bytes }: Load, share: number): boolean {
    const { maxOutstanding, maxOutstandingBytes } = this.#options
    return count < maxOutstanding * share && bytes < maxOutstandingBytes * share
  }

  #release(): void {
    const stalled = [...this.#stalled]
    this.#stalled.clear()
    this.#sharing.clear()
    for (const connection of stalled) connection.resumeReading()
  }
}
