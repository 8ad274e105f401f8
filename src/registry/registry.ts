import type { AsyncClosable } from '../platform/base/index.ts'
import type {
  IgnoredReason,
  Instance,
  InstanceChange,
  InstanceDescription,
  InstanceList,
} from './core/index.ts'

export type {
  IgnoredReason,
  Instance,
  InstanceChange,
  InstanceDescription,
  InstanceList,
  InstanceState,
  ListSource,
} from './core/index.ts'

/** Options of a call that waits for the registry. */
export interface WaitOptions {
  /** Aborting rejects with the signal's reason. */
  readonly signal?: AbortSignal
  /** Time limit, ms; then it fails with `REGISTRY_UNREACHABLE`. */
  readonly timeoutMs?: number
}

/** A self-healing registration: it is re-created after every session loss, until it is deregistered. */
export interface Registration {
  /** The last confirmed state. */
  readonly instance: Instance
  /**
   * Changes the weight or state, and resolves once the change was read back. Fails with `REGISTRY_DEREGISTERED`, or
   * with `REGISTRY_UNREACHABLE` after the timeout (default `changeTimeoutMs`); the change is then still applied when
   * the registry is back. On PostgreSQL, a change to `draining` also waits until consumers have polled it.
   */
  update(change: InstanceChange, options?: WaitOptions): Promise<void>
  /**
   * Removes the registration; idempotent. An instance that is up is first shown as draining for twice `coalesceMs`, and
   * on PostgreSQL for at least 1 s, so that consumers do not mistake its removal for registry data loss.
   * Fails with `REGISTRY_UNREACHABLE` if the registry
   * does not answer; the registration is then removed later, or expires with the session.
   */
  deregister(): Promise<void>
}

/** A service that is being watched. */
export interface ServiceWatch extends AsyncIterable<InstanceList> {
  /** The newest list; undefined until there is one. */
  readonly current: InstanceList | undefined
  /** Resolves with the first list (live or cached); rejects when the registry refuses. Default time limit: none. */
  ready(options?: WaitOptions): Promise<InstanceList>
  /** Calls `listener` with the complete list after each change. Returns a function that unsubscribes. */
  subscribe(listener: (list: InstanceList) => void): () => void
  /** Ends the iterators and removes the listeners. Other watches of the service continue. */
  close(): void
}

export interface RegistryStatus {
  /** `suspended`: the connection is lost and the session may still live. `down`: never reached, or session lost. */
  readonly state: 'connected' | 'suspended' | 'down'
  /** Without credentials. */
  readonly url: string
  /** Whether there is a cache file, and lists of an earlier process in it. */
  readonly cache: 'off' | 'empty' | 'filled'
  /** Own registrations, and how many of them were read back in the present session. */
  readonly registrations: { readonly total: number; readonly verified: number }
  /** Services whose list is not live at the moment, with the source of each list. */
  readonly doubtful: Readonly<Record<string, 'cached' | 'kept'>>
  /** Number of invalid records that were ignored, by reason. */
  readonly ignored: Readonly<Record<IgnoredReason, number>>
  /** Message of the latest unresolved error; undefined if there is none. */
  readonly problem: string | undefined
}

/** Service registration and discovery. Every driver passes the same contract test. */
export interface Registry extends AsyncClosable {
  /**
   * Registers an instance, and resolves once the registration was read back. Fails with `REGISTRY_REFUSED`, with the
   * signal's reason, or with `REGISTRY_UNREACHABLE` after the timeout (default `registerTimeoutMs`). A failed
   * registration is withdrawn, or expires with the session.
   */
  register(description: InstanceDescription, options?: WaitOptions): Promise<Registration>
  /** Watches of the same service share one subscription. */
  watch(service: string): ServiceWatch
  /** Called by an RPC client when an instance drains or its connection fails, so that a polled list can be read early. Must not throw. */
  onInstanceFailure?(instance: Instance): void
  /** Names of all services that have a provider; some engines also list those that had one. Default time limit 5,000 ms. */
  services(options?: WaitOptions): Promise<readonly string[]>
  status(): RegistryStatus
  /** Resolves once the registry has answered. Default time limit: none. */
  ready(options?: WaitOptions): Promise<void>
  /** Removes all registrations of this registry and closes its connection. */
  close(): Promise<void>
}

/** A registry that fenbu has opened. Unlike those of an application's own `Registry`, its handles work with `await using`. */
export interface OpenedRegistry extends Registry {
  register(description: InstanceDescription, options?: WaitOptions): Promise<RegistrationHandle>
  watch(service: string): WatchHandle
}

/** A registration whose `close` is the same as `deregister`. */
export interface RegistrationHandle extends Registration, AsyncClosable {}

/** A watch that closes when it is disposed of. */
export interface WatchHandle extends ServiceWatch {
  [Symbol.asyncDispose](): Promise<void>
}
