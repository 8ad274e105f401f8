import { checkFunction, invalidOption, wholeNumberOption } from '../../../base/index.ts'
import type { Acl } from '../wire/acl.ts'
import type { Change } from './changes.ts'
import type { Operation } from './operation.ts'
import { ANY_VERSION } from './requests.ts'

/**
 * The client's method for an operation: its name, and what a call of it asks for. `Method` is an interface with that
 * one documented method; `CoordinationClient` gets it from here.
 */
export interface ClientMethod<Method, Request, Reply> {
  readonly name: keyof Method & string
  /** What its options may name beside `timeoutMs` and `signal`. */
  readonly options?: readonly string[]
  /** Takes the method's arguments; throws `OPTION_INVALID` for wrong ones. */
  readonly call: Method[keyof Method] extends (...args: infer Arguments) => Promise<infer Result>
    ? (paths: Paths, ...args: Arguments) => ClientCall<Request, Reply, Result>
    : never
}

/** One call of the client: the request, and what becomes of the reply. */
export interface ClientCall<Request, Reply, Result> {
  /** `create /a`, for error messages. */
  readonly what: string
  /** Whose request it is, if not that of the operation that has the method. */
  readonly as?: Operation<Request, Reply> | undefined
  readonly request: Request
  readonly options: ReadOptions | undefined
  /** Set when the reply has come. */
  readonly watch?: ClientWatch | undefined
  /** Likewise, and it stays. */
  readonly persistent?: PersistentWatch
  /** The server's path whose watches are all forgotten when the reply has come. */
  readonly unwatched?: string
  /**
   * What the application gets. The reply's bytes are those of the connection: copy what is to last. `unwatch` ends the
   * `persistent` watch, at the server too.
   */
  result(reply: Reply, unwatch: () => void): Result
  /** What it gets where there is no node, or no such watch; without it that is an error. A watch then waits for the node. */
  absent?(): Result
}

/** A watch that fires once. */
export interface ClientWatch {
  /** Which of the server's lists it is in. */
  readonly kind: 'data' | 'child'
  /** The server's path. */
  readonly path: string
  readonly listener: WatchListener
}

/** A watch that goes on: of a node and its list of children, or of a node and all below it. */
export interface PersistentWatch {
  readonly kind: 'persistent' | 'recursive'
  /** The server's path. */
  readonly path: string
  /** With the application's path. */
  changed(change: Change): void
  /** Nothing more will be told; `reason` is why, if somebody broke it off. */
  ended(reason?: unknown): void
}

/** How the client's multi takes and answers an operation: `Step` and `Result` are told apart by `type`. */
export interface MultiStep<Step extends StepShape, Result extends { readonly type: string }, Request, Reply> {
  readonly type: Step['type'] & Result['type']
  /** Whose request it is, if not that of the operation that has the step. */
  as?(step: Step): Operation<Request, unknown> | undefined
  request(step: Step, paths: Paths): Request
  result(reply: Reply, paths: Paths): Omit<Result, 'type'>
}

/** Each is judged by its type; these must have one. */
export function checkSteps(what: string, steps: readonly unknown[]): void {
  if (!Array.isArray(steps) || steps.some((step) => typeof step !== 'object' || step === null))
    throw invalidOption(what, 'operations', steps, "a list, such as [{ type: 'get', path: '/a' }]")
}

export interface StepShape {
  readonly type: string
  readonly path: string
}

/** Between the application's paths and the server's, which have the chroot in front. */
export interface Paths {
  /** Of what is created without a list of its own. */
  readonly acl: readonly Acl[]
  /** Throws `OPTION_INVALID` for what is no path. */
  inside(path: string): string
  outside(path: string): string
}

export interface CallOptions {
  /** Aborting rejects with the signal's reason; a change already sent may still happen. */
  readonly signal?: AbortSignal
  /** Default: the client's `callTimeoutMs`. */
  readonly timeoutMs?: number
}

export interface WatchEvent {
  readonly type: 'created' | 'deleted' | 'data-changed' | 'children-changed'
  readonly path: string
}

/** Called once, before any reply that shows the change. What it throws becomes an uncaught exception. */
export type WatchListener = (event: WatchEvent) => void

export interface ReadOptions extends CallOptions {
  /**
   * Shows everything that anybody was told before the call, whichever server is asked; costs that server a question to
   * the others. Default false: a read may be as old as the server is behind, but never older than an earlier one. Only
   * fenbu can; ZooKeeper's answer is refused with `COORDINATION_UNIMPLEMENTED`.
   */
  readonly linearizable?: boolean
}

export interface WatchOptions extends ReadOptions {
  readonly watch?: WatchListener
}

export interface VersionOptions extends CallOptions {
  /** Only if the data has this version; by default any. */
  readonly version?: number
}

export const READ_OPTIONS: readonly (keyof ReadOptions)[] = ['linearizable']
export const WATCH_OPTIONS: readonly (keyof WatchOptions)[] = [...READ_OPTIONS, 'watch']

/** The watch of a call's options, if they have one. */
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
/** What comes after the highest. */
const VERSION_MIN = -(2 ** 31)

/** The version that the data of a node must have, as the protocol says it. */
export function versionOf(path: string, version: number | undefined): number {
  return wholeNumberOption(path, 'version', version, ANY_VERSION, VERSION_MIN, VERSION_MAX)
}

export const NO_DATA: Uint8Array = new Uint8Array(0)

/** What an application gives as a node's data. */
export function checkedData(what: string, data: Uint8Array): Uint8Array {
  if (!(data instanceof Uint8Array)) throw invalidOption(what, 'data', data, 'a Uint8Array')
  return data
}

/** What an application gives as the ACL of a node; the server judges schemes and identities. */
export function checkedAcl(what: string, acl: readonly Acl[]): readonly Acl[] {
  const isEntry = (entry: Partial<Acl> | null): boolean =>
    Number.isInteger(entry?.permissions) &&
    typeof entry?.id?.scheme === 'string' &&
    typeof entry.id.id === 'string'
  if (!Array.isArray(acl) || acl.length === 0 || !acl.every(isEntry))
    throw invalidOption(what, 'acl', acl, "a list with an entry at least, such as [acl.world('read')]")
  return acl
}
