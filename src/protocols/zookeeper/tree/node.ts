import { type ByteWriter, crc32 } from '../../../platform/bytes/index.ts'
import { mix, mixCounter } from '../hash.ts'
import type { SessionState } from '../session.ts'
import type { Stamp } from '../stamp.ts'
import { STAT_BYTES, STAT_OFFSET } from '../wire/stat.ts'
import type { Zxid } from '../zxid.ts'
import type { AclList, AclTable } from './acl-table.ts'
import { FIELD, type NodeTable } from './node-table.ts'

/** Size of the data length at the start of an image. */
const LENGTH_BYTES = 4

/** The expiry rule of a container or TTL node. */
export interface ExpiryPolicy {
  /**
   * For a TTL node, the time without a write after which it expires, in ms. 0 for a container, which expires once its
   * last child is deleted.
   */
  readonly ttlMs: number
  /** Replicated time of the creation or the last write. Only used for TTL nodes. */
  writtenLeaseMs: number
}

/** The node table and the other tables that nodes refer to. */
export interface NodeContext {
  readonly table: NodeTable
  readonly acls: AclTable
  readonly sessions: { get(high: number, low: number): SessionState | undefined }
  /** By node id. */
  readonly expiring: ReadonlyMap<number, ExpiryPolicy>
}

/**
 * A short-lived view of one node's record. The data and Stat are stored as the body of a getData reply (int32 length,
 * data, Stat), called the image, so that a read is one copy.
 */
export class Node {
  readonly id: number
  readonly #context: NodeContext
  readonly #table: NodeTable
  #path: string | undefined

  constructor(context: NodeContext, id: number, path?: string) {
    this.#context = context
    this.#table = context.table
    this.id = id
    this.#path = path
  }

  get path(): string {
    this.#path ??= this.#table.pathOf(this.id)
    return this.#path
  }

  get acl(): AclList {
    return this.#context.acls.at(this.#table.get(this.id, FIELD.ACL))
  }

