import type { CallOptions, Operation, OperationMethods } from '../core/index.ts'
import type { Credential } from './credentials.ts'
import type { ClientState } from './session/session-machine.ts'

export interface Session {
  readonly id: bigint
  /** As the server granted it, ms. */
  readonly timeoutMs: number
  /** 1 for the first session of this client, one more for each new one. */
  readonly count: number
}

/** What a call is made for: it ends no later, and with it. */
export interface CallContext {
  /** Aborts when nobody waits for what the call is made for. */
  readonly signal: AbortSignal
  /** Time left for it, ms, not below 0. */
  remainingMs(): number
}

/** An operation that an application may ask for; the others belong to the connection. */
export type CallableOperation<Request, Reply> = Operation<Request, Reply> & {
  readonly kind: 'read' | 'watch' | 'write' | 'sync'
}

/**
 * A client of any server that speaks the ZooKeeper protocol. It keeps one session: reconnects and resumes it by
 * itself, and opens a new one when it is lost. Calls are sent at once and answered in order; calls made without a
 * connection wait for one, up to their time limit. A call never crosses from a lost session to the next.
 *
 * Reads whose connection ends are sent again over the next. Every call may fail with `COORDINATION_CONNECTION_LOSS`
 * (a write was sent and the connection ended before the reply, or a read met that again and again),
 * `COORDINATION_REQUEST_TIMEOUT`, `COORDINATION_SESSION_EXPIRED`, `COORDINATION_TOO_MANY_IN_FLIGHT` and
 * `COORDINATION_CLOSED`; `outcome` says whether it may be tried again.
 */
export interface CoordinationClient extends OperationMethods {
  /**
   * `connecting`: no session yet. `suspended`: the connection is gone, the session may live on. `lost`: the session
   * and its ephemeral nodes are to be given up; said by this side's own clock, before the server says it.
   */
  readonly state: ClientState
  readonly session: Session | undefined
  /** Calls the listener with every later state; returns what unsubscribes it. */
  onState(listener: (state: ClientState) => void): () => void
  /** Resolves once a session is connected. */
  ready(options?: CallOptions): Promise<void>
  /**
   * Proves who this client is, now and on every later connection: `addAuth({ scheme: 'digest', secret: 'user:password' })`.
   * Calls made afterwards have these rights, too; nothing takes them back. Fails with `COORDINATION_AUTH_FAILED`; the
   * connection is then made again without it.
   */
  addAuth(credential: Credential, options?: CallOptions): Promise<void>
  /**
   * Creates a persistent node unless it is there, and the parents that are missing, which are empty. Says whether this
   * call created it; a node that was there keeps its data.
   *
   * These are several operations, not a transaction: others see the parents before the node; a call that fails may
   * leave some of the parents, and where its `outcome` is `unknown` perhaps the node; calling again completes it.
   * Parents that others delete meanwhile are created again, a few times; then it fails with `COORDINATION_NO_NODE`.
   */
  ensure(path: string, data?: Uint8Array, options?: CallOptions): Promise<boolean>
  /**
   * Any operation of the table, in the terms of the protocol:
   * `client.call(operations.getAcl, { path: '/orders' })`. Paths are the server's, with the chroot; a watch that
   * it sets has no listener.
   */
  call<Request, Reply>(
    operation: CallableOperation<Request, Reply>,
    request: Request,
    options?: CallOptions,
  ): Promise<Reply>
  /** The product that one of the servers is: `fenbu 0.1.0 (ZooKeeper 3.8.0)`, `ZooKeeper 3.8.0`. */
  serverVersion(options?: CallOptions): Promise<string>
  /**
   * Another handle of the same client, whose calls each ask what they are made for.
   * @internal
   */
  within(context: () => CallContext | undefined): CoordinationClient
  /** Waits for the calls under way, ends the session (its ephemeral nodes go), closes. Closing twice is fine. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
