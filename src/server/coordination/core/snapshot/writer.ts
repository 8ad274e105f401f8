import { ByteWriter } from '../../../../platform/bytes/index.ts'
import type { SnapshotCursor } from '../../../../protocols/consensus/index.ts'
import { aclList, idList } from '../../../../protocols/zookeeper/index.ts'
import type { AclList, FrozenState, Node, SessionState } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinationState } from '../state.ts'
import { RECORD, SNAPSHOT_MAGIC, SNAPSHOT_VERSION } from './format.ts'

/**
 * Size at which a chunk is closed. A chunk is checksummed and loaded whole, and a few small deletes can save any amount
 * of data.
 */
const FULL_CHUNK_BYTES = 64 * 1024

/**
 * Writes the state as of this object's creation, a chunk at a time, while the state keeps changing. A record that is
 * about to change is written first (see `Freeze`).
 */
export class SnapshotWriter implements SnapshotCursor, FrozenState {
  readonly #state: CoordinationState
  readonly #generation: number
  readonly #sessions: Iterator<SessionState>
  readonly #nodes: Iterator<Node>
  readonly #acls = new Map<AclList, number>()
  /** Closed chunks, which precede `#pending`. */
  readonly #full: Uint8Array[] = []
  #pending = new ByteWriter(4096)
  /** The buffer of the chunk that was returned last. */
  #handedOut = new ByteWriter(4096)
  /** Counts of the frozen state. The live state has changed by the time the end record is written. */
  readonly #counts: { readonly nodes: number; readonly sessions: number; readonly digest: number }
  #phase: 'sessions' | 'nodes' | 'done' = 'sessions'

  constructor(state: CoordinationState) {
    this.#state = state
    state.freeze.begin(this)
    this.#generation = state.freeze.generation
    this.#sessions = state.sessions.all()
    this.#nodes = state.tree.nodes()
    this.#counts = { nodes: state.tree.size, sessions: state.sessions.size, digest: state.digest() }
    this.#writeHeader()
  }

  next(bytes: number): Uint8Array | undefined {
    while (this.#full.length === 0 && this.#pending.length < bytes && this.#phase !== 'done') this.#advance()
    if (this.#full.length > 0) return this.#full.shift()
    if (this.#pending.length === 0) return undefined
    const full = this.#pending
    this.#pending = this.#handedOut
    this.#handedOut = full
    this.#pending.reset()
    return full.view()
  }

  close(): void {
    this.#phase = 'done'
    this.#full.length = 0
    this.#pending.reset()
    this.#state.freeze.end(this)
  }

  saveNode(node: Node): void {
    if (node.frozen === this.#generation) return
    node.frozen = this.#generation
    const { owner } = node
    if (owner !== undefined) this.saveSession(owner)
    const acl = this.#aclNumber(node.acl)
    const writer = this.#recordWriter()
    writer.uint8(RECORD.NODE)
    node.writePath(writer)
    writer.uint32(acl)
    writer.int32(node.creates)
    const { expiry } = node
    writer.boolean(expiry !== undefined)
    if (expiry !== undefined) {
      writer.counter(expiry.ttlMs)
      writer.counter(expiry.writtenLeaseMs)
    }
    writer.int32(node.imageBytes)
    node.writeImage(writer)
  }

  saveSession(session: SessionState): void {
    if (session.frozen === this.#generation) return
    session.frozen = this.#generation
    const writer = this.#recordWriter()
    writer.uint8(RECORD.SESSION)
    writer.uint32(session.idHigh)
    writer.uint32(session.idLow)
    writer.bytes(session.password)
    writer.int32(session.timeoutMs)
    writer.counter(session.generation)
    writer.counter(session.nextNumber)
    writer.counter(session.lastIndex)
    writer.counter(session.lastLeaseMs)
    idList.write(writer, session.identities)
  }

  /** Returns the writer for the next record. */
  #recordWriter(): ByteWriter {
    if (this.#pending.length >= FULL_CHUNK_BYTES) this.#full.push(this.#pending.copyAndReset())
    return this.#pending
  }

  #advance(): void {
    if (this.#phase === 'sessions') {
      const { done, value } = this.#sessions.next()
      if (done) this.#phase = 'nodes'
      else this.saveSession(value)
    } else {
      const { done, value } = this.#nodes.next()
      if (done) this.#writeEnd()
      else this.saveNode(value)
    }
  }

  #aclNumber(acl: AclList): number {
    const known = this.#acls.get(acl)
    if (known !== undefined) return known
    const number = this.#acls.size
    this.#acls.set(acl, number)
    this.#pending.uint8(RECORD.ACL)
    aclList.write(this.#pending, acl.entries)
    return number
  }

  #writeHeader(): void {
    const writer = this.#pending
    writer.uint8(RECORD.HEADER)
    writer.uint32(SNAPSHOT_MAGIC)
    writer.uint8(SNAPSHOT_VERSION)
    writer.uint32(this.#state.zxid.epoch)
    writer.uint32(this.#state.zxid.counter)
  }

  #writeEnd(): void {
    this.#phase = 'done'
    this.#state.freeze.end(this)
    const writer = this.#pending
    writer.uint8(RECORD.END)
    writer.counter(this.#counts.nodes)
    writer.counter(this.#counts.sessions)
    writer.uint32(this.#counts.digest)
  }
}
