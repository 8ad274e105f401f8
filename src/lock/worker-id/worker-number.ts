import type { FencedLease } from '../lease.ts'

/**
 * A leased worker id with exclusive time ranges, for generators that put a timestamp and a worker id into each id.
 *
 * The ranges reserved by two holders of one worker id never overlap, regardless of clocks and process pauses. This
 * rests on the worker id's record, which is written before a range is used and which only the latest holder can write.
 * It does not rest on the lease.
 *
 * The holder uses only times in [`freeFromMs`, `reservedUntilMs`). It may use up its range even after the lease was
 * lost, while the engine is down or another process has the worker id.
 */
export interface WorkerNumber extends FencedLease {
  readonly number: number
  /** End of all earlier holders' reservations, in ms since 1970. By this process's clock it is in the past. */
  readonly freeFromMs: number
  /** End of this holder's reservation, in ms since 1970; equal to `freeFromMs` until the first `reserve`. */
  readonly reservedUntilMs: number
  /**
   * Reserves all times below `untilMs` (ms since 1970), and resolves once that is durable. Does no I/O if they are
   * already reserved. The limit is one hour ahead of the local clock. If the holder crashes, the worker id is
   * unavailable until the reservation ends.
   *
   * Fails with `LOCK_LOST` once another process has the worker id. After `LOCK_UNREACHABLE`, `reservedUntilMs` is
   * unchanged and the call can be retried. After `LOCK_RECORD_LOST`, no reservation is valid any more.
   */
  reserve(untilMs: number): Promise<void>
  /**
   * Releases the times from `untilMs` on, so that the next holder need not wait for them. The caller must never use
   * them. Fails like `reserve`.
   */
  giveBack(untilMs: number): Promise<void>
}

export interface WorkerOptions {
  /** Number of worker ids, which start at 0. Must be the same in all processes. Default 1,024. */
  readonly count?: number
  /**
   * Any text that describes the bit layout of the ids. The first one given for a space is stored permanently, and any
   * other fails with `LOCK_LAYOUT_DIFFERS`. Default: no check.
   */
  readonly layout?: string
  /** Time after which the lease of an unresponsive holder expires, in ms. */
  readonly ttlMs?: number
  /** Time to wait while all worker ids are taken or reserved, in ms; 0 tries each one once. */
  readonly timeoutMs?: number
  /** Aborting ends the wait, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
}
