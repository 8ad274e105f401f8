import type { EntryEvent, QueueEntry, RecordStore } from '../core/index.ts'

/** An outside server that keeps the queues of locks. */
export interface LockEngine {
  /** Without credentials. */
  readonly url: string
  /** Opens a session that the engine ends `ttlMs` after it last heard of it, or as near to that as it can. */
  open(ttlMs: number): Promise<LockSession>
  close(): Promise<void>
}

/** What entering a queue gives. */
export interface Enqueued {
  /** In order of arrival, with the place that entered. */
  readonly entries: readonly QueueEntry[]
  /** Higher than that of every place that entered this queue before; undefined where the engine cannot promise it. */
  readonly token: bigint | undefined
}

/**
 * A session with an engine: its places in queues are there as long as it lives, and then go by themselves. Every call
 * ends within a time limit of the engine's own, and may fail with any error whose `outcome` is honest.
 */
export interface LockSession {
  /** As the engine grants it now: it can change while the session moves to another server, see `onMove`. */
  readonly ttlMs: number
  /** Names the space in which tokens rise; undefined where there are none. */
  readonly tokenDomain: string | undefined
  /** Undefined where a change that was confirmed can be lost. */
  readonly records: RecordStore | undefined
  /** Takes the last place of a queue, in one round trip. Again with the same id: finds the place that is there. */
  enqueue(queue: string, entry: QueueEntry): Promise<Enqueued>
  /** The queue in order of arrival, not older than the last reply to this session. */
  list(queue: string): Promise<readonly QueueEntry[]>
  /**
   * Resolves once one of the places, as this session listed them, has departed in that way, also where it had before;
   * may resolve early, or never if the notification is lost. Rejects with the signal's reason.
   */
  waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void>
  /** Tells whoever waits for this place that it has what it waited for. */
  markGranted(queue: string, entry: QueueEntry): Promise<void>
  /** Gives a place up, also one of which nobody knows whether it was taken. Fine if it is gone. */
  dequeue(queue: string, entry: QueueEntry): Promise<void>
  /**
   * Resolves if the engine held the session when it was asked, and holds it for another `ttlMs` from then: with all its
   * places, also those whose `enter` is not answered yet.
   */
  renew(): Promise<void>
  /** Calls the listener once, when the engine says that the session is over. */
  onEnd(listener: (reason: Error) => void): void
  /**
   * Calls the listener when the session has lost its server, before another is asked for it, and again when one has taken
   * it. Absent where `ttlMs` never changes.
   */
  onMove?(listener: () => void): void
  /** Leaves all its places. Never rejects: what the engine does not hear of goes by itself. */
  close(): Promise<void>
}
