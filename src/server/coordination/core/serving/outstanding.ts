/** A connection whose reading can be paused. */
export interface Stallable {
  resumeReading(): void
}

/** Number and bytes of pending requests. */
interface Load {
  readonly count: number
  readonly bytes: number
}

/** Limit on the pending requests of all connections. More bytes would only wait in the replica's queue instead. */
const TOTAL_MAX: Load = { count: 10_000, bytes: 16 * 1024 * 1024 }
/** Limit on the pending requests of one connection, above which the server stops reading from it. */
export const CONNECTION_MAX: Load = { count: 1_000, bytes: 4 * 1024 * 1024 }

/**
 * Backpressure over the pending requests of all connections. Above the limit, a connection that sends another request
 * is paused until the total falls to half. That may never happen if some clients do not read their replies, so a
 * connection with no pending requests of its own continues with an equal share of the limit.
 */
export class Outstanding {
  readonly #stalled = new Set<Stallable>()
  /** The stalled connections that continue with their share. */
  readonly #sharing = new Set<Stallable>()
  #count = 0
  #bytes = 0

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

  /** Returns true if the connection must pause. `resumeReading` is called when it may continue. */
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
    return count < TOTAL_MAX.count * share && bytes < TOTAL_MAX.bytes * share
  }

  #release(): void {
    const stalled = [...this.#stalled]
    this.#stalled.clear()
    this.#sharing.clear()
    for (const connection of stalled) connection.resumeReading()
  }
}
