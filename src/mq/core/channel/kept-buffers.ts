/** Limit for all channels together: 64 of the largest buffers, or thousands for 1 KiB messages. */
const KEPT_BYTES_MAX = 8 * 2 ** 20

/** An object that retains a buffer between messages. */
export interface BufferKeeper {
  /** Called when the buffer may no longer be retained. */
  displaced(): void
}

/** Limits the total size of the buffers that channels retain for their next message. The oldest are evicted first. */
export class KeptBuffers {
  readonly #kept = new Map<BufferKeeper, number>()
  #totalBytes = 0

  add(keeper: BufferKeeper, bytes: number): void {
    for (const oldest of this.#kept.keys()) {
      if (this.#totalBytes + bytes <= KEPT_BYTES_MAX) break
      this.remove(oldest)
      oldest.displaced()
    }
    this.#kept.set(keeper, bytes)
    this.#totalBytes += bytes
  }

  remove(keeper: BufferKeeper): void {
    this.#totalBytes -= this.#kept.get(keeper) ?? 0
    this.#kept.delete(keeper)
  }
}
