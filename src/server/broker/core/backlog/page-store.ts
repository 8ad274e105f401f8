/** The location and checksum of a page on disk. */
export interface PageLocation {
  readonly file: number
  readonly at: number
  readonly bytes: number
  readonly crc: number
}

/** The backlog that pages belong to. Each queue has its own files, which are deleted with its messages. */
export interface PageOwner {
  readonly id: number
  /** True if snapshots can refer to its pages, which must then survive a restart. */
  readonly durable: boolean
  /** Memory used by its pages, maintained by `PageMemory`. */
  heldBytes: number
}

/**
 * Storage for evicted pages. `done` is always called asynchronously. A disk failure stops the broker, and `done` is
 * then never called.
 */
export interface PageStore {
  /** `bytes` must not change until `done`. */
  write(owner: PageOwner, bytes: Uint8Array, done: (location: PageLocation) => void): void
  /** Registers a page that an earlier process wrote and that a snapshot refers to. */
  adopt(location: PageLocation): void
  read(location: PageLocation, done: (bytes: Uint8Array) => void): void
  free(location: PageLocation): void
}
