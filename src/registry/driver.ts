import type { IgnoredRecord, Instance } from './core/index.ts'
import type { RegistryStatus, WaitOptions } from './registry.ts'

/** The engine-specific part of a registry. `EngineRegistry` adds retries, empty-list protection and the cache. */
export interface RegistryDriver {
  /** Without credentials. */
  readonly url: string
  readonly state: RegistryStatus['state']
  /** Identifies the current session. Undefined if there is none, in which case no own record exists. */
  readonly session: bigint | undefined
  /** Longest interval between two calls of `OwnRecord.repair`, in ms. */
  readonly repairIntervalMs: number
  /** Time between two polls of a consumer, in ms. Undefined if the engine notifies consumers of changes. */
  readonly pollMs?: number | undefined
  /** The error of the connection, while the driver keeps trying. */
  readonly problem?: Error | undefined
  /** Calls the listener after each change of `state`. Returns a function that unsubscribes. */
  onState(listener: () => void): () => void
  ready(options: WaitOptions & { readonly timeoutMs: number }): Promise<void>
  services(options: WaitOptions): Promise<readonly string[]>
  /** Creates the handle of an own record, without I/O. `onChange` requests a repair; `ended` aborts on deregistration. */
  record(instance: Instance, onChange: () => void, ended: AbortSignal): OwnRecord
  /** Creates the reader of a service, without I/O. */
  reader(service: string, events: ReaderEvents): ListReader
  /** True for an error that a retry cannot cure, such as missing permissions. */
  isRefusal(error: unknown): boolean
  close(): Promise<void>
}

/** The stored record of one registration of this process. Its methods are never called concurrently. */
export interface OwnRecord {
  /** Describes the record in messages. */
  readonly name: string
  /** Makes the record equal to `wanted` and keeps it alive. Returns the session in which it was read back. */
  repair(wanted: Instance, signal: AbortSignal): Promise<bigint>
  /** Writes the record once, without reading it back. */
  write(instance: Instance, signal: AbortSignal): Promise<void>
  /** Succeeds also if the record does not exist. */
  remove(signal: AbortSignal): Promise<void>
}

export interface ReaderEvents {
  /** The list may have changed. */
  changed(): void
  /** An invalid record was found; reported once for each version of it. `name` is logged, so it holds no secret. */
  ignored(name: string, record: IgnoredRecord): void
  /** Aborts when the reader is no longer needed. */
  readonly signal: AbortSignal
}

/** Reads the instances of one service. `read` is never called concurrently. */
export interface ListReader {
  /** Returns all instances, sorted by id. A `decisive` read confirms a loss, so it must not be stale. */
  read(decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]>
  /** Reports that the connection was lost, so that the next read relies on no earlier one. */
  disturbed(): void
}
