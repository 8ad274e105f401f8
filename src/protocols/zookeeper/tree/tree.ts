import { assert } from '../../../platform/base/index.ts'
import { ByteWriter } from '../../../platform/bytes/index.ts'
import { parentPath, RESERVED_PATHS } from '../path.ts'
import type { SessionState } from '../session.ts'
import type { Stamp } from '../stamp.ts'
import { OPEN_ACL, READ_ACL } from '../wire/acl.ts'
import { STAT_BYTES } from '../wire/stat.ts'
import { ZXID_ZERO, type Zxid } from '../zxid.ts'
import { type AclList, AclTable } from './acl-table.ts'
import type { Freeze } from './freeze.ts'
import { LISTING_BYTES_MAX, Listings } from './listings.ts'
import { type ExpiryPolicy, imageBytesOf, Node, type NodeContext } from './node.ts'
import { FIELD, NodeTable } from './node-table.ts'
import { type SavedNode, UndoLog } from './undo-log.ts'

export const CONFIG_PATH = '/zookeeper/config'
const GENESIS: Stamp = { zxid: ZXID_ZERO, wallMs: 0, leaseMs: 0 }
const NO_DATA = new Uint8Array(0)

/** The lifetime of a new node. Empty for a persistent one. */
export interface Lifetime {
  /** The session that owns an ephemeral node. */
  readonly owner?: SessionState
  /** See `ExpiryPolicy`. */
  readonly ttlMs?: number
}

/** A node read from a snapshot. */
export interface LoadedNode {
  readonly path: string
  readonly acl: AclList
  readonly creates: number
  readonly expiry: ExpiryPolicy | undefined
  readonly image: Uint8Array
}

/**
 * The znode tree: all nodes by path, the owners of the ephemeral ones, and the digest. Its methods do not validate; the
 * operations do. Changes between `begin` and `commit` can be rolled back.
 */
export class Tree {
  readonly acls: AclTable
  readonly #table: NodeTable
  /** Containers and TTL nodes. */
  readonly #expiring = new Map<number, ExpiryPolicy>()
  readonly #context: NodeContext
  readonly #freeze: Freeze
  #digest = 0
  readonly #oldStats = new ByteWriter(0)
  #undo: UndoLog | undefined
  /** The last deleted node, or 0. Its record is freed later, because the deleting operation still reads it. */
  #deleted = 0
  readonly #listings = new Listings()
  /** Cached descendant counts, valid until any node is created or deleted. */
  readonly #counts = new Map<number, number>()
  /** Nodes that were loaded before their parent, by the parent's path. */
  readonly #orphans = new Map<string, number[]>()

  constructor(freeze: Freeze, sessions: NodeContext['sessions'], seed: number) {
    this.acls = new AclTable(seed)
    this.#table = new NodeTable(seed)
    this.#freeze = freeze
    this.#context = { table: this.#table, acls: this.acls, sessions, expiring: this.#expiring }
  }

  /** Creates the nodes that a new server starts with. */
  createReservedNodes(): void {
    for (const path of RESERVED_PATHS) {
      const node = this.#make(path, NO_DATA, GENESIS, undefined)
      this.#insert(node, this.acls.intern(path === CONFIG_PATH ? READ_ACL : OPEN_ACL), undefined)
      // ZooKeeper's own has aversion -1 from the start.
      if (path === CONFIG_PATH) node.resetAclVersion()
      this.#rehash(node)
      if (path === '/') continue
      const parent = this.get(parentPath(path)!)!
      this.#table.link(node.id, parent.id)
      this.#childrenChanged(parent, GENESIS)
    }
  }

  /** Records a restore from a backup as a write to `/zookeeper/config`. */
  markRestored(stamp: Stamp): void {
    this.setData(this.get(CONFIG_PATH)!, NO_DATA, stamp)
  }

  /**
   * Replaces the data of the nodes whose path matches, after a restore. Their versions skip far ahead, so that a
   * conditional write with a version from the lost cluster fails.
   */
  rewriteRestored(
    paths: RegExp,
    rewrite: (path: string, data: Uint8Array) => Uint8Array,
    stamp: Stamp,
  ): void {
    for (const node of this.nodes()) {
      if (!paths.test(node.path)) continue
      this.setData(node, rewrite(node.path, node.copyData()), stamp)
      node.skipVersions(2 ** 28)
      this.#rehash(node)
    }
  }

  /**
   * True if a restore followed `seen`. Any node may then be older than it was at `seen`, which its own zxids do not
   * show.
   */
  wasRestoredAfter(seen: Zxid): boolean {
    return this.get(CONFIG_PATH)!.changedAfter(seen)
  }

