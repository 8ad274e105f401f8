import type { EntryEvent, QueueEntry, RecordStore } from '../core/index.ts'

/** An external server that stores lock queues. */
export interface LockEngine extends LockDriver {
  /** Without credentials. */
  readonly url: string
  /** True if each change stores the whole queue again, so that a client enqueues only its first waiters. */
  readonly rewritesQueues?: boolean
}

/** The access to one kind of engine. Each folder in `engines/` implements this and `LockSession`. */
export interface LockDriver {
  /** See `Engine.problem`. */
  readonly problem?: Error | undefined
  /**
   * Opens a session that expires `ttlMs` after its last renewal, or after the nearest time that the engine supports.
   */
  open(ttlMs: number): Promise<LockSession>
  /** True if a read-only server has refused a request, and the driver reconnects until it finds a writable one. */
  awaitsPrimary?(error: unknown): boolean
  close(): Promise<void>
}

/**
 * The entries of a queue that decide the status of one entry, in FIFO order. They include that entry if it is in the queue, and
 * `statusOf` grants it only if the whole queue does.
 */
export interface QueueView {
  readonly entries: readonly QueueEntry[]
  /** Present if `entries` may not be the whole queue: the number of entries ahead of that one, or an upper bound of it. */
  readonly entriesAhead?: number | undefined
}

/** Result of `enqueue`. */
export interface Enqueued extends Omit<QueueView, 'entries'> {
  /**
   * The view of the new entry, or the entries that refuse a try-lock. An entry comes last in it only if it is the last of the
   * queue. Undefined if the engine has read nothing because of `isParked`.
   */
  readonly entries: readonly QueueEntry[] | undefined
  /** A number that rises along the queue. Needed only from an engine that notifies waiters and has no tokens. */
  readonly position?: number | undefined
  /** Higher than the token of every earlier entry of this queue; undefined if the engine cannot guarantee that. */
  readonly token: bigint | undefined
  /**
   * Present if the entry expires by itself. Reads the engine's clock, like a renewal without waiting for other requests, and
   * returns the time in ms until the expiry that this enqueue reported.
   */
  readonly remainingMs?: (() => Promise<number>) | undefined
}

/** The caller of a request. An engine that queues requests in this process checks it before it sends one. */
export interface Caller {
  /** Throws if the caller has stopped waiting. */
  throwIfCancelled(): void
}

/** Options of `enqueue`. */
export interface EnqueueOptions {
  readonly caller?: Caller
  /**
   * True for a try-lock, whose entry is not added if it would have to wait. An engine that cannot decide that atomically reads
   * the queue first, so it still adds the entry of a try-lock that loses a race for a free lock.
   */
  readonly isTry?: boolean
  /** True if the entry would now be parked behind other waiters of this session. The engine then need not read the queue. */
  readonly isParked?: (() => boolean) | undefined
}

/** An entry of this process, whose enqueue is confirmed. */
export interface OwnEntry {
  readonly queue: string
  readonly entry: QueueEntry
}

/**
 * Extends entries by `ttlMs`. Returns one promise for each, which resolves with false if the engine no longer has that entry.
 * It must not wait for, or fail with, other requests or the entries of other queues. Calls may overlap.
 */
export type RenewEntries = (entries: readonly OwnEntry[]) => readonly Promise<boolean>[]

/**
 * A session with an engine. Its queue entries are ephemeral: the engine removes them when the session expires. Every
 * call has a timeout, and may fail with any error that has a correct `outcome`.
 */
export type LockSession = NotifyingSession | PollingSession

/** A session whose engine notifies each waiter, which then reads its queue. */
export interface NotifyingSession extends BaseSession {
  /**
   * Reads the view of an entry whose enqueue is confirmed. It is as new as the result of `list`, but its size does not grow with
   * the queue. An engine that must read the whole queue shares that read among concurrent calls.
   */
  viewOf(queue: string, entry: QueueEntry, signal: AbortSignal): Promise<QueueView>
  /**
   * Resolves once the event has happened to one of the entries, which must come from this session's `viewOf` or
   * `enqueue`; also if it happened before the call. May resolve early, or never if the notification is lost. Rejects
   * with the signal's reason.
   */
  waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void>
}

/** A session that reads the queues on behalf of its waiters. */
export interface PollingSession extends BaseSession {
  /** Resolves with the queue once the entry no longer waits in it. Rejects only with the signal's reason. */
  waitForTurn(
    queue: string,
    entry: QueueEntry,
    signal: AbortSignal,
    deadlineMs: number,
  ): Promise<readonly QueueEntry[]>
}

interface BaseSession {
  /** The TTL that the engine currently grants. It can change when the session moves to another server; see `onMove`. */
  readonly ttlMs: number
  /** Domain of the fencing tokens; undefined if the engine issues none. */
  readonly tokenDomain: string | undefined
  /** Undefined if the engine can lose acknowledged writes. */
  readonly records: RecordStore | undefined
  /** Appends an entry in one round trip. Idempotent: a retry with the same id returns the existing entry. */
  enqueue(queue: string, entry: QueueEntry, options?: EnqueueOptions): Promise<Enqueued>
  /** Reads the queue in FIFO order. The result is at least as new as the last reply to this session, or with `isCurrent` to any. */
  list(queue: string, isCurrent?: boolean): Promise<readonly QueueEntry[]>
  /** Present if the engine has `rewritesQueues`. Reads the time since the request of each entry of the other clients, in ms. */
  otherWaitsMs?(queue: string): Promise<readonly number[]>
  /** Marks a semaphore entry as granted, which notifies the waiter behind it. */
  markGranted(queue: string, entry: QueueEntry): Promise<void>
  /** Removes an entry, also one whose enqueue had an unknown outcome. Idempotent. */
  dequeue(queue: string, entry: QueueEntry): Promise<void>
  /**
   * Extends the session by `ttlMs`, with all its entries, including those whose `enqueue` is in flight. Rejects if the
   * session has expired. With `renewEntries`, it only checks the connections.
   */
  renew(): Promise<void>
  /** Present if the engine has no sessions, and each entry expires `ttlMs` after its enqueue or its last renewal. */
  renewEntries?(entries: readonly OwnEntry[]): ReturnType<RenewEntries>
  /** Calls the listener once, when the engine reports that the session has expired. */
  onEnd?(listener: (reason: Error) => void): void
  /**
   * Calls the listener when the session loses its server, before another one is contacted, and again once it has
   * reconnected. Absent if `ttlMs` never changes.
   */
  onMove?(listener: () => void): void
  /** Removes all entries of the session. Never rejects: entries that cannot be removed now expire, or are removed in the background. */
  close(): Promise<void>
}
