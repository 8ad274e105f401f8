import { assert } from '../../base/index.ts'

/** Largest write in shared memory. Larger ones are sent as messages, whose overhead is then negligible. */
const BYTES_MAX = 1 << 20
const HEAD_BYTES = 32

// Header layout: three 32-bit words, then the file offset as a float. New memory is zeroed, and all zeros mean "no write".
// The constructor must not store anything: the thread runs it at any time, even between a `put` and its `call`.
/** Wake-up counter. Only the caller writes it. It wraps around, and is only compared for equality. */
const CALLS = 0
/** The length of the write plus one. The caller sets it after the other fields, and the thread resets it to `EMPTY`. */
const PENDING = 1
const DESCRIPTOR = 2
const OFFSET = 2
const EMPTY = 0

/** A durable write as the disk thread sees it; the bytes are shared until it is answered. */
export interface SharedWrite {
  readonly descriptor: number
  readonly offset: number
  readonly bytes: Uint8Array
}

/**
 * Memory that a disk thread shares with its caller. It holds one durable write, so that a batch needs no message and no
 * allocation (a message of 64 KiB costs as much as the fsync). It also wakes the thread, which waits in `sleep` instead
 * of an event loop.
 */
export class SharedWriteBuffer {
  readonly memory: SharedArrayBuffer
  readonly #words: Int32Array
  readonly #offset: Float64Array
  readonly #bytes: Uint8Array

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(HEAD_BYTES + BYTES_MAX)) {
    this.memory = memory
    this.#words = new Int32Array(memory, 0, 4)
    this.#offset = new Float64Array(memory, 0, HEAD_BYTES / 8)
    this.#bytes = new Uint8Array(memory, HEAD_BYTES)
  }

  /** True if a write of this size fits. The buffer may be used only while the thread has no other request. */
  static fits(bytes: number): boolean {
    return bytes <= BYTES_MAX
  }

  /** Copies a write into the buffer. `call` must follow. */
  put(descriptor: number, offset: number, bytes: Uint8Array): void {
    assert(Atomics.load(this.#words, PENDING) === EMPTY, 'the write before was taken')
    this.#bytes.set(bytes)
    this.#words[DESCRIPTOR] = descriptor
    this.#offset[OFFSET] = offset
    Atomics.store(this.#words, PENDING, bytes.length + 1)
  }

  /** Wakes the thread: there is a write or a message. */
  call(): void {
    Atomics.add(this.#words, CALLS, 1)
    Atomics.notify(this.#words, CALLS)
  }

  /**
   * Wake-up counter. The thread reads it before it checks for work and passes it to `sleep`, so that it misses no
   * wake-up.
   */
  get calls(): number {
    return Atomics.load(this.#words, CALLS)
  }

  /** Removes and returns the pending write. */
  take(): SharedWrite | undefined {
    const pending = Atomics.load(this.#words, PENDING)
    if (pending === EMPTY) return undefined
    Atomics.store(this.#words, PENDING, EMPTY)
    return {
      descriptor: this.#words[DESCRIPTOR]!,
      offset: this.#offset[OFFSET]!,
      bytes: this.#bytes.subarray(0, pending - 1),
    }
  }

  /** Blocks until the counter differs from `calls`, for at most `ms`. */
  sleep(calls: number, ms: number): void {
    Atomics.wait(this.#words, CALLS, calls, ms)
  }
}
