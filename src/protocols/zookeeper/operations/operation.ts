import type { ByteWriter } from '../../../platform/bytes/index.ts'
import type { Session, SessionState } from '../session.ts'
import type { Stamp } from '../stamp.ts'
import type { Identities } from '../tree/acl-table.ts'
import type { Node } from '../tree/node.ts'
import type { Tree } from '../tree/tree.ts'
import type { WatchKind } from '../watches.ts'
import type { ErrorCode } from '../wire/error-code.ts'
import type { JuteType } from '../wire/jute.ts'
import type { ChangeType, EventType } from '../wire/watch-event.ts'

/**
 * The server's handling of a request. `read` is answered from the local tree; so is `watch`, whose events precede its
 * reply. `write` and `close` go through the log, `sync` waits for the log, and `ping` and `auth` concern only the
 * connection.
 */
export type OperationKind = 'read' | 'watch' | 'write' | 'sync' | 'ping' | 'auth' | 'close'

/** One operation of the ZooKeeper protocol. Its file defines the codec, the server's logic and the client's method. */
export interface Operation<Request, Reply> {
  readonly name: string
  /** The type in a RequestHeader. */
  readonly code: number
  readonly kind: OperationKind
  readonly request: JuteType<Request>
  /** Body of a reply without error. */
  readonly reply: JuteType<Reply>
  /** Codes it may answer with, besides OK and MARSHALLING for a malformed request. */
  readonly errors: readonly ErrorCode[]
  /** Whether it may be part of a multi or of a multiRead. */
  readonly partOf?: 'multi' | 'multiRead'
}

/** The reading connection, with its identities and watches. */
export interface ReadContext {
  readonly session: Session
  /** The `ip` identity, followed by the authenticated ones. */
  readonly identities: Identities
  /** A lower limit for lists of children. A longer list is rejected before it is copied. */
  readonly listingBytesMax?: number
  /** The data of `/zookeeper/config` in a cluster. It comes from the log's members, and is not stored in the tree. */
  ensembleConfig?(): Uint8Array | undefined
  /** `data`: creation, deletion, change of the data; `children`: deletion, change of the list. */
  watch(kind: WatchKind, path: string): void
  isWatched(kind: WatchKind, path: string): boolean
  unwatch(kind: WatchKind, path: string): void
  /** Sends a missed event at once. Only operations of kind `watch` call it. */
  notify(type: EventType, path: string): void
}

export interface ReadOperation<Request, Reply> extends Operation<Request, Reply> {
  readonly kind: 'read' | 'watch'
  /** Writes the reply's body. With an error, what it wrote is dropped by the caller. */
  read(request: Request, tree: Tree, context: ReadContext, reply: ByteWriter): ErrorCode
}

/** One client write while it is applied. */
export interface Transaction extends Stamp {
  readonly tree: Tree
  readonly session: SessionState
  /**
   * Records a change. Watches fire in this order once the whole operation has succeeded. `parent` is given if its list
   * of children changed.
   */
  changed(type: ChangeType, node: Node, parent?: Node): void
  /** Starts recording undo information for `rollback`. Used by multi. */
  begin(): void
  commit(): void
  /** Reverts the changes and discards their events. */
  rollback(): void
}

export interface WriteOperation<Request, Reply> extends Operation<Request, Reply> {
  readonly kind: 'write'
  /**
   * Runs all checks in ZooKeeper's order, then changes the tree and writes the reply's body. On an error nothing has
   * changed.
   */
  apply(request: Request, transaction: Transaction, reply: ByteWriter): ErrorCode
  /** The operation that executes and answers this request inside a multi, if it is a different one. */
  withinMulti?(request: Request): WriteOperation<Request, unknown>
}

/** For callers that know an operation only by its code. */
export type AnyOperation =
  | ReadOperation<unknown, unknown>
  | WriteOperation<unknown, unknown>
  | (Operation<unknown, unknown> & { readonly kind: 'sync' | 'ping' | 'auth' | 'close' })
