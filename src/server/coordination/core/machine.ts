import { assert, isFenbuError } from '../../../platform/base/index.ts'
import type { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../../protocols/consensus/index.ts'
import type { ReadContext } from '../../../protocols/zookeeper/index.ts'
import {
  beginReply,
  ERROR_CODE,
  type ErrorCode,
  endReply,
  nextZxid,
  type Zxid,
} from '../../../protocols/zookeeper/index.ts'
import type { Session, Tree } from '../../../protocols/zookeeper/internal.ts'
import { operationByCode } from '../../../protocols/zookeeper/internal.ts'
import { CommandBatch } from './commands.ts'
import { EntryApplier } from './entry-applier.ts'
import type { CoordinationOutput } from './output.ts'
import { SnapshotReader } from './snapshot/reader.ts'
import { SnapshotWriter } from './snapshot/writer.ts'
import { CoordinationState } from './state.ts'

const CLONE_CHUNK_BYTES = 1024 * 1024

/**
 * The coordination state machine: the tree, the sessions and the last zxid, as a function of the applied entries.
 * Entries are built with `CommandBatch`. Reads are answered from it directly, without the log.
 */
export class CoordinationMachine implements ReplicatedStateMachine<CoordinationOutput> {
  readonly level = 1
  readonly #applier: EntryApplier = new EntryApplier()
  readonly #seed: number
  #state: CoordinationState
  #leaseMs = 0

  /** `seed` randomizes the path index and affects no result. Clients must not learn it. */
  constructor(seed = 0) {
    this.#seed = seed
    this.#state = new CoordinationState(seed)
    this.#state.tree.createReservedNodes()
  }

  apply(entry: Entry, out: CoordinationOutput): void {
    this.#leaseMs = entry.leaseMs
    this.#applier.apply(entry, this.#state, out)
  }

  /**
   * Starts a new cluster from a backup, at `entry`. All sessions expire, because their clients have seen state that is
   * lost. The zxid advances even without sessions: a client that has seen a higher zxid gets no response, not even an
   * expiry.
   */
  beginAfterRestore(entry: Entry, out: CoordinationOutput): void {
    this.#state.zxid = nextZxid(this.#state.zxid, entry.epoch)
    this.tree.markRestored({ zxid: this.zxid, wallMs: entry.wallMs, leaseMs: entry.leaseMs })
    const batch = new CommandBatch()
    for (const session of this.sessions()) batch.expire(session, session.lastIndex)
    this.apply({ ...entry, type: 'data', data: batch.take() }, out)
  }

  /**
   * Serves an operation of kind `read` or `watch`: decodes the request after its header from `request` and writes
   * the reply's body. With an error other than OK, drop what was written. A malformed request is `MARSHALLING`.
   */
  read(code: number, request: ByteReader, context: ReadContext, reply: ByteWriter): ErrorCode {
    const operation = operationByCode(code)
    if (operation?.kind !== 'read' && operation?.kind !== 'watch') return ERROR_CODE.UNIMPLEMENTED

    let decoded: unknown
    try {
      decoded = operation.request.read(request)
    } catch (error) {
      if (isFenbuError(error) && error.code.startsWith('BYTES_')) return ERROR_CODE.MARSHALLING
      throw error
    }

    return operation.read(decoded, this.#state.tree, context, reply)
  }

  /**
   * Like `read`, but writes the whole reply frame, with its length and header. A `watch` operation may send events while it
   * runs. They must not go into `writer`, where they would land inside that frame.
   */
  answer(
    xid: number,
    code: number,
    request: ByteReader,
    context: ReadContext,
    writer: ByteWriter,
  ): ErrorCode {
    const at = beginReply(writer, xid, this.#state.zxid)
    const error = this.read(code, request, context, writer)
    endReply(writer, at, error)
    return error
  }

  /** The zxid of the last applied write, which replies to reads and pings carry. */
  get zxid(): Zxid {
    return this.#state.zxid
  }

  /** The replicated time of the last applied entry, in ms. It is 0 until this process has applied an entry. */
  get leaseMs(): number {
    return this.#leaseMs
  }

  get tree(): Tree {
    return this.#state.tree
  }

  session(id: bigint): Session | undefined {
    return this.#state.sessions.find(id)
  }

  sessions(): Iterable<Session> {
    return this.#state.sessions.all()
  }

  get sessionCount(): number {
    return this.#state.sessions.size
  }

  snapshot(): SnapshotCursor {
    assert(!this.#state.freeze.active, 'one snapshot at a time')
    return new SnapshotWriter(this.#state)
  }

  restore(): SnapshotLoader {
    return new SnapshotReader(this.#seed, (state) => {
      this.#state = state
    })
  }

  digest(): number {
    return this.#state.digest()
  }

  /** A key for the explorer's visited states. It has more bits than the digest and is as cheap. */
  fingerprint(): string {
    const { tree, sessions, zxid } = this.#state
    return [tree.digest, tree.size, sessions.digest, sessions.size, zxid.epoch, zxid.counter].join('.')
  }

  /** Returns an independent copy. Must not be called during a snapshot. */
  clone(): CoordinationMachine {
    const copy = new CoordinationMachine(this.#seed)
    const loader = copy.restore()
    const cursor = this.snapshot()

    let chunk = cursor.next(CLONE_CHUNK_BYTES)
    while (chunk !== undefined) {
      loader.add(chunk)
      chunk = cursor.next(CLONE_CHUNK_BYTES)
    }

    loader.finish()
    return copy
  }
}
