import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import type { QueueEntry } from '../../core/index.ts'
import type { OwnEntry } from '../../session/lock-session.ts'

/** An entry as its row stores it. */
export interface StoredEntry extends QueueEntry {
  readonly token: string
  /** Expiry time, in ms since 1970 by the server's clock. */
  readonly ends: number
  /** The number of entries ahead of it. Present in an excerpt of a queue; see `LockRows`. */
  readonly position?: number
}

/** Returns the id of this client's first waiter in a queue, if it has one. */
export type FirstWaiterOf = (queue: string) => string | undefined

/** The changes that one statement makes to one queue. */
export interface RowChange {
  /** Ids of the entries to remove. */
  readonly remove: string[]
  /** Ids of the entries to mark as granted. */
  readonly grant: string[]
  /** The new TTL in ms, by id. */
  readonly renew: Record<string, number>
  /** Appended last, in this order. An entry is left out if it exists, or if it is a try-lock that would have to wait. */
  readonly add: { readonly entry: QueueEntry; readonly ttlMs: number; readonly isTry: boolean }[]
}

export interface ChangedRow {
  readonly entries?: readonly StoredEntry[]
  /** Null if the table of the token domain is empty. */
  readonly domain: string | null
}

/** The database of some rows, for messages and for the meaning of its errors. */
export interface RowDatabase {
  /** Without credentials. */
  readonly url: string
  readonly dialect: 'postgres' | 'mysql'
}

/**
 * The lock tables of one SQL database, in which each queue is one row. Entries are returned in FIFO order, without the expired
 * ones. `change` and `read` resolve in the order of the states that they show. Calls fail with `ENGINE_…`.
 *
 * A call with `firstWaiterOf` may return an excerpt of a long queue. That has every granted entry, the last entry, the first waiter
 * and the entries that the call adds or renews. `statusOf` therefore grants the same entries in it as in the whole queue.
 */
export interface LockRows extends RowDatabase {
  /**
   * Changes each row atomically. Among several rows, it may leave the locked ones unchanged and out of its result.
   * The entries of a queue may be missing from its result if it only lost entries, and it has no first waiter.
   */
  change(
    changes: ReadonlyMap<string, RowChange>,
    firstWaiterOf: FirstWaiterOf,
  ): Promise<ReadonlyMap<string, ChangedRow>>
  /** A queue without a row is left out. */
  read(
    queues: readonly string[],
    firstWaiterOf?: FirstWaiterOf,
  ): Promise<ReadonlyMap<string, readonly StoredEntry[]>>
  /**
   * Extends the entries, without waiting for other calls. Returns each existing queue with at least the renewed entries,
   * or with null if its row may be locked.
   */
  renew(
    entries: readonly OwnEntry[],
    ttlMs: number,
    limit: EngineCallOptions,
  ): Promise<ReadonlyMap<string, readonly StoredEntry[] | null>>
  /** The server's time, in ms since 1970. It does not wait for other calls. */
  serverMs(limit: EngineCallOptions): Promise<number>
  /** Checks the connections, so that a silent one is replaced. */
  ready(limit: EngineCallOptions): Promise<void>
  /** Deletes a bounded number of the rows that have not been used for a day. `isFirst` is true at the start of a session. */
  sweep(isFirst: boolean, signal: AbortSignal): Promise<void>
  /** The id of the token domain. Undefined if its table is empty. */
  readDomain(): Promise<string | undefined>
  /** Stores the id unless there is one. */
  createDomain(id: string): Promise<void>
}
