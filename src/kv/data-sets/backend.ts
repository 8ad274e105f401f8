import type {
  ApReport,
  ApType,
  DataRecord,
  KeyRange,
  Page,
  ReadLevel,
  VersionVector,
  WriteOperation,
  WriteResult,
} from '../../protocols/data-sets/index.ts'

/** The limits of one call. */
export interface Call {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

/** An AP data set as one handle sees it. */
export interface ApTarget {
  readonly name: string
  readonly crdt: ApType
  readonly convergeMs: number
  /** The handle's own writes, which the backend extends and a server must have. Undefined without `readYourWrites`. */
  ownWrites: VersionVector | undefined
}

/** The operations on AP data sets. Values are JSON text. */
export interface ApBackend {
  apGet(target: ApTarget, key: string, call: Call): Promise<Page>
  apList(target: ApTarget, range: KeyRange, call: Call): Promise<Page>
  /** An empty value deletes. Returns a counter's new value; for the other types, 1 if the key had a value and 0 if not. */
  apUpdate(target: ApTarget, key: string, value: string, call: Call): Promise<number>
  apStatus(target: ApTarget, call: Call): Promise<ApReport>
}

/**
 * An engine of data sets. The caller has validated all arguments. Every method fails with a `KV_…` error, retries what
 * certainly had no effect until the call's timeout, and never repeats a write that may have been applied.
 */
export interface DataBackend {
  /** Undefined if the engine has no AP data sets. */
  readonly ap: ApBackend | undefined
  ready(call: Call): Promise<void>
  get(name: string, key: string, level: ReadLevel, call: Call): Promise<Page>
  list(name: string, range: KeyRange, level: ReadLevel, call: Call): Promise<Page>
  write(name: string, operations: readonly WriteOperation[], call: Call): Promise<WriteResult>
  /**
   * The changes after a version, in batches of whole atomic writes. Waits out any outage. It fails with `KV_WATCH_BEHIND`,
   * with a refusal, or because the signal has aborted or the backend was closed.
   */
  watch(name: string, prefix: string, afterVersion: number, call: Call): AsyncIterable<readonly DataRecord[]>
  close(): Promise<void>
}

/** The connection that the handles of one client share. */
export interface Link {
  /** Default timeout of a call, in ms. */
  readonly timeoutMs: number
  /** Loads the backend on first use. Rejects with `KV_CLOSED`. */
  backend(): Promise<DataBackend>
}
