// The types with which an operation defines its client method, and the options and checks that these methods share.
import { checkFunction, invalidOption, wholeNumberOption } from '../../../platform/base/index.ts'
import type { Acl } from '../wire/acl.ts'
import type { Operation } from './operation.ts'
import { ANY_VERSION } from './requests.ts'

/**
 * Defines the client method of an operation. `Method` is an interface with that one documented method, which
 * `CoordinationClient` inherits.
 */
export interface ClientMethod<Method, Request, Reply> {
  readonly name: keyof Method & string
  /** Names of the allowed options, in addition to `timeoutMs` and `signal`. */
  readonly options?: readonly string[]
  /** Builds the call from the method's arguments. Throws `OPTION_INVALID` for invalid ones. */
  readonly call: Method[keyof Method] extends (...args: infer Arguments) => Promise<infer Result>
    ? (paths: Paths, ...args: Arguments) => ClientCall<Request, Reply, Result>
    : never
}

/** One client call: the request and the handling of its reply. */
export interface ClientCall<Request, Reply, Result> {
  /** `create /a`, for error messages. */
  readonly what: string
  /** The operation to send, if it differs from the one that defines the method. */
  readonly as?: Operation<Request, Reply> | undefined
  readonly request: Request
  readonly options: ReadOptions | undefined
  /** One-shot watch to register when the reply arrives. */
  readonly watch?: ClientWatch | undefined
  /** Persistent watch to register when the reply arrives. */
  readonly persistent?: PersistentWatch
  /** Server path whose watches are all removed when the reply arrives. */
  readonly unwatched?: string
  /**
   * Converts the reply into the method's result. The reply shares the connection's buffer, so copy what is kept.
   * `unwatch` ends the `persistent` watch, also on the server.
   */
  result(reply: Reply, unwatch: () => void): Result
  /**
   * The result if the node or watch does not exist, which is otherwise an error. A watch then waits for the node's
   * creation.
   */
  absent?(): Result
}

/** A watch that fires once. */
export interface ClientWatch {
  /** The server's watch list. */
  readonly kind: 'data' | 'child'
  /** The server's path. */
  readonly path: string
  readonly listener: WatchListener
}

/** A persistent watch: on a node and its list of children, or on a node and all descendants. */
export interface PersistentWatch {
  readonly kind: 'persistent' | 'recursive'
  /** The server's path. */
  readonly path: string
  /** Receives each change, with the path relative to the chroot. */
  changed(change: Change): void
  /** Called when the watch ends, with a `reason` if it was aborted. */
  ended(reason?: unknown): void
}

/** Defines an operation's part in the client's multi. `Step` and `Result` are discriminated by `type`. */
export interface MultiStep<Step extends StepShape, Result extends { readonly type: string }, Request, Reply> {
  readonly type: Step['type'] & Result['type']
  /** The operation to send, if it differs from the one that defines the step. */
  as?(step: Step): Operation<Request, unknown> | undefined
  request(step: Step, paths: Paths): Request
  result(reply: Reply, paths: Paths): Omit<Result, 'type'>
}

/** Checks that the steps are objects. Each is then validated according to its type. */
export function checkSteps(what: string, steps: readonly unknown[]): void {
  if (!Array.isArray(steps) || steps.some((step) => typeof step !== 'object' || step === null))
    throw invalidOption(what, 'operations', steps, "a list, such as [{ type: 'get', path: '/a' }]")
}

export interface StepShape {
  readonly type: string
  readonly path: string
}

/** Converts between the application's paths and the server's, which start with the chroot. */
export interface Paths {
  /** Default ACL of new nodes. */
  readonly acl: readonly Acl[]
  /** Throws `OPTION_INVALID` for an invalid path. */
  inside(path: string): string
  outside(path: string): string
}

export interface CallOptions {
  /** Aborting rejects the call with the signal's reason. A write that was already sent may still be applied. */
  readonly signal?: AbortSignal
  /** Timeout of this call, in ms. Default: the client's `callTimeoutMs`. */
  readonly timeoutMs?: number
}

export interface WatchEvent {
  readonly type: 'created' | 'deleted' | 'data-changed' | 'children-changed'
  readonly path: string
}

/** An event of a persistent watch. */
export interface Change {
  /**
   * `missed` means that events may have been lost, because the connection was down or the reader fell behind. Read the
   * node again, and its descendants for a recursive watch.
   */
  readonly type: WatchEvent['type'] | 'missed'
  readonly path: string
}

/** Called once, before any reply that reflects the change. An error that it throws becomes an uncaught exception. */
export type WatchListener = (event: WatchEvent) => void

export interface ReadOptions extends CallOptions {
  /**
   * Makes the read include every write that was acknowledged before the call, on any server, at the cost of a quorum
   * round trip. Default false: a read may be stale, but never older than an earlier read. Only fenbu servers support
   * it; on ZooKeeper the call fails with `COORDINATION_UNIMPLEMENTED`.
   */
  readonly linearizable?: boolean
}

export interface WatchOptions extends ReadOptions {
  /**
   * Sets a one-time watch, which calls this listener at the next change of what was read. Default: no watch.
   */
  readonly watch?: WatchListener
}

export interface VersionOptions extends CallOptions {
  /** Expected version. The call fails with `COORDINATION_BAD_VERSION` if it differs. Default: any version. */
  readonly version?: number
}

export const READ_OPTIONS: readonly (keyof ReadOptions)[] = ['linearizable']
export const WATCH_OPTIONS: readonly (keyof WatchOptions)[] = [...READ_OPTIONS, 'watch']

/** Returns the one-shot watch that the options request, if any. */
export function watchOf(
  kind: ClientWatch['kind'],
  path: string,
  options: WatchOptions | undefined,
): ClientWatch | undefined {
  const listener = options?.watch
  if (listener === undefined) return undefined
  checkFunction(`watch ${path}`, 'watch', listener)
  return { kind, path, listener }
}

const VERSION_MAX = 2 ** 31 - 1
/** Versions wrap around to this value. */
const VERSION_MIN = -(2 ** 31)

/** Validates an expected version, which defaults to -1 (any). */
export function versionOf(path: string, version: number | undefined): number {
  return wholeNumberOption(path, 'version', version, ANY_VERSION, VERSION_MIN, VERSION_MAX)
}

export const NO_DATA: Uint8Array = new Uint8Array(0)

/** Validates the data of a node. */
export function checkedData(what: string, data: Uint8Array): Uint8Array {
  if (!(data instanceof Uint8Array)) throw invalidOption(what, 'data', data, 'a Uint8Array')
  return data
}

/** Validates the shape of an ACL. The server validates schemes and identities. */
export function checkedAcl(what: string, acl: readonly Acl[]): readonly Acl[] {
  const isEntry = (entry: Partial<Acl> | null): boolean =>
    Number.isInteger(entry?.permissions) &&
    typeof entry?.id?.scheme === 'string' &&
    typeof entry.id.id === 'string'
  if (!Array.isArray(acl) || acl.length === 0 || !acl.every(isEntry))
    throw invalidOption(what, 'acl', acl, "a list with at least one entry, such as [acl.world('read')]")
  return acl
}
