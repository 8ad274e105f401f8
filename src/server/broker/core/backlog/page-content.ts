import { assert } from '../../../../platform/base/index.ts'
import { copyBytes, messageBytes, setTime } from '../message.ts'
import type { PageMemory, Resident } from './page-memory.ts'
import type { PageLocation, PageOwner } from './page-store.ts'

/** An empty page releases its buffer if it is larger than this. */
const EMPTY_BYTES_MAX = 4 * 1024

/** The bytes of a page: in memory, on disk, or both. Reference-counted, because several queues can share them. */
export class PageContent implements Resident {
  /** True for a single large message that pages of several queues share. */
  readonly isShared: boolean
  isUsed = true
  readonly #memory: PageMemory
  readonly #owner: PageOwner
  /** One reference per page, and one for a read or write in flight. */
  #references = 0
  #length = 0
  #bytes: Uint8Array | undefined
  #location: PageLocation | undefined
  #isWriting = false
  /** A snapshot may still read the buffer. */
  #isInImage = false
  /** Start offset of each message, built on the first random access. */
  #offsets: Uint32Array | undefined
  #readers: Set<() => void> | undefined

  /** Starts empty, or takes ownership of `present`. */
  constructor(memory: PageMemory, owner: PageOwner, isShared = false, present?: Uint8Array | PageLocation) {
    this.#memory = memory
    this.#owner = owner
    this.isShared = isShared
    if (present instanceof Uint8Array) {
      this.#length = present.length
      this.#keep(present)
    } else if (present !== undefined) {
      memory.store.adopt(present)
      this.#length = present.bytes
      this.#location = present
    }
  }

  get length(): number {
    return this.#length
  }

  /** Undefined while the bytes are only on disk. */
  get bytes(): Uint8Array | undefined {
    return this.#bytes
  }

  /** True if the content may change: it is not shared, not on disk, and not being written. */
  get isOpen(): boolean {
    return this.#location === undefined && !this.#isWriting && !this.isShared
  }

  retain(): void {
    this.#references++
  }

  release(): void {
    if (--this.#references > 0) return
    this.#drop()
    if (this.#location) this.#memory.store.free(this.#location)
  }

  append(message: Uint8Array, start: number, end: number, expiresMs: number): void {
    const at = this.#length
    const length = at + end - start
    if (this.#bytes === undefined || length > this.#bytes.length) this.#grow(length)
    copyBytes(message, start, end, this.#bytes!, at)
    setTime(this.#bytes!, at, expiresMs)
    this.#length = length
    this.isUsed = true
  }

  clear(): void {
    assert(this.isOpen, 'content that is shared or on disk is immutable')
    if (this.#bytes && (this.#isInImage || this.#bytes.length > EMPTY_BYTES_MAX)) this.#drop()
    this.#offsets = undefined
    this.#length = 0
  }

  /** Returns the start offset of message `index` of `count`. The bytes must be in memory. */
  offsetOf(index: number, count: number): number {
    if (this.#offsets === undefined || index >= this.#offsets.length)
      this.#offsets = offsetsIn(this.#bytes!, count)
    return this.#offsets[index]!
  }

  /** Calls `ready` once the bytes are in memory, possibly synchronously, and even if the page is freed meanwhile. */
  load(ready?: () => void): void {
    this.isUsed = true
    if (this.#bytes !== undefined || this.#length === 0) {
      ready?.()
      return
    }
    if (this.#readers === undefined) {
      this.#readers = new Set()
      this.retain()
      this.#memory.read(this.#location!, (bytes) => this.#loaded(bytes))
    }
    if (ready) this.#readers.add(ready)
  }

  unload(): void {
    this.isUsed = false
    if (this.#bytes === undefined || this.#isWriting) return
    if (this.#location !== undefined || this.#length === 0) this.#drop()
    else {
      this.#isWriting = true
      this.retain()
      this.#memory.write(this, this.#owner, this.#bytes, this.#length, (location) => this.#written(location))
    }
  }

  /** Returns an immutable view for a snapshot. All pages that share the content get the same object. */
  image(): Uint8Array | PageLocation {
    if (this.#location) return this.#location
    this.#isInImage = true
    return this.isShared ? this.#bytes! : this.#bytes!.subarray(0, this.#length)
  }

  #loaded(bytes: Uint8Array): void {
    const readers = this.#readers!
    this.#readers = undefined
    this.#keep(bytes)
    // Load again for each reader: an earlier one may have consumed the page and evicted it.
    for (const reader of readers) this.load(reader)
    this.release()
  }

  #written(location: PageLocation): void {
    this.#isWriting = false
    this.#location = location
    if (!this.isUsed) this.#drop()
    this.release()
  }

  #keep(bytes: Uint8Array): void {
    this.#bytes = bytes
    this.#memory.hold(this, this.#owner, bytes)
  }

  #drop(): void {
    if (this.#bytes === undefined) return
    this.#memory.release(this, this.#owner, this.#bytes, !this.#isInImage)
    this.#bytes = undefined
    this.#offsets = undefined
    this.#isInImage = false
  }

  #grow(length: number): void {
    const larger = this.#memory.allocate(length)
    if (this.#bytes) larger.set(this.#bytes.subarray(0, this.#length))
    this.#drop()
    this.#keep(larger)
  }
}

function offsetsIn(bytes: Uint8Array, count: number): Uint32Array {
  const offsets = new Uint32Array(count)
  for (let index = 0, at = 0; index < count; index++) {
    offsets[index] = at
    at += messageBytes(bytes, at)
  }
  return offsets
}
