import { Page, type PageImage } from './page.ts'
import { PageContent } from './page-content.ts'
import type { PageMemory } from './page-memory.ts'
import type { PageLocation, PageOwner } from './page-store.ts'
import type { Sharing } from './sharing.ts'

/** Number of pages to read ahead. */
const PAGES_AHEAD = 2

/** The pages of a backlog, ordered by sequence number. A gap between two pages holds only settled messages. */
export class PageList {
  readonly #memory: PageMemory
  readonly #owner: PageOwner
  readonly #pages: Page[] = []

  constructor(memory: PageMemory, owner: PageOwner) {
    this.#memory = memory
    this.#owner = owner
  }

  get last(): Page | undefined {
    return this.#pages[this.#pages.length - 1]
  }

  get lastIndex(): number {
    return this.#pages.length - 1
  }

  at(index: number): Page | undefined {
    return this.#pages[index]
  }

  /** Returns the page of a message, or undefined if that page is fully settled. */
  of(sequence: number): Page | undefined {
    return this.#pages[this.indexOf(sequence)]
  }

  /** Returns the index of a message's page, or -1 if that page is fully settled. */
  indexOf(sequence: number): number {
    let low = 0
    let high = this.#pages.length - 1
    while (low <= high) {
      const middle = (low + high) >>> 1
      const page = this.#pages[middle]!
      if (sequence < page.first) high = middle - 1
      else if (sequence >= page.end) low = middle + 1
      else return middle
    }
    return -1
  }

  /** Returns the first page that has this or a later message. */
  firstFrom(sequence: number): Page | undefined {
    return this.of(sequence) ?? this.#pages.find((page) => page.end > sequence)
  }

  from(index: number): readonly Page[] {
    return this.#pages.slice(index)
  }

  /** Returns the page to append a message to: the last one, or a new one. `reading` is the index of the head page. */
  pageFor(bytes: number, sequence: number, reading: number): Page {
    const last = this.#pages[this.#pages.length - 1]
    if (last?.canAppend(bytes, sequence)) return last
    const page = new Page(new PageContent(this.#memory, this.#owner), sequence)
    this.#pages.push(page)
    // Evict the page just filled, since it is needed last, unless it is the head page or the one after it.
    const isFar = this.#pages.length - 2 > reading + 1
    if (last !== undefined && isFar) this.evictIfTight(last)
    return page
  }

  /** Adds a page for a single message that is shared with other queues. It replaces an empty last page. */
  share(sharing: Sharing, message: Uint8Array, sequence: number, expiresMs: number): void {
    if (this.last?.unsettled === 0) this.remove(this.lastIndex)
    const content = sharing.content ?? this.#contentOf(new Uint8Array(message), sharing)
    this.#pages.push(new Page(content, sequence, 1, expiresMs))
  }

  /** Appends a page from a snapshot. */
  restore(image: PageImage): Page {
    const { sharing, content } = image
    const page = Page.of(sharing?.content ?? this.#contentOf(content, sharing), image)
    this.#pages.push(page)
    return page
  }

  /**
   * Reads ahead of the page at `index`. Must not be called during log replay, when pages can refer to files that were
   * already deleted with their messages.
   */
  loadAfter(index: number): void {
    for (let ahead = 1; ahead <= PAGES_AHEAD; ahead++) {
      const content = this.#pages[index + ahead]?.content
      if (content && this.#memory.mayReadAhead(content.length)) content.load()
    }
  }

  /** Evicts a page that this backlog will not need soon, if memory is tight and no other queue shares it. */
  evictIfTight({ content }: Page): void {
    if (!content.isShared && this.#memory.isTight(this.#owner)) content.unload()
  }

  remove(index: number): void {
    for (const page of this.#pages.splice(index, 1)) page.content.release()
  }

  free(): void {
    for (const page of this.#pages.splice(0)) page.content.release()
  }

  #contentOf(present: Uint8Array | PageLocation, sharing: Sharing | undefined): PageContent {
    const content = new PageContent(this.#memory, this.#owner, sharing !== undefined, present)
    if (sharing) sharing.content = content
    return content
  }
}
