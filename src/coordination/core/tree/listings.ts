/** No client takes a longer reply, and nobody is served while it is made. */
export const LISTING_BYTES_MAX: number = 64 * 2 ** 20
/** Twice the longest list, so that there is always room for it beside others. */
const KEPT_BYTES_MAX = 2 * LISTING_BYTES_MAX
/** What a list takes beside its bytes: a buffer, a view of it, a place in the table. */
const OVERHEAD_BYTES = 512

/**
 * Names of children as a reply's vector, by node. Whoever may read makes them, on one server: so they are no part of the
 * memory of the tree, which refuses writes, and have a bound of their own.
 */
export class Listings {
  readonly #kept = new Map<number, Uint8Array>()
  /** Of lists that were refused as too long: each stands for MiB of the tree, so they are few. */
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

  /** Of a node that has none. Beyond the bound all others are forgotten: those in use come back. */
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
