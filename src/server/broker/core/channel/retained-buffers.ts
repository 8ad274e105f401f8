/** Limit for all channels together: 64 of the largest buffers, or thousands for 1 KiB messages. */
const RETAINED_BYTES_MAX = 8 * 2 ** 20

/** An object that retains a buffer between messages. */
export interface BufferOwner {
  /** Called when the buffer may no longer be retained. */
  evicted(): void
}

/** Limits the total size of the buffers that channels retain for their next message. The oldest are evicted first. */
export class RetainedBuffers {
  readonly #retained = new Map<BufferOwner, number>()
  #totalBytes = 0

  add(owner: BufferOwner, bytes: number): void {
    for (const oldest of this.#retained.keys()) {
      if (this.#totalBytes + bytes <= RETAINED_BYTES_MAX) break
      this.remove(oldest)
      oldest.evicted()
    }
    this.#retained.set(owner, bytes)
    this.#totalBytes += bytes
  }

  remove(owner: BufferOwner): void {
    this.#totalBytes -= this.#retained.get(owner) ?? 0
    this.#retained.delete(owner)
  }
}
