import type { PageLocation, PageOwner, PageStore } from './page-store.ts'

/** Maximum page size. A larger message gets a page of its own. */
export const PAGE_BYTES_MAX: number = 128 * 1024
/** Buffer sizes through which a page grows: a nearly empty queue stays small, and a busy one rarely copies. */
const SIZES: readonly number[] = [512, 4 * 1024, 32 * 1024, PAGE_BYTES_MAX]
/** Number of pooled buffers per size. Allocating a buffer costs more than filling it. */
const SPARE_MAX = 32
/** Eviction stops at this fraction of the budget, which leaves busy queues space to grow. */
const TRIMMED_SHARE = 3 / 4

/** A page's content while it is in memory. */
export interface Resident {
  /** Reference bit of the CLOCK algorithm: set on each use; `trim` clears it and skips the page once. */
  isUsed: boolean
  /** Evicts the page: calls `release`, or `write` if it is not on disk yet. */
  unload(): void
}

/** The page cache: one memory budget for the messages of all queues, with the excess paged to disk. */
export class PageMemory {
  readonly store: PageStore
  readonly #budgetBytes: number
  /** Called when `trim` has work to do, and when memory is no longer exhausted. */
  readonly #changed: () => void
  readonly #spare: readonly Uint8Array[][] = SIZES.map(() => [])
  /** Resident pages in eviction order, without those being written. */
  readonly #residents = new Set<Resident>()
  /** FIFO queue of reads that wait for memory, at most one per page. */
  readonly #reads: { readonly location: PageLocation; readonly done: (bytes: Uint8Array) => void }[] = []
  #heldBytes = 0
  /** The portion of `#heldBytes` that is being written. */
  #writingBytes = 0
  #readingBytes = 0

  constructor(store: PageStore, budgetBytes: number, changed: () => void) {
    this.store = store
    this.#changed = changed
    this.#budgetBytes = budgetBytes
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** True above twice the budget, which means that publishers are faster than the disk. */
  get isExhausted(): boolean {
    return this.#heldBytes > 2 * this.#budgetBytes
  }

  /**
   * True if a backlog holds more memory than remains free, and so should evict pages. A single backlog can therefore
   * use half of the budget, and there is always space for another.
   */
  isTight(owner: PageOwner): boolean {
    return owner.heldBytes > this.#budgetBytes - this.#heldBytes
  }

  /** True if a page of this size can be read ahead without evicting pages that are needed now. */
  mayReadAhead(bytes: number): boolean {
    return this.#reads.length === 0 && this.#hasCapacity && bytes <= this.#budgetBytes * (1 - TRIMMED_SHARE)
  }

  /** Returns a buffer of at least `bytes`, not necessarily zeroed. */
  allocate(bytes: number): Uint8Array {
    const size = SIZES.findIndex((one) => one >= bytes)
    return this.#spare[size]?.pop() ?? new Uint8Array(SIZES[size] ?? bytes)
  }

  hold(resident: Resident, owner: PageOwner, buffer: Uint8Array): void {
    this.#residents.add(resident)
    this.#count(owner, buffer.length)
  }

  /** `reusable` means that nothing else refers to the buffer, so it can be pooled. */
  release(resident: Resident, owner: PageOwner, buffer: Uint8Array, reusable: boolean): void {
    this.#residents.delete(resident)
    this.#count(owner, -buffer.length)
    const spare = this.#spare[SIZES.indexOf(buffer.length)]
    if (reusable && spare !== undefined && spare.length < SPARE_MAX) spare.push(buffer)
  }

  /** Writes the first `length` bytes of a resident buffer, which must stay resident until `done`. */
  write(
    resident: Resident,
    owner: PageOwner,
    buffer: Uint8Array,
    length: number,
    done: (location: PageLocation) => void,
  ): void {
    this.#residents.delete(resident)
    this.#writingBytes += buffer.length
    this.store.write(owner, buffer.subarray(0, length), (location) => {
      this.#writingBytes -= buffer.length
      this.#residents.add(resident)
      done(location)
      if (this.#isOverBudget) this.#changed()
    })
  }

  /** Reads a page once memory is available. Thousands of queues may request a page at the same time. */
  read(location: PageLocation, done: (bytes: Uint8Array) => void): void {
    this.#reads.push({ location, done })
    this.#beginReads()
  }

  /**
   * Evicts the least recently used pages of all queues if memory exceeds the budget. Call it at the end of a tick, when
   * no page is in use and every pending reader has been served.
   */
  trim(): void {
    if (this.#isOverBudget)
      for (const resident of this.#residents) {
        if (this.#stayingBytes <= this.#budgetBytes * TRIMMED_SHARE) break
        if (resident.isUsed) this.#skipOnce(resident)
        else resident.unload()
      }
    this.#beginReads()
  }

  get #stayingBytes(): number {
    return this.#heldBytes - this.#writingBytes
  }

  get #isOverBudget(): boolean {
    return this.#stayingBytes > this.#budgetBytes
  }

  /** Pages being written do not count: on a full disk, consumers must still be able to read in order to free space. */
  get #hasCapacity(): boolean {
    return this.#stayingBytes + this.#readingBytes <= this.#budgetBytes
  }

  #skipOnce(resident: Resident): void {
    resident.isUsed = false
    this.#residents.delete(resident)
    this.#residents.add(resident)
  }

  #beginReads(): void {
    while (this.#reads.length > 0 && this.#hasCapacity) {
      const { location, done } = this.#reads.shift()!
      this.#readingBytes += location.bytes
      this.store.read(location, (bytes) => {
        this.#readingBytes -= location.bytes
        done(bytes)
        this.#beginReads()
      })
    }
  }

  #count(owner: PageOwner, bytes: number): void {
    const wasExhausted = this.isExhausted
    owner.heldBytes += bytes
    this.#heldBytes += bytes
    if (this.#isOverBudget || (wasExhausted && !this.isExhausted)) this.#changed()
  }
}
