import { diskOperations } from './disk-operations.ts'
import { HeldLocks } from './folder-lock.ts'

/** Largest direct write. For larger ones, the cost of waking a thread is negligible. */
const BYTES_MAX = 16 * 1024
/** After a direct write that took longer than this, the disk thread does all writes for `SLOW_FOR_MS`. */
const SLOW_MS = 10
const SLOW_FOR_MS = 1_000

/**
 * Durable writes that block the calling thread. They save the round trip to the disk thread, which costs half as much
 * as an fsync, when no other client would be delayed (docs/internals/storage.md).
 */
export class DirectWrites {
  readonly locks: HeldLocks = new HeldLocks()
  readonly #operations = diskOperations(this.locks)
  readonly #mayWait: () => boolean
  #notBeforeMs = 0

  constructor(mayWait: () => boolean) {
    this.#mayWait = mayWait
  }

  isBestFor(bytes: number): boolean {
    return bytes <= BYTES_MAX && this.#mayWait() && performance.now() >= this.#notBeforeMs
  }

  write(descriptor: number, offset: number, bytes: Uint8Array): void {
    const startedMs = performance.now()
    try {
      this.#operations.writeDurably(descriptor, offset, bytes)
    } finally {
      const nowMs = performance.now()
      if (nowMs - startedMs > SLOW_MS) this.#notBeforeMs = nowMs + SLOW_FOR_MS
    }
  }
}
