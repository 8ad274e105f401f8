import { assert } from '../../../../platform/base/index.ts'
import { timeOf } from '../message.ts'
import type { PageContent } from './page-content.ts'
import { PAGE_BYTES_MAX } from './page-memory.ts'
import type { PageLocation } from './page-store.ts'
import { SettledSet } from './settled-set.ts'
import type { Sharing } from './sharing.ts'

/** An expiry time in the past, which forces the page to be read to find the real one. */
export const UNKNOWN_EXPIRY_MS = 1

/** The state of a page in a snapshot. */
export interface PageImage {
  readonly first: number
  readonly count: number
  /** Ranges of settled messages, as flat pairs: index, count. */
  readonly settled: readonly number[]
  /** Earliest expiry time of its messages; 0 if none expires. */
  readonly expiresMs: number
  /** The bytes, or their location on disk. */
  readonly content: Uint8Array | PageLocation
  /** Set if other queues can share the content. Pages restored with the same object share it. */
  readonly sharing: Sharing | undefined
}

/**
 * A run of consecutive messages of a backlog, typically about a thousand. This metadata stays in memory even while the
 * content is on disk. The page is freed once all its messages are settled.
 */
export class Page {
  readonly content: PageContent
  readonly #settled = new SettledSet()
  #first: number
  #count: number
  #unsettled: number
  #expiresMs: number

  constructor(content: PageContent, first: number, count = 0, expiresMs = 0) {
    this.content = content
    this.#first = first
    this.#count = count
    this.#unsettled = count
    this.#expiresMs = expiresMs
    content.retain()
  }

  static of(content: PageContent, { first, count, settled, expiresMs }: PageImage): Page {
    const page = new Page(content, first, count, expiresMs)
    for (let i = 0; i < settled.length; i += 2)
      for (let n = 0; n < settled[i + 1]!; n++) page.settle(first + settled[i]! + n)
    return page
  }

  /** Sequence number of the first message. */
  get first(): number {
    return this.#first
  }

  /** Sequence number after the last message. */
  get end(): number {
    return this.#first + this.#count
  }

  get unsettled(): number {
    return this.#unsettled
  }

  /** Earliest expiry time of its messages; 0 if none expires. */
  get expiresMs(): number {
    return Math.floor(this.#expiresMs)
  }

  /** True if the message can be appended here. Its sequence number may not be consecutive if later pages were freed. */
  canAppend(bytes: number, sequence: number): boolean {
    if (this.#count === 0) return true
    return this.content.isOpen && sequence === this.end && this.content.length + bytes <= PAGE_BYTES_MAX
  }

  append(message: Uint8Array, start: number, end: number, expiresMs: number): void {
    this.content.append(message, start, end, expiresMs)
    if (expiresMs > 0 && (this.#expiresMs === 0 || expiresMs < this.#expiresMs)) this.#expiresMs = expiresMs
    this.#count++
    this.#unsettled++
  }

  isSettled(sequence: number): boolean {
    return this.#settled.has(sequence - this.#first)
  }

  /** Returns false if the message was already settled. */
  settle(sequence: number): boolean {
    assert(sequence >= this.#first && sequence < this.end, 'a message is settled in its page')
    if (!this.#settled.add(sequence - this.#first)) return false
    this.#unsettled--
    return true
  }

  /** Returns the start offset of a message. The page must be in memory. */
  offsetOf(sequence: number): number {
    return this.content.offsetOf(sequence - this.#first, this.#count)
  }

  /** Returns the expiry time of the message at `offset`. A shared message has its own expiry time in each queue. */
  expiryAt(offset: number): number {
    return this.content.isShared ? this.expiresMs : timeOf(this.content.bytes!, offset)
  }

  /** Resets a fully settled page for reuse. Its content must be open. */
  restart(first: number): void {
    this.content.clear()
    this.#settled.clear()
    this.#first = first
    this.#count = 0
    this.#unsettled = 0
    this.#expiresMs = 0
  }

  /** Returns an immutable copy of the state for a snapshot. */
  image(): PageImage {
    return {
      first: this.#first,
      count: this.#count,
      settled: this.#settled.ranges(this.#count),
      expiresMs: this.expiresMs,
      content: this.content.image(),
      sharing: this.content.isShared ? {} : undefined,
    }
  }
}
