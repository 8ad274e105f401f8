import { assert } from '../../base/index.ts'

/** Larger writes go as messages: beside their bytes, what a message costs is little. */
const BYTES_MAX = 1 << 20
const HEAD_BYTES = 32

// The head: three words for `Atomics` and where the write goes.
const CALLS = 0
const LENGTH = 1
const DESCRIPTOR = 2
const OFFSET = 2
const EMPTY = -1

/** A durable write as the disk thread sees it; the bytes are shared until it is answered. */
export interface LaneWrite {
  readonly descriptor: number
  readonly offset: number
  readonly bytes: Uint8Array
}

/**
 * Memory that a disk thread shares with the one that asks it. It has room for one durable write, so that a batch
 * crosses without a message and without a new buffer, and it wakes the thread, which sleeps in `sleep` and not in an
 * event loop. A message of 64 KiB costs as much as the sync that it asks for (docs/internals/adr/0005-shared-lane.md).
 */
export class DiskLane {
  readonly memory: SharedArrayBuffer
  readonly #words: Int32Array
  readonly #offset: Float64Array
  readonly #bytes: Uint8Array

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(HEAD_BYTES + BYTES_MAX)) {
    this.memory = memory
    this.#words = new Int32Array(memory, 0, 4)
    this.#offset = new Float64Array(memory, 0, HEAD_BYTES / 8)
    this.#bytes = new Uint8Array(memory, HEAD_BYTES)
    if (Atomics.load(this.#words, CALLS) === 0) Atomics.store(this.#words, LENGTH, EMPTY)
  }

  /** Whether a write of this many bytes can go this way; only while the thread has been asked for nothing else. */
  static fits(bytes: number): boolean {
    return bytes <= BYTES_MAX
  }

  /** Puts a write in; `call` follows. The caller keeps its bytes. */
  put(descriptor: number, offset: number, bytes: Uint8Array): void {
    assert(Atomics.load(this.#words, LENGTH) === EMPTY, 'the write before was taken')
    this.#bytes.set(bytes)
    this.#words[DESCRIPTOR] = descriptor
    this.#offset[OFFSET] = offset
    Atomics.store(this.#words, LENGTH, bytes.length)
  }

  /** Wakes the thread: there is a write or a message. */
  call(): void {
    Atomics.add(this.#words, CALLS, 1)
    Atomics.notify(this.#words, CALLS)
  }

  /** What the thread passes to `sleep`, read before it looks for work: a call in between is not slept through. */
  get calls(): number {
    return Atomics.load(this.#words, CALLS)
  }

  /** The write, once. */
  take(): LaneWrite | undefined {
    const length = Atomics.load(this.#words, LENGTH)
    if (length === EMPTY) return undefined
    Atomics.store(this.#words, LENGTH, EMPTY)
    return {
      descriptor: this.#words[DESCRIPTOR]!,
      offset: this.#offset[OFFSET]!,
      bytes: this.#bytes.subarray(0, length),
    }
  }

  /** Until there is a call after `calls`, or for `ms`. */
  sleep(calls: number, ms: number): void {
    Atomics.wait(this.#words, CALLS, calls, ms)
  }
}
