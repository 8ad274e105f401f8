import type { CallOptions, Operation, OperationMethods, WatchListener } from '../protocols/zookeeper/index.ts'
import type { Credential } from './credentials.ts'
import type { ClientState } from './session/session-machine.ts'

/** The client's current session. */
export interface Session {
  readonly id: bigint
  /** Session timeout that the server granted, in ms. */
  readonly timeoutMs: number
  /** 1 for the client's first session, incremented for each new one. */
  readonly count: number
}

/** The enclosing operation of a call, whose deadline and cancellation the call inherits. */
export interface CallContext {
  /** Aborts when the enclosing operation is cancelled. */
  readonly signal: AbortSignal
  /** Time until its deadline, in ms, at least 0. */
  remainingMs(): number
}

/** An operation that an application may call. The others are managed by the connection. */
export type CallableOperation<Request, Reply> = Operation<Request, Reply> & {
  readonly kind: 'read' | 'watch' | 'write' | 'sync'
}

/**
 * A client for any server that speaks the ZooKeeper protocol. It keeps one session, resumes it after a reconnect, and
 * opens a new one when it is lost. Calls are pipelined and answered in order. Without a connection they wait for one,
 * up to their timeout. A call is never carried over from a lost session to the next.
 *
 * Reads are retried when the connection breaks. Any call may fail with `COORDINATION_CONNECTION_LOSS` (the connection
 * broke before the reply to a write, or repeatedly for a read), `COORDINATION_REQUEST_TIMEOUT`,
 * `COORDINATION_SESSION_EXPIRED`, `COORDINATION_TOO_MANY_IN_FLIGHT` or `COORDINATION_CLOSED`. The error's `outcome`
 * shows whether a retry is safe.
 */
export interface CoordinationClient extends OperationMethods {
  /**
   * The session state. `connecting`: no session yet. `suspended`: the connection is down, but the session may still be
   * alive. `lost`: treat the session and its ephemeral nodes as gone. The client decides this by its own clock, no
   * later than the server.
   */
  readonly state: ClientState
  readonly session: Session | undefined
  /** Monotonic time of the last packet from a server, in ms. @internal */
  readonly receivedAtMs: number
  /** The error for which the first connection or a login has failed, until there is a connection. */
  readonly problem?: Error | undefined
  /** Calls the listener on every later state change; its error is an uncaught exception. Returns a function that unsubscribes it. */
  onState(listener: (state: ClientState) => void): () => void
  /** Resolves once a session is connected. */
  ready(options?: CallOptions): Promise<void>
  /**
   * Adds credentials to this and every later connection: `addAuth({ scheme: 'digest', secret: 'user:password' })`. They
   * apply to all later calls and cannot be removed. Fails with `COORDINATION_AUTH_FAILED`; the client then reconnects
   * without them.
   */
  addAuth(credential: Credential, options?: CallOptions): Promise<void>
  /**
   * Creates a persistent node and its missing parents, which are empty. Returns true if this call created the node. An
   * existing node keeps its data.
   *
   * This is not atomic: other clients see the parents before the node, and a failed call may leave some parents, or the
   * node itself if its `outcome` is `unknown`. Calling again completes it. If other clients keep deleting the parents,
   * it fails with `COORDINATION_NO_NODE` after a few attempts.
   */
  ensure(path: string, data?: Uint8Array, options?: CallOptions): Promise<boolean>
  /**
   * Sends a raw protocol operation: `client.call(operations.getAcl, { path: '/orders' })`. Paths are the server's, so
   * they must include the chroot. A watch that it sets has no listener.
   */
  call<Request, Reply>(
    operation: CallableOperation<Request, Reply>,
    request: Request,
    options?: CallOptions,
  ): Promise<Reply>
  /**
   * Returns the product and version of one of the servers, such as `fenbu 0.8.0 (ZooKeeper 3.8.0)` or `ZooKeeper
   * 3.8.0`.
   */
  serverVersion(options?: CallOptions): Promise<string>
  /**
   * Returns another handle of this client, whose calls inherit the deadline and signal of `context`.
   * @internal
   */
  within(context: () => CallContext | undefined): CoordinationClient
  /**
   * Ends the one-shot watches of this listener, also on the server. Unlike `unwatch`, it keeps the watches of the
   * client's other users. It is optional, because an application may pass its own implementation of this interface.
   * @internal
   */
  removeWatchListener?(listener: WatchListener): void
  /** Waits for the calls in flight, then closes the session, which deletes its ephemeral nodes. Idempotent. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