  /** The session that owns an ephemeral node. */
  get owner(): SessionState | undefined {
    if (!this.#isOwned()) return undefined
    const high = this.#get(STAT_OFFSET.EPHEMERAL_OWNER) >>> 0
    return this.#context.sessions.get(high, this.#get(STAT_OFFSET.EPHEMERAL_OWNER + 4) >>> 0)
  }

  get expiry(): ExpiryPolicy | undefined {
    return this.#context.expiring.get(this.id)
  }

  get creates(): number {
    return this.#table.get(this.id, FIELD.CREATES)
  }

  get childCount(): number {
    return this.#table.get(this.id, FIELD.CHILDREN)
  }

  /** Snapshot generation; see `Freeze`. */
  get frozen(): number {
    return this.#table.get(this.id, FIELD.FROZEN)
  }

  set frozen(generation: number) {
    this.#table.set(this.id, FIELD.FROZEN, generation)
  }

  get version(): number {
    return this.#get(STAT_OFFSET.VERSION)
  }

  get aversion(): number {
    return this.#get(STAT_OFFSET.AVERSION)
  }

  /** True if this container or TTL node has expired at the given replicated time. */
  isDue(leaseMs: number): boolean {
    const { expiry } = this
    if (expiry === undefined || this.childCount > 0) return false
    const { ttlMs, writtenLeaseMs } = expiry
    return ttlMs === 0 ? this.creates !== 0 : leaseMs - writtenLeaseMs > ttlMs
  }

  /** True if the data changed after `zxid`. */
  changedAfter(zxid: Zxid): boolean {
    return this.#after(STAT_OFFSET.MZXID, zxid)
  }

  /** True if a child was created or deleted after `zxid`. */
  childrenChangedAfter(zxid: Zxid): boolean {
    return this.#after(STAT_OFFSET.PZXID, zxid)
  }

  get imageBytes(): number {
    return this.#table.get(this.id, FIELD.IMAGE_BYTES)
  }

  /** Writes the path as a Jute string. */
  writePath(writer: ByteWriter): void {
    const [bytes, end] = [this.#table.get(this.id, FIELD.PATH_BYTES), this.#table.imageAt(this.id)]
    writer.int32(bytes)
    writer.range(this.#table.bytesOf(this.id), end - bytes, end)
  }

  writeImage(writer: ByteWriter): void {
    const at = this.#table.imageAt(this.id)
    writer.range(this.#table.bytesOf(this.id), at, at + this.imageBytes)
  }

  writeStat(writer: ByteWriter): void {
    const at = this.#statAt()
    writer.range(this.#table.bytesOf(this.id), at, at + STAT_BYTES)
  }

  /** Initializes the image of a new node. */
  begin(data: Uint8Array | null, { zxid, wallMs }: Stamp, owner: SessionState | undefined): void {
    const bytes = this.#table.bytesOf(this.id)
    this.#putData(data)
    const statAt = this.#statAt()
    bytes.fill(0, statAt, statAt + STAT_BYTES)
    putZxid(bytes, statAt + STAT_OFFSET.CZXID, zxid)
    putZxid(bytes, statAt + STAT_OFFSET.MZXID, zxid)
    putZxid(bytes, statAt + STAT_OFFSET.PZXID, zxid)
    putMilliseconds(bytes, statAt + STAT_OFFSET.CTIME, wallMs)
    putMilliseconds(bytes, statAt + STAT_OFFSET.MTIME, wallMs)
    this.#put(STAT_OFFSET.DATA_LENGTH, data?.length ?? 0)
    if (owner === undefined) return
    this.#put(STAT_OFFSET.EPHEMERAL_OWNER, owner.idHigh)
    this.#put(STAT_OFFSET.EPHEMERAL_OWNER + 4, owner.idLow)
  }

  /**
   * Initializes the node from a snapshot's image. Returns false if the image is inconsistent or its owner is unknown.
   */
  beginAs(image: Uint8Array): boolean {
    if (image.length < LENGTH_BYTES + STAT_BYTES) return false
    const bytes = this.#table.bytesOf(this.id)
    const at = this.#table.imageAt(this.id)
    bytes.set(image, at)
    const length = getInt32(bytes, at)
    if ((length === -1 ? 0 : length) !== image.length - LENGTH_BYTES - STAT_BYTES) return false
    this.#hashData()
    return this.owner !== undefined || !this.#isOwned()
  }

  /** With `keepsOld`, returns the address of the old record, for a rollback. */
  replaceData(data: Uint8Array | null, { zxid, wallMs }: Stamp, keepsOld: boolean): number | undefined {
    const imageBytes = imageBytesOf(data)
    const moves = keepsOld || imageBytes !== this.imageBytes
    const old = moves ? this.#table.resize(this.id, imageBytes, STAT_BYTES, keepsOld) : undefined
    const bytes = this.#table.bytesOf(this.id)
    const statAt = this.#statAt()
    this.#putData(data)
    putZxid(bytes, statAt + STAT_OFFSET.MZXID, zxid)
    putMilliseconds(bytes, statAt + STAT_OFFSET.MTIME, wallMs)
    putInt32(bytes, statAt + STAT_OFFSET.VERSION, nextVersion(getInt32(bytes, statAt + STAT_OFFSET.VERSION)))
    putInt32(bytes, statAt + STAT_OFFSET.DATA_LENGTH, data?.length ?? 0)
    return old
  }

  /** A copy of the data; empty for null. */
  copyData(): Uint8Array {
    return this.#table.bytesOf(this.id).slice(this.#table.imageAt(this.id) + LENGTH_BYTES, this.#statAt())
  }

  skipVersions(count: number): void {
    this.#put(STAT_OFFSET.VERSION, (this.version + count) | 0)
  }

  aclReplaced(): void {
    this.#put(STAT_OFFSET.AVERSION, nextVersion(this.aversion))
  }

  resetAclVersion(): void {
    this.#put(STAT_OFFSET.AVERSION, -1)
  }

  /** Counts a created child. `childrenChanged` must follow. */
  childCreated(): void {
    this.#table.set(this.id, FIELD.CREATES, (this.creates + 1) | 0)
  }

  childrenChanged(zxid: Zxid): void {
    this.#put(STAT_OFFSET.CVERSION, 2 * this.creates - this.childCount)
    this.#put(STAT_OFFSET.NUM_CHILDREN, this.childCount)
    putZxid(this.#table.bytesOf(this.id), this.#statAt() + STAT_OFFSET.PZXID, zxid)
  }

  /** The data is not hashed again, because a small request can touch a megabyte. The old record has the old hash. */
  restoreStat(stat: Uint8Array): void {
    this.#table.bytesOf(this.id).set(stat, this.#statAt())
  }

  /** The node's contribution to the digest: path, data, Stat, creates, ACL and expiry rule. */
  computeHash(): number {
    const [table, id, statAt] = [this.#table, this.id, this.#statAt()]
    const dataHash = table.get(id, FIELD.DATA_HASH) >>> 0
    const statHash = crc32(table.bytesOf(id), statAt, statAt + STAT_BYTES, dataHash)
    const hash = mix(mix(mix(table.get(id, FIELD.PATH_HASH), statHash), this.creates), this.acl.hash)
    const { expiry } = this
    if (expiry === undefined) return hash
    return mixCounter(mixCounter(hash, expiry.ttlMs), expiry.writtenLeaseMs)
  }

  #isOwned(): boolean {
    return (this.#get(STAT_OFFSET.EPHEMERAL_OWNER) | this.#get(STAT_OFFSET.EPHEMERAL_OWNER + 4)) !== 0
  }

  #statAt(): number {
    return this.#table.endOf(this.id) - STAT_BYTES
  }

  #putData(data: Uint8Array | null): void {
    const bytes = this.#table.bytesOf(this.id)
    const at = this.#table.imageAt(this.id)
    putInt32(bytes, at, data === null ? -1 : data.length)
    if (data !== null) bytes.set(data, at + LENGTH_BYTES)
    this.#hashData()
  }

  #hashData(): void {
    const hash = crc32(this.#table.bytesOf(this.id), this.#table.imageAt(this.id), this.#statAt())
    this.#table.set(this.id, FIELD.DATA_HASH, hash)
  }

  #after(offset: number, zxid: Zxid): boolean {
    const epoch = this.#get(offset)
    return epoch > zxid.epoch || (epoch === zxid.epoch && this.#get(offset + 4) >>> 0 > zxid.counter)
  }

  #get(offset: number): number {
    return getInt32(this.#table.bytesOf(this.id), this.#statAt() + offset)
  }

  #put(offset: number, value: number): void {
    putInt32(this.#table.bytesOf(this.id), this.#statAt() + offset, value)
  }
}

/** Size of the image of a node with this data. */
export function imageBytesOf(data: Uint8Array | null): number {
  return LENGTH_BYTES + (data?.length ?? 0) + STAT_BYTES
}

/** -1 means "any version" in a request, so no node ever has it. */
function nextVersion(version: number): number {
  const next = (version + 1) | 0
  return next === -1 ? 0 : next
}

function putZxid(bytes: Uint8Array, at: number, zxid: Zxid): void {
  putInt32(bytes, at, zxid.epoch)
  putInt32(bytes, at + 4, zxid.counter)
}

function putMilliseconds(bytes: Uint8Array, at: number, value: number): void {
  putInt32(bytes, at, Math.floor(value / 0x1_0000_0000))
  putInt32(bytes, at + 4, value >>> 0)
}

function putInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

function getInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
}
