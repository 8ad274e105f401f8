import type { QueueView } from '../../session/lock-session.ts'
import type { NodeEntry } from './layout.ts'

/** A queue with more entries is long. Listing a shorter one costs less than checking its znodes one by one. */
export const SHORT_QUEUE_MAX = 64

/**
 * An earlier listing of a long queue, which the waiters of a session share. ZooKeeper can only list all children of a znode. But no
 * entry is ever added ahead of another, so a waiter only has to check which of those that were ahead of it still exist.
 */
export class KnownListing {
  #entries: readonly NodeEntry[]
  readonly #exists: (path: string) => Promise<boolean>

  constructor(entries: readonly NodeEntry[], exists: (path: string) => Promise<boolean>) {
    this.#entries = entries
    this.#exists = exists
  }

  /** Returns the current view of an entry of this listing, or undefined if that takes a new listing. */
  async viewOf(id: string): Promise<QueueView | undefined> {
    const known = this.#entries
    const at = known.findIndex((entry) => entry.id === id)
    if (at < 0) return undefined

    // An exclusive entry keeps waiting for as long as its predecessor exists. The first two check all entries anyway.
    if (known[at]!.kind === 'exclusive' && at > 1) {
      const entries = await this.#remaining(known.slice(at - 1, at + 1))
      if (entries.length === 2) return { entries, entriesAhead: at }
    }
    if (at > SHORT_QUEUE_MAX) return undefined

    const entries = await this.#remaining(known.slice(0, at + 1))
    return { entries, entriesAhead: entries.length - 1 }
  }

  /** The server answers in order, so the last entry is checked last. */
  async #remaining(entries: readonly NodeEntry[]): Promise<readonly NodeEntry[]> {
    const found = await Promise.all(entries.map(({ path }) => this.#exists(path)))
    const gone = new Set(entries.filter((_, at) => !found[at]))
    if (gone.size > 0) this.#entries = this.#entries.filter((entry) => !gone.has(entry))
    return entries.filter((entry) => !gone.has(entry))
  }
}
