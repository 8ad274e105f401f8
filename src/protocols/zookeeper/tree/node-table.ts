import { assert } from '../../../platform/base/index.ts'
import { ByteWriter, readText } from '../../../platform/bytes/index.ts'
import { hashText, seededHash } from '../hash.ts'
import { ByteHeap, blockBytesOf, byteOffset, intOffset } from './byte-heap.ts'

/**
 * The int32 header fields of a node's record, which are followed by the path in UTF-8 and the node's image (data and
 * Stat). Records refer to each other by id, which is stable when a record moves. Id 0 means no node.
 */
export const FIELD = {
  PATH_BYTES: 0,
  IMAGE_BYTES: 1,
  PATH_HASH: 2,
  /** Hash of the data and its length. */
  DATA_HASH: 3,
  /** The node's current contribution to the digest. */
  HASH: 4,
  ACL: 5,
  /** Number of children ever created, which numbers sequential nodes. An int32 that wraps around. */
  CREATES: 6,
  /** Snapshot generation; see `Freeze`. */
  FROZEN: 7,
  CHILDREN: 8,
  FIRST_CHILD: 9,
  PARENT: 10,
  /** Siblings in creation order. The first one's PREVIOUS is the last. */
  PREVIOUS: 11,
  NEXT: 12,
  /** Next record in the same hash bucket. */
  CHAINED: 13,
  /** Seeded hash of the path, for this process's index only. */
  BUCKET_HASH: 14,
} as const
const HEAD_INTS = 15
const HEAD_BYTES = HEAD_INTS * 4
const IDS_MIN = 16
const NO_NODE = 0

/**
 * The records of all nodes, by id and by path. Neither garbage collection nor rehashing stalls the server, however
 * large the tree: records are bytes in pages, and the index grows one bucket at a time (linear hashing, Litwin 1980).
 */
export class NodeTable {
  readonly #heap = new ByteHeap()
  /** Record addresses by id. */
  #addresses = new Int32Array(IDS_MIN)
  readonly #freeIds: number[] = []
  #idsEnd = 1
  #size = 0
  /** The first record of each bucket. */
  #buckets = new Int32Array(IDS_MIN)
  #bucketCount = 8
  /** Mask of the hash bits that cover all buckets. */
  #mask = 7
  readonly #scratch = new ByteWriter(256)
  readonly #seed: number

  constructor(seed: number) {
    this.#seed = seed
  }

  get size(): number {
    return this.#size
  }

  /** Exclusive upper bound of the ids. */
  get idsEnd(): number {
    return this.#idsEnd
  }

  /** Memory used, including free blocks. */
  get bytes(): number {
    return this.#heap.bytes + (this.#addresses.length + this.#buckets.length) * 4
  }

