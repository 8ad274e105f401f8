import type { EngineCallOptions } from '../../platform/engines/index.ts'
import type { Instance } from '../core/index.ts'

/**
 * Instance records in an engine without sessions: each record has a lease of `sessionTimeoutMs`, which its owner
 * renews. All writes are idempotent. Methods fail with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`.
 */
export interface LeaseStore {
  /** Without credentials. */
  readonly url: string
  /** Time between two polls, in ms, if the store gets no notifications of changes. */
  readonly pollMs?: number
  /** Sends a cheap request that needs valid credentials and a server that can take writes. */
  probe(call: EngineCallOptions): Promise<void>
  /** Creates or replaces the record, and starts its lease. */
  put(instance: Instance, call: EngineCallOptions): Promise<void>
  /** Extends the lease. Returns false if there is none. */
  renew(instance: Instance, call: EngineCallOptions): Promise<boolean>
  /** True if the stored record equals the instance, and expires with its lease. */
  isStored(instance: Instance, call: EngineCallOptions): Promise<boolean>
  remove(instance: Instance, call: EngineCallOptions): Promise<void>
  /** Names of the services, encoded by `encodeName`. */
  services(call: EngineCallOptions): Promise<readonly string[]>
  /** Follows a service until the signal aborts. `hint` is called whenever its records may have changed. */
  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges
  /** True for an `ENGINE_REFUSED` that only reports a passing state of the server. */
  isTransient?(refusal: Error): boolean
  close(): Promise<void>
}

/** Reads all records if `complete` is true, and otherwise at least those that changed since the last read. */
export type ReadChanges = (complete: boolean, call: EngineCallOptions) => Promise<Changes>

export interface Changes {
  /** True if `records` holds all records. */
  readonly complete: boolean
  /** By encoded instance id; undefined for a record that was removed. A store need not report removals. */
  readonly records: ReadonlyMap<string, Uint8Array | undefined>
  /** Number of records in the store. If the reader has another number, it reads all records. */
  readonly count: number
}
