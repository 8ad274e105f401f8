import { assert } from '../../../platform/base/index.ts'

/** Unit of addresses, so that 31 bits cover 32 GiB. */
const UNIT_BYTES = 16
const UNIT_INTS = UNIT_BYTES / 4
const PAGE_BITS = 14
const IN_PAGE = 2 ** PAGE_BITS - 1
const PAGE_BYTES_MAX = UNIT_BYTES * 2 ** PAGE_BITS
const PAGE_BYTES_MIN = 1024
/** A new page has about this fraction of the heap's size, so a small heap has small pages. */
const PAGES = 16
/** Larger blocks have a page to themselves. */
const SHARED_BYTES_MAX = PAGE_BYTES_MAX / 8
const NO_BLOCK = -1

/** A page of equally sized blocks. */
interface Page {
  readonly number: number
  readonly bytes: Uint8Array
  readonly ints: Int32Array
  readonly blockBytes: number
  /** Number of blocks in use, head of the free list, and number of blocks ever used. */
  used: number
  free: number
  touched: number
}

/**
 * A slab allocator for many small records, which keeps them out of the garbage collector's work. Block sizes are
 * rounded up to size classes, and empty pages are released.
 */
export class ByteHeap {
  readonly #pages: (Page | undefined)[] = []
  readonly #freeNumbers: number[] = []
  /** Pages with free blocks, by block size in units. */
  readonly #pagesWithSpace: (Set<Page> | undefined)[] = []
  #bytes = 0

  /** Total size of all pages. */
  get bytes(): number {
    return this.#bytes
  }

  /** Returns the address of an uninitialized block. */
  allocate(bytes: number): number {
    const blockBytes = blockBytesOf(bytes)
    const available = this.#pagesFor(blockBytes)
    const [known] = available
    const page = known ?? this.#addPage(blockBytes, available)
    let block = page.free
    if (block === NO_BLOCK) block = page.touched++
    else page.free = page.ints[(block * page.blockBytes) / 4]!
    page.used++
    if (page.free === NO_BLOCK && (page.touched + 1) * blockBytes > page.bytes.length) available.delete(page)
    return page.number * 2 ** PAGE_BITS + (block * blockBytes) / UNIT_BYTES
  }

  free(address: number): void {
    const page = this.#pages[address >>> PAGE_BITS]!
    const { blockBytes, ints, number } = page
    const available = this.#pagesFor(blockBytes)
    const at = (address & IN_PAGE) * UNIT_INTS
    assert(page.used > 0, 'a block is freed once')
    ints[at] = page.free
    page.free = (at * 4) / blockBytes
    page.used--
    available.add(page)
    // One empty page is kept, so that a record that is repeatedly created and deleted does not allocate a page each
    // time.
    if (page.used > 0 || (available.size === 1 && blockBytes <= SHARED_BYTES_MAX)) return
    available.delete(page)
    this.#pages[number] = undefined
    this.#freeNumbers.push(number)
    this.#bytes -= page.bytes.length
  }

  /** The page that contains a block, as bytes and as int32 values. */
  bytesAt(address: number): Uint8Array {
    return this.#pages[address >>> PAGE_BITS]!.bytes
  }

  intsAt(address: number): Int32Array {
    return this.#pages[address >>> PAGE_BITS]!.ints
  }

  #pagesFor(blockBytes: number): Set<Page> {
    // All blocks that have a page to themselves are in one list.
    const sizeClass = blockBytes > SHARED_BYTES_MAX ? 0 : blockBytes / UNIT_BYTES
    this.#pagesWithSpace[sizeClass] ??= new Set()
    return this.#pagesWithSpace[sizeClass]
  }

  #addPage(blockBytes: number, available: Set<Page>): Page {
    const wanted = Math.max(PAGE_BYTES_MIN, Math.min(PAGE_BYTES_MAX, this.#bytes / PAGES))
    const blocks = blockBytes > SHARED_BYTES_MAX ? 1 : Math.max(1, Math.floor(wanted / blockBytes))
    const bytes = new Uint8Array(blockBytes * blocks)
    const number = this.#freeNumbers.pop() ?? this.#pages.length
    const ints = new Int32Array(bytes.buffer)
    const page = { number, bytes, ints, blockBytes, used: 0, free: NO_BLOCK, touched: 0 }
    this.#pages[number] = page
    this.#bytes += bytes.length
    available.add(page)
    return page
  }
}

/** Offset of a block in its page, in bytes and in int32 values. */
export function byteOffset(address: number): number {
  return (address & IN_PAGE) * UNIT_BYTES
}

export function intOffset(address: number): number {
  return (address & IN_PAGE) * UNIT_INTS
}

/** The size class for `bytes`. Classes are an eighth apart, so that a block can be reused for similar lengths. */
export function blockBytesOf(bytes: number): number {
  const step = Math.max(UNIT_BYTES, (1 << 28) >> Math.clz32(bytes - 1))
  return (bytes + step - 1) & -step
}
