/** Longest list of children in a reply. No client accepts more, and building it blocks the server. */
export const LISTING_BYTES_MAX: number = 64 * 2 ** 20
/** Twice the longest list, so that it always fits beside others. */
const KEPT_BYTES_MAX = 2 * LISTING_BYTES_MAX
/** Memory of a cached list in addition to its bytes: a buffer, a view and a map entry. */
const OVERHEAD_BYTES = 512

/**
 * Cache of encoded child lists, by node. Any reader can fill it, on one server only, so it has its own limit and does
 * not count towards the tree's memory, whose limit rejects writes.
 */
export class Listings {
  readonly #kept = new Map<number, Uint8Array>()
  /** Lengths of the lists that were rejected as too long. They are few, because each takes megabytes of the tree. */
  readonly #lengths = new Map<number, number>()
  #bytes = 0

  of(node: number): Uint8Array | undefined {
    return this.#kept.get(node)
  }

  lengthOf(node: number): number | undefined {
    return this.#kept.get(node)?.length ?? this.#lengths.get(node)
  }

  keepLength(node: number, bytes: number): void {
    this.#lengths.set(node, bytes)
  }

  /** Caches the list of a node that has none cached. Above the limit the cache is cleared, and refills on demand. */
  keep(node: number, listing: Uint8Array): void {
    if (this.#bytes + bytesOf(listing) > KEPT_BYTES_MAX) {
      this.#kept.clear()
      this.#bytes = 0
    }
    this.#kept.set(node, listing)
    this.#bytes += bytesOf(listing)
  }

  forget(node: number): void {
    this.#lengths.delete(node)
    const listing = this.#kept.get(node)
    if (listing === undefined) return
    this.#kept.delete(node)
    this.#bytes -= bytesOf(listing)
  }
}

function bytesOf(listing: Uint8Array): number {
  return listing.length + OVERHEAD_BYTES
}