  /** Allocates a record with space for an image of `imageBytes`. It is not indexed until `add`. */
  make(path: string, imageBytes: number): number {
    const scratch = this.#scratch
    scratch.reset()
    const pathBytes = scratch.utf8(path)
    const id = this.#freeIds.pop() ?? this.#nextId()
    const address = this.#heap.allocate(HEAD_BYTES + pathBytes + imageBytes)
    this.#addresses[id] = address
    const start = intOffset(address)
    const ints = this.#heap.intsAt(address)
    ints.fill(0, start, start + HEAD_INTS)
    ints[start + FIELD.PATH_BYTES] = pathBytes
    ints[start + FIELD.IMAGE_BYTES] = imageBytes
    ints[start + FIELD.PATH_HASH] = hashText(path)
    ints[start + FIELD.BUCKET_HASH] = seededHash(path, this.#seed)
    this.#heap.bytesAt(address).set(scratch.view(), byteOffset(address) + HEAD_BYTES)
    return id
  }

  /** Frees a record that is no longer indexed. */
  release(id: number): void {
    this.#heap.free(this.#addresses[id]!)
    this.#addresses[id] = NO_ADDRESS
    this.#freeIds.push(id)
  }

  isInUse(id: number): boolean {
    return this.#addresses[id] !== NO_ADDRESS
  }

  get(id: number, field: number): number {
    const address = this.#addresses[id]!
    return this.#heap.intsAt(address)[intOffset(address) + field]!
  }

  set(id: number, field: number, value: number): void {
    const address = this.#addresses[id]!
    this.#heap.intsAt(address)[intOffset(address) + field] = value
  }

  /** The page that holds the record. The image starts at `imageAt(id)`. */
  bytesOf(id: number): Uint8Array {
    return this.#heap.bytesAt(this.#addresses[id]!)
  }

  imageAt(id: number): number {
    return byteOffset(this.#addresses[id]!) + HEAD_BYTES + this.get(id, FIELD.PATH_BYTES)
  }

  endOf(id: number): number {
    const address = this.#addresses[id]!
    const ints = this.#heap.intsAt(address)
    const at = intOffset(address)
    return byteOffset(address) + HEAD_BYTES + ints[at + FIELD.PATH_BYTES]! + ints[at + FIELD.IMAGE_BYTES]!
  }

  pathOf(id: number): string {
    const start = byteOffset(this.#addresses[id]!) + HEAD_BYTES
    return readText(this.bytesOf(id), start, start + this.get(id, FIELD.PATH_BYTES))
  }

  /**
   * Resizes the record's image, keeping its last `tailBytes`; the other bytes are undefined afterwards. With
   * `keepsOld`, returns the address of the old record, for `restore` or `forget`.
   */
  resize(id: number, imageBytes: number, tailBytes: number, keepsOld: boolean): number | undefined {
    const before = this.#addresses[id]!
    const start = byteOffset(before)
    const end = this.endOf(id)
    const ownBytes = HEAD_BYTES + this.get(id, FIELD.PATH_BYTES)
    const bytes = ownBytes + imageBytes
    const stays = !keepsOld && blockBytesOf(end - start) === blockBytesOf(bytes)
    const address = stays ? before : this.#heap.allocate(bytes)
    const from = this.#heap.bytesAt(before)
    const to = this.#heap.bytesAt(address)
    if (!stays) copy(from, start, start + ownBytes, to, byteOffset(address))
    copy(from, end - tailBytes, end, to, byteOffset(address) + bytes - tailBytes)
    this.#addresses[id] = address
    if (!stays && !keepsOld) this.#heap.free(before)
    this.set(id, FIELD.IMAGE_BYTES, imageBytes)
    return keepsOld ? before : undefined
  }

  /** Reverts the record to the old path and image at `address`, keeping its current links and other header fields. */
  restore(id: number, address: number): void {
    const present = this.#addresses[id]!
    if (present === address) return
    const [from, to] = [intOffset(present), intOffset(address)]
    const ints = this.#heap.intsAt(present)
    const old = this.#heap.intsAt(address)
    for (let field: number = FIELD.HASH; field < HEAD_INTS; field++) old[to + field] = ints[from + field]!
    this.#heap.free(present)
    this.#addresses[id] = address
  }

  /** Frees an old record that `resize` kept. */
  forget(address: number): void {
    this.#heap.free(address)
  }

  find(path: string): number {
    const hash = seededHash(path, this.#seed)
    let id = this.#buckets[this.#bucketOf(hash)]!
    while (id !== NO_NODE && (this.get(id, FIELD.BUCKET_HASH) !== hash || !this.#hasPath(id, path)))
      id = this.get(id, FIELD.CHAINED)
    return id
  }

  /** Adds the record to the path index. */
  add(id: number): void {
    this.#size++
    if (this.#size > this.#bucketCount) this.#split()
    this.#chain(id)
  }

  /** Removes the record from the path index. */
  remove(id: number): void {
    const bucket = this.#bucketOf(this.get(id, FIELD.BUCKET_HASH))
    const next = this.get(id, FIELD.CHAINED)
    let before = this.#buckets[bucket]!
    this.#size--
    if (before === id) {
      this.#buckets[bucket] = next
      return
    }
    while (this.get(before, FIELD.CHAINED) !== id) before = this.get(before, FIELD.CHAINED)
    this.set(before, FIELD.CHAINED, next)
  }

  /** Appends a child to its parent's list. */
  link(id: number, parent: number): void {
    const first = this.get(parent, FIELD.FIRST_CHILD)
    this.set(id, FIELD.PARENT, parent)
    this.set(id, FIELD.NEXT, NO_NODE)
    if (first === NO_NODE) {
      this.set(parent, FIELD.FIRST_CHILD, id)
      this.set(id, FIELD.PREVIOUS, id)
    } else {
      const last = this.get(first, FIELD.PREVIOUS)
      this.set(last, FIELD.NEXT, id)
      this.set(id, FIELD.PREVIOUS, last)
      this.set(first, FIELD.PREVIOUS, id)
    }
    this.set(parent, FIELD.CHILDREN, this.get(parent, FIELD.CHILDREN) + 1)
  }

  unlink(id: number): void {
    const parent = this.get(id, FIELD.PARENT)
    const previous = this.get(id, FIELD.PREVIOUS)
    const next = this.get(id, FIELD.NEXT)
    const first = this.get(parent, FIELD.FIRST_CHILD)
    if (id === first) this.set(parent, FIELD.FIRST_CHILD, next)
    else this.set(previous, FIELD.NEXT, next)
    const follower = next === NO_NODE ? first : next
    this.set(follower, FIELD.PREVIOUS, previous)
    this.set(parent, FIELD.CHILDREN, this.get(parent, FIELD.CHILDREN) - 1)
  }

  /** The length of `listing`. */
  listingBytes(parent: number): number {
    const nameAt = this.#nameAt(parent)
    let bytes = 4
    for (let id = this.get(parent, FIELD.FIRST_CHILD); id !== NO_NODE; id = this.get(id, FIELD.NEXT))
      bytes += 4 + this.get(id, FIELD.PATH_BYTES) - nameAt
    return bytes
  }

  /** The encoded names of the children: an int32 count, then an int32 length and the bytes of each name. */
  listing(parent: number): Uint8Array {
    const first = this.get(parent, FIELD.FIRST_CHILD)
    const nameAt = this.#nameAt(parent)
    const writer = new ByteWriter(this.listingBytes(parent))
    writer.int32(this.get(parent, FIELD.CHILDREN))
    for (let id = first; id !== NO_NODE; id = this.get(id, FIELD.NEXT)) this.#writeName(id, nameAt, writer)
    return writer.view()
  }

  /** Counts all descendants. Iterative, because a path may have as many levels as fit in a packet. */
  countBelow(top: number): number {
    let count = 0
    const parents = [top]
    for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
      count += this.get(parent, FIELD.CHILDREN)
      for (let id = this.get(parent, FIELD.FIRST_CHILD); id !== NO_NODE; id = this.get(id, FIELD.NEXT))
        if (this.get(id, FIELD.CHILDREN) > 0) parents.push(id)
    }
    return count
  }

  /** Offset of a child's name in its path. */
  #nameAt(parent: number): number {
    const parentBytes = this.get(parent, FIELD.PATH_BYTES)
    // The root ends with its slash.
    return parentBytes === 1 ? 1 : parentBytes + 1
  }

  #writeName(id: number, nameAt: number, writer: ByteWriter): void {
    const start = byteOffset(this.#addresses[id]!) + HEAD_BYTES
    const pathBytes = this.get(id, FIELD.PATH_BYTES)
    assert(pathBytes > nameAt, 'a path is longer than that of its parent')
    writer.int32(pathBytes - nameAt)
    writer.range(this.bytesOf(id), start + nameAt, start + pathBytes)
  }

  #nextId(): number {
    const id = this.#idsEnd++
    if (id === this.#addresses.length) this.#addresses = larger(this.#addresses)
    return id
  }

  #bucketOf(hash: number): number {
    const bucket = hash & this.#mask
    return bucket < this.#bucketCount ? bucket : hash & (this.#mask >>> 1)
  }

  #chain(id: number): void {
    const bucket = this.#bucketOf(this.get(id, FIELD.BUCKET_HASH))
    this.set(id, FIELD.CHAINED, this.#buckets[bucket]!)
    this.#buckets[bucket] = id
  }

  /** Adds one bucket and moves its share of the records from the bucket that it splits. */
  #split(): void {
    const added = this.#bucketCount++
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1
    if (added === this.#buckets.length) this.#buckets = larger(this.#buckets)
    const shared = added & (this.#mask >>> 1)
    let id = this.#buckets[shared]!
    this.#buckets[shared] = NO_NODE
    while (id !== NO_NODE) {
      const next = this.get(id, FIELD.CHAINED)
      this.#chain(id)
      id = next
    }
  }

  #hasPath(id: number, path: string): boolean {
    const { length } = path
    const bytes = this.bytesOf(id)
    const start = byteOffset(this.#addresses[id]!) + HEAD_BYTES
    let at = this.get(id, FIELD.PATH_BYTES) === length ? 0 : length
    while (at < length && bytes[start + at] === path.charCodeAt(at) && bytes[start + at]! < 0x80) at++
    // Fast path: the path is nearly always ASCII, and equal because the hashes are.
    return (at === length && length === this.get(id, FIELD.PATH_BYTES)) || this.pathOf(id) === path
  }
}

const NO_ADDRESS = -1

function copy(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  if (from === to) to.copyWithin(at, start, end)
  else to.set(from.subarray(start, end), at)
}

function larger(list: Int32Array<ArrayBuffer>): Int32Array<ArrayBuffer> {
  const grown = new Int32Array(list.length * 2)
  grown.set(list)
  return grown
}
