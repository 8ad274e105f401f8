import { assert } from '../../../../platform/base/index.ts'
import { bodyBytes, messageBytes } from '../message.ts'
import { type Page, type PageImage, UNKNOWN_EXPIRY_MS } from './page.ts'
import { PageList } from './page-list.ts'
import type { PageMemory } from './page-memory.ts'
import type { PageOwner } from './page-store.ts'
import { RequeuedMessages } from './requeued-messages.ts'
import type { Sharing } from './sharing.ts'

/** The state of a backlog in a snapshot. */
export interface BacklogImage {
  /** Sequence number of the next message. */
  readonly end: number
  readonly pages: readonly PageImage[]
  /** Delivery counts of requeued messages, as flat pairs: sequence, count. */
  readonly returns: readonly number[]
  /** Body sizes as flat pairs: sequence, bytes. Empty unless the queue has a byte limit; see `measure` for gaps. */
  readonly sizes: readonly number[]
}

/**
 * The messages of one priority of a queue, in FIFO order, with sequence numbers from 1. Messages are appended at the
 * tail, taken from the head, and settled in any order. A requeued message keeps its original position. Ready messages
 * need no object each: they are bytes in pages, which can be written to disk.
 *
 * `peek` finds the next message and exposes it in `bytes`, `start`, `sequence` and `isRedelivered`; `take` advances
 * past it.
 */
export class Backlog {
  bytes: Uint8Array = NOTHING
  start = 0
  sequence = 0
  isRedelivered = false
  /** Expiry time of the peeked message; 0 for never. If the message is on disk, a lower bound. */
  expiresMs = 0
  /** Called when a page that `peek` had to wait for is in memory. */
  readonly #loaded: () => void
  readonly #pages: PageList
  /** Page index, byte offset and sequence number of the first message that was never taken. */
  #pageIndex = 0
  #offset = 0
  #cursor = 1
  #end = 1
  /** Requeued messages, all of which precede the cursor. */
  readonly #requeued = new RequeuedMessages()
  /** Body size of each unsettled message; tracked only if the queue has a byte limit. */
  #sizes: Map<number, number> | undefined
  /** The sequence number from which `measure` continues, and whether it waits for a page. */
  #measuredUpTo = 1
  #isMeasuring = false
  #ready = 0
  #readyBytes = 0
  #unsettled = 0
  #isPeeked = false
  /** Messages below this sequence number have been offered to consumers. */
  #offeredUpTo = 1
  /** Messages below this sequence number were recovered at start-up and may have been delivered before. */
  #recoveredUpTo = 0

  /** `isMeasured` enables `readyBytes`, which costs memory per message. */
  constructor(memory: PageMemory, owner: PageOwner, isMeasured: boolean, loaded: () => void) {
    this.#pages = new PageList(memory, owner)
    this.#sizes = isMeasured ? new Map() : undefined
    this.#loaded = loaded
  }

  /** True if the peeked message has never been offered to a consumer. */
  get isNew(): boolean {
    return this.sequence >= this.#offeredUpTo
  }

  /** Number of messages that are ready for delivery. */
  get ready(): number {
    return this.#ready
  }

  /** Total body size of the ready messages. */
  get readyBytes(): number {
    return this.#readyBytes
  }

  /** Number of ready and unacknowledged messages. */
  get unsettled(): number {
    return this.#unsettled
  }

