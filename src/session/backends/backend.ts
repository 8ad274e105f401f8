import type { TlsOptions } from '../../platform/host/index.ts'

export interface BackendOptions {
  readonly timeoutMs: number
  readonly createTables: boolean
  readonly poolSize: number
  readonly tls: TlsOptions | undefined
  readonly allowEviction: boolean
}

/** Identifies one write of a key. A back end never issues the same version twice for a key, even after a failover. */
export type Version = string | number

export interface Row {
  readonly version: Version
  readonly text: string
}

export interface Write {
  readonly text: string
  /** The back end may delete the key after this time, measured on its own clock. */
  readonly ttlMs: number
  /** Key of the user whose session this is. */
  readonly user: string | undefined
  /** If set, `keysOf(user)` must list the key for this long, from no later than the write. Otherwise it already does. */
  readonly indexTtlMs: number | undefined
  /** The user that the session belonged to before this write, if that is another one. */
  readonly formerUser: string | undefined
  /** True for a tombstone: no write that changes the user will follow. */
  readonly isFinal: boolean
  /**
   * For a store at its memory limit that can still be made to write. `force` is for logouts, takeovers and writes that need no
   * more room, and `skip` for a write that may be reported as done without being stored.
   */
  readonly whenFull: 'refuse' | 'force' | 'skip'
}

/**
 * Compare-and-set storage for sessions. It knows nothing of fields, timeouts or tombstones. Every call fails within the
 * time limit that the back end was opened with.
 */
export interface Backend {
  /** The URL without credentials, for messages. */
  readonly name: string
  /** Checks the connection and the server's settings before the first use, in place of a read of this key. */
  probe?(key: string): Promise<void>
  /** Returns the latest acknowledged write, possibly after its `ttlMs`. */
  read(key: string): Promise<Row | undefined>
  /** Writes if the key has `ifVersion`, or is absent for undefined. Returns the new version, or undefined on a conflict. */
  write(key: string, ifVersion: Version | undefined, write: Write): Promise<Version | undefined>
  /** Lists all keys of the user's sessions, and possibly keys that no longer are. */
  keysOf(user: string): Promise<readonly string[]>
  /** Deletes a batch of keys whose `ttlMs` has passed, and counts them. Absent if the engine does that itself. */
  sweep?(): Promise<number>
  close(): Promise<void>
}
