import { diskOperations } from './disk-operations.ts'

/** More takes so long that waking a thread does not matter. */
const BYTES_MAX = 16 * 1024
/** After a write that took longer than this the disk is left to its thread for a while. */
const SLOW_MS = 10
const SLOW_FOR_MS = 1_000

/**
 * Durable writes in the thread that asks for them, which does nothing else meanwhile. To wake the disk thread, and to be woken
 * by it, takes half as long as a sync: that is saved where nobody else waits (docs/internals/adr/0114-direct-writes.md).
 */
export class DirectWrites {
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
      diskOperations.writeDurably(descriptor, offset, bytes)
    } finally {
      const nowMs = performance.now()
      if (nowMs - startedMs > SLOW_MS) this.#notBeforeMs = nowMs + SLOW_FOR_MS
    }
  }
}