  /** Sequence number from which no message was ever delivered. */
  get undeliveredFrom(): number {
    return Math.max(this.#cursor, this.#recoveredUpTo)
  }

  /** Sequence number of the next appended message. */
  get end(): number {
    return this.#end
  }

  /** Returns the size of the pages that have unsettled messages. It needs no read from disk. */
  pageBytes(): number {
    return this.#pages.from(0).reduce((sum, page) => sum + (page.unsettled > 0 ? page.content.length : 0), 0)
  }

  /** Enables or disables `readyBytes`. The present messages count only once `measure` has read them. */
  setMeasured(isMeasured: boolean): void {
    if (isMeasured === (this.#sizes !== undefined)) return
    this.#sizes = isMeasured ? new Map() : undefined
    this.#readyBytes = 0
    this.#measuredUpTo = 1
  }

  /**
   * Reads the body sizes in one more page of the messages that are older than the byte limit, and then calls `loaded`. Like
   * any read, it must not be called during log replay.
   */
  measure(): void {
    const sizes = this.#sizes
    if (sizes === undefined || sizes.size === this.#unsettled || this.#isMeasuring) return
    const page = this.#pages.firstFrom(this.#measuredUpTo)
    if (page === undefined) return

    this.#isMeasuring = true
    page.content.load(() => {
      this.#isMeasuring = false
      // The byte limit or the page may be gone by now.
      if (sizes === this.#sizes && this.#pages.of(page.first) === page) this.#measurePage(page, sizes)
      this.#loaded()
    })
  }

  /** Appends the message in [start, end). `expiresMs` is its expiry time, or 0 for never. */
  append(message: Uint8Array, start: number, end: number, expiresMs: number, sharing?: Sharing): void {
    if (sharing) this.#pages.share(sharing, message.subarray(start, end), this.#end, expiresMs)
    else this.#pages.pageFor(end - start, this.#end, this.#pageIndex).append(message, start, end, expiresMs)
    if (this.#sizes !== undefined) {
      this.#sizes.set(this.#end, bodyBytes(message, start))
      this.#readyBytes += this.#sizeOf(this.#end)
    }
    this.#end++
    this.#ready++
    this.#unsettled++
    // The page's buffer may have been reallocated.
    this.#isPeeked = false
  }

  /**
   * Exposes the next message. Returns false if there is none, or if it is on disk; `loaded` is then called once it is
   * in memory.
   */
  peek(): boolean {
    if (this.peekInMemory()) return true
    if (this.#ready > 0) this.whenLoaded(this.#loaded)
    return false
  }

  /** Like `peek`, but never reads from disk. */
  peekInMemory(): boolean {
    this.#isPeeked = false
    for (;;) {
      const sequence = this.#requeued.lowest
      if (sequence === undefined) return this.#ready > 0 && this.#peekCursor()
      const page = this.#pages.of(sequence)
      if (page !== undefined && !page.isSettled(sequence)) return this.#peekAt(page, sequence)
      this.#requeued.takeLowest()
      this.#ready--
    }
  }

  /** Drops the reference to the peeked message, which would keep the buffer of an evicted page alive. */
  releasePeeked(): void {
    this.bytes = NOTHING
    this.#isPeeked = false
  }

  /** Marks all messages as offered to consumers. Returns true if new messages are still ready. */
  markOffered(): boolean {
    const hadNew = this.#ready > 0 && this.#offeredUpTo < this.#end
    this.#offeredUpTo = this.#end
    return hadNew
  }

  /** Advances past the peeked message, which stays exposed. */
  take(): void {
    assert(this.#isPeeked, 'take() follows a successful peek()')
    this.#ready--
    this.#readyBytes -= this.#sizeOf(this.sequence)
    this.#isPeeked = false
    if (this.sequence < this.#cursor) this.#requeued.takeLowest()
    else {
      if (this.#offset === 0) this.#pages.loadAfter(this.#pageIndex)
      this.#advance()
    }
  }

  /** Takes all ready messages without reading them, and reports their sequence ranges. */
  takeAll(taken: (first: number, count: number) => void): void {
    for (const sequence of this.#requeued.takeAll()) taken(sequence, 1)
    for (const page of this.#pages.from(this.#pageIndex)) {
      let first = Math.max(this.#cursor, page.first)
      for (let sequence = first; sequence <= page.end; sequence++) {
        if (sequence < page.end && !page.isSettled(sequence)) continue
        if (sequence > first) taken(first, sequence - first)
        first = sequence + 1
      }
    }
    this.#pageIndex = Math.max(0, this.#pages.lastIndex)
    this.#offset = this.#pages.last?.content.length ?? 0
    this.#cursor = this.#end
    this.#ready = 0
    this.#readyBytes = 0
    this.#isPeeked = false
  }

  /** Puts a taken message back at its original position, unless it is settled. */
  requeue(sequence: number): void {
    if (this.#pages.of(sequence)?.isSettled(sequence) !== false) return
    this.#requeued.add(sequence)
    this.#ready++
    this.#readyBytes += this.#sizeOf(sequence)
    this.#isPeeked = false
  }

  /**
   * Sets a message's delivery count. It never decreases, because a log entry can be applied after further redeliveries.
   */
  setDeliveryCount(sequence: number, times: number): void {
    if (this.#pages.of(sequence)?.isSettled(sequence) === false)
      this.#requeued.setTimes(sequence, Math.max(times, this.deliveryCountOf(sequence)))
  }

  deliveryCountOf(sequence: number): number {
    return this.#requeued.timesOf(sequence)
  }

  /** Removes a message for good. Returns false if it was already settled. */
  settle(sequence: number): boolean {
    const index = this.#pages.indexOf(sequence)
    const page = this.#pages.at(index)
    if (!page?.settle(sequence)) return false
    this.#unsettled--
    this.#requeued.forget(sequence)
    if (sequence >= this.#cursor) {
      // The message was delivered by another node or an earlier process, so it still counts as ready here.
      this.#ready--
      this.#readyBytes -= this.#sizeOf(sequence)
      this.#isPeeked = false
    }
    this.#sizes?.delete(sequence)
    if (page.unsettled === 0) this.#freePage(index, page)
    return true
  }

  /** Calls `use` with an unsettled message, as soon as its page is in memory. */
  read(sequence: number, use: (bytes: Uint8Array, start: number) => void): void {
    const page = this.#pages.of(sequence)
    assert(page, `message ${sequence} is not settled`)
    page.content.load(() => use(page.content.bytes!, page.offsetOf(sequence)))
  }

  /** Calls `ready` once the page of the next message is in memory. */
  whenLoaded(ready: () => void): void {
    const { lowest } = this.#requeued
    const page = lowest === undefined ? this.#pages.at(this.#pageIndex) : this.#pages.of(lowest)
    if (page) page.content.load(ready)
    else ready()
  }

  /** Discards all messages and frees their pages. */
  free(): void {
    this.#pages.free()
    this.#requeued.clear()
    this.#pageIndex = 0
    this.#cursor = this.#end
    this.#offset = 0
    this.#sizes?.clear()
    this.#ready = 0
    this.#readyBytes = 0
    this.#unsettled = 0
    this.#isPeeked = false
  }

  image(): BacklogImage {
    const pages = this.#pages.from(0).filter((page) => page.unsettled > 0)
    // Spreading and flattening a map of a million messages would stall the server for longer than an election timeout.
    const sizes: number[] = []
    for (const [sequence, bytes] of this.#sizes ?? []) sizes.push(sequence, bytes)
    return {
      end: this.#end,
      pages: pages.map((page) => page.image()),
      returns: this.#requeued.times(),
      sizes,
    }
  }

  /** Loads a snapshot. All its unsettled messages become ready. */
  restore({ end, pages, returns, sizes }: BacklogImage): void {
    for (const image of pages) this.#unsettled += this.#pages.restore(image).unsettled
    this.#ready = this.#unsettled
    this.#end = end
    this.#cursor = this.#pages.at(0)?.first ?? end
    for (let i = 0; i < returns.length; i += 2) this.#requeued.setTimes(returns[i]!, returns[i + 1]!)
    for (let i = 0; i < sizes.length; i += 2) {
      this.#sizes?.set(sizes[i]!, sizes[i + 1]!)
      this.#readyBytes += sizes[i + 1]!
    }
  }

  /** Marks all current messages as redelivered. */
  markRecovered(): void {
    this.#recoveredUpTo = this.#end
    this.#offeredUpTo = this.#end
    this.#isPeeked = false
  }

  /** Clears the redelivered flag from `first` on, as recorded by the previous process at a clean shutdown. */
  markUndelivered(first: number): void {
    this.#recoveredUpTo = Math.min(this.#recoveredUpTo, Math.max(first, this.#cursor))
    this.#isPeeked = false
  }

  #measurePage(page: Page, sizes: Map<number, number>): void {
    const requeued = new Set(page.first < this.#cursor ? this.#requeued.waiting : [])
    for (let sequence = page.first; sequence < page.end; sequence++) {
      if (page.isSettled(sequence) || sizes.has(sequence)) continue
      const bytes = bodyBytes(page.content.bytes!, page.offsetOf(sequence))
      sizes.set(sequence, bytes)
      if (sequence >= this.#cursor || requeued.has(sequence)) this.#readyBytes += bytes
    }
    this.#measuredUpTo = page.end
  }

  #sizeOf(sequence: number): number {
    return this.#sizes?.get(sequence) ?? 0
  }

  #peekCursor(): boolean {
    for (;;) {
      const page = this.#pages.at(this.#pageIndex)
      assert(page, 'there is a page while messages are ready')
      if (this.#cursor >= page.end) this.#leave(page)
      else if (!page.isSettled(this.#cursor)) return this.#peekAt(page, this.#cursor)
      else if (page.content.bytes === undefined) {
        // The next message may be in another page.
        this.#miss(UNKNOWN_EXPIRY_MS)
        return false
      } else {
        this.bytes = page.content.bytes
        this.start = this.#offset
        this.#advance()
      }
    }
  }

  #peekAt(page: Page, sequence: number): boolean {
    const { bytes } = page.content
    if (bytes === undefined) {
      // If this message was the last one peeked, its exact expiry time is still known.
      if (sequence !== this.sequence) this.#miss(page.expiresMs)
      return false
    }
    const isRequeued = sequence < this.#cursor
    page.content.isUsed = true
    this.bytes = bytes
    this.start = isRequeued ? page.offsetOf(sequence) : this.#offset
    this.sequence = sequence
    this.expiresMs = page.expiryAt(this.start)
    this.isRedelivered = isRequeued || sequence < this.#recoveredUpTo
    this.#isPeeked = true
    return true
  }

  /** Records that the next message is on disk and does not expire before `expiresMs`. */
  #miss(expiresMs: number): void {
    this.sequence = 0
    this.expiresMs = expiresMs
  }

  /** Moves the cursor past the exposed message. */
  #advance(): void {
    this.#offset += messageBytes(this.bytes, this.start)
    this.#cursor++
  }

  #leave(page: Page): void {
    this.#pageIndex++
    this.#enter()
    // The page is now needed only if one of its messages is requeued.
    this.#pages.evictIfTight(page)
  }

  /** Moves the cursor to the start of the current page. */
  #enter(): void {
    this.#offset = 0
    this.#cursor = this.#pages.at(this.#pageIndex)?.first ?? this.#end
  }

  /** Frees a fully settled page. An open last page is reused instead. */
  #freePage(index: number, page: Page): void {
    if (index === this.#pages.lastIndex && page.content.isOpen) page.restart(this.#end)
    else this.#pages.remove(index)
    if (index < this.#pageIndex) this.#pageIndex--
    else if (index === this.#pageIndex) this.#enter()
  }
}

const NOTHING = new Uint8Array(0)