  get(path: string): Node | undefined {
    const full = path === '' ? '/' : path
    const id = this.#table.find(full)
    return id === 0 ? undefined : new Node(this.#context, id, full)
  }

  get size(): number {
    return this.#table.size
  }

  /** The memory of all nodes and their ACLs. */
  get bytes(): number {
    return this.#table.bytes + this.acls.bytes
  }

  /** Sum of the hashes of all nodes. */
  get digest(): number {
    return this.#digest
  }

  /** Iterates in no order. Nodes created meanwhile may be skipped. */
  *nodes(): Generator<Node> {
    for (let id = 1; id < this.#table.idsEnd; id++)
      if (id !== this.#deleted && this.#table.isInUse(id)) yield new Node(this.#context, id)
  }

  /** Iterates over the containers and TTL nodes, including those created meanwhile. */
  *expiringNodes(): Generator<Node> {
    for (const id of this.#expiring.keys()) yield new Node(this.#context, id)
  }

  parentOf(node: Node): Node {
    assert(node.path !== '/', 'the root has no parent')
    return new Node(this.#context, this.#table.get(node.id, FIELD.PARENT))
  }

  /** The encoded names of the children. Cached, because lists are read far more often than they change. */
  listing(node: Node): Uint8Array {
    let listing = this.#listings.of(node.id)
    if (listing === undefined) {
      listing = this.#table.listing(node.id)
      this.#listings.keep(node.id, listing)
    }
    return listing
  }

  /** False if the encoded names of the children exceed `bytesMax`. */
  isListable(node: Node, bytesMax: number = LISTING_BYTES_MAX): boolean {
    const bytes = this.#listings.lengthOf(node.id) ?? this.#table.listingBytes(node.id)
    if (bytes > bytesMax) this.#listings.keepLength(node.id, bytes)
    return bytes <= bytesMax
  }

  /** The number of descendants. Cached, because the request is small and counting a large tree is slow. */
  countBelow(node: Node): number {
    let count = this.#counts.get(node.id)
    if (count === undefined) {
      count = this.#table.countBelow(node.id)
      this.#counts.set(node.id, count)
    }
    return count
  }

  create(
    path: string,
    parent: Node,
    data: Uint8Array | null,
    acl: AclList,
    { owner, ttlMs }: Lifetime,
    stamp: Stamp,
  ): Node {
    this.#willChange(parent)
    const node = this.#make(path, data, stamp, owner)
    this.#insert(node, acl, ttlMs === undefined ? undefined : { ttlMs, writtenLeaseMs: stamp.leaseMs })
    this.#table.link(node.id, parent.id)
    parent.childCreated()
    this.#childrenChanged(parent, stamp)
    this.#undo?.note(node, true)
    return node
  }

  delete(node: Node, stamp: Stamp): void {
    assert(node.childCount === 0, `${node.path} has no children when it is deleted`)
    this.#releaseDeleted()
    const parent = this.parentOf(node)
    this.#willChange(parent)
    this.#freeze.beforeNodeChanges(node)
    this.#undo?.note(node, false)
    this.#remove(node)
    this.#childrenChanged(parent, stamp)
    if (this.#undo === undefined) this.#deleted = node.id
  }

  setData(node: Node, data: Uint8Array | null, stamp: Stamp): void {
    this.#willChange(node)
    const saved = this.#undo?.save(node)
    const old = node.replaceData(data, stamp, saved !== undefined && saved.address === undefined)
    if (old !== undefined) saved!.address = old
    const expiry = this.#expiring.get(node.id)
    if (expiry) expiry.writtenLeaseMs = stamp.leaseMs
    this.#rehash(node)
  }

  setAcl(node: Node, acl: AclList): void {
    this.#willChange(node)
    this.#giveAcl(node, acl)
    node.aclReplaced()
    this.#rehash(node)
  }

  /** Starts a transaction that can be rolled back. */
  begin(): void {
    assert(this.#undo === undefined, 'one transaction at a time')
    this.#releaseDeleted()
    this.#undo = new UndoLog(this.#oldStats)
    this.acls.transaction(true)
  }

  commit(): void {
    const { steps, savedNodes: saved } = this.#endTransaction()
    for (const { address } of saved.values()) if (address !== undefined) this.#table.forget(address)
    for (const { node, isNew } of steps) if (!isNew) this.#table.release(node.id)
  }

  /** Reverts all changes since `begin`. */
  rollback(): void {
    const { steps, savedNodes: saved } = this.#endTransaction()
    for (const { node, isNew, acl, expiry } of steps.reverse()) {
      if (isNew) {
        const own = saved.get(node.id)
        if (own?.address !== undefined) this.#table.forget(own.address)
        saved.delete(node.id)
        this.#remove(node)
        this.#table.release(node.id)
      } else {
        this.#insert(node, acl, expiry)
        this.#table.link(node.id, this.#table.get(node.id, FIELD.PARENT))
      }
    }
    for (const [id, before] of saved) this.#restore(new Node(this.#context, id), before)
  }

  /**
   * Adds a node from a snapshot; children may precede their parents. Returns false if it is inconsistent or a
   * duplicate.
   */
  load({ path, acl, creates, expiry, image }: LoadedNode): boolean {
    if (this.#table.find(path) !== 0) return false
    const node = new Node(this.#context, this.#table.make(path, image.length), path)
    if (!node.beginAs(image)) return false
    this.#table.set(node.id, FIELD.CREATES, creates)
    this.#insert(node, acl, expiry)
    if (path !== '/') this.#adopt(node.id, parentPath(path) || '/')
    if (this.#orphans.size === 0) return true
    for (const child of this.#orphans.get(path) ?? []) this.#table.link(child, node.id)
    this.#orphans.delete(path)
    return true
  }

  /** The path of a node that was not loaded, though its children were. */
  get missing(): string | undefined {
    const [path] = this.#orphans.keys()
    return path
  }

  #adopt(id: number, path: string): void {
    const parent = this.#table.find(path)
    if (parent !== 0) this.#table.link(id, parent)
    else if (!this.#orphans.get(path)?.push(id)) this.#orphans.set(path, [id])
  }

  #make(path: string, data: Uint8Array | null, stamp: Stamp, owner: SessionState | undefined): Node {
    assert(this.#table.find(path) === 0, `${path} does not exist before it is created`)
    this.#releaseDeleted()
    const node = new Node(this.#context, this.#table.make(path, imageBytesOf(data)), path)
    node.begin(data, stamp, owner)
    return node
  }

  /** The caller links the node to its parent. */
  #insert(node: Node, acl: AclList, expiry: ExpiryPolicy | undefined): void {
    node.frozen = this.#freeze.generation
    this.#table.add(node.id)
    this.acls.retain(acl)
    this.#table.set(node.id, FIELD.ACL, acl.number)
    node.owner?.ephemerals.add(node.path)
    if (expiry) this.#expiring.set(node.id, expiry)
    this.#table.set(node.id, FIELD.HASH, 0)
    this.#rehash(node)
    this.#forgetCounts()
  }

  /** Also unlinks the node from its parent. Its record is not freed. */
  #remove(node: Node): void {
    const { id, path, owner, acl } = node
    this.#digest = (this.#digest - this.#table.get(id, FIELD.HASH)) >>> 0
    this.#table.remove(id)
    this.#table.unlink(id)
    this.acls.release(acl)
    owner?.ephemerals.delete(path)
    this.#expiring.delete(id)
    this.#listings.forget(id)
    this.#forgetCounts()
  }

  /** Clearing a Map allocates a new table even if it is empty. */
  #forgetCounts(): void {
    if (this.#counts.size > 0) this.#counts.clear()
  }

  #releaseDeleted(): void {
    if (this.#deleted !== 0) this.#table.release(this.#deleted)
    this.#deleted = 0
  }

  #willChange(node: Node): void {
    this.#freeze.beforeNodeChanges(node)
    this.#undo?.save(node)
  }

  #childrenChanged(parent: Node, { zxid }: Stamp): void {
    parent.childrenChanged(zxid)
    this.#listings.forget(parent.id)
    this.#rehash(parent)
  }

  #giveAcl(node: Node, acl: AclList): void {
    const before = node.acl
    this.acls.retain(acl)
    this.#table.set(node.id, FIELD.ACL, acl.number)
    this.acls.release(before)
  }

  #endTransaction(): UndoLog {
    const undo = this.#undo
    assert(undo !== undefined, 'a transaction was begun before it ends')
    this.#undo = undefined
    this.acls.transaction(false)
    return undo
  }

  #restore(node: Node, { address, statAt, creates, acl, writtenLeaseMs }: SavedNode): void {
    if (address !== undefined) this.#table.restore(node.id, address)
    this.#giveAcl(node, acl)
    this.#table.set(node.id, FIELD.CREATES, creates)
    node.restoreStat(this.#oldStats.view(statAt).subarray(0, STAT_BYTES))
    const expiry = this.#expiring.get(node.id)
    if (expiry && writtenLeaseMs !== undefined) expiry.writtenLeaseMs = writtenLeaseMs
    this.#listings.forget(node.id)
    this.#rehash(node)
  }

  #rehash(node: Node): void {
    const hash = node.computeHash()
    this.#digest = (this.#digest - this.#table.get(node.id, FIELD.HASH) + hash) >>> 0
    this.#table.set(node.id, FIELD.HASH, hash)
  }
}
