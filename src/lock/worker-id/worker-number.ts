import type { FencedLease } from '../lease.ts'

/**
 * A number from 0 that no other process has, and a span of time that nobody else will ever have with it: what
 * generators of unique ids need, which put a time and a number into each id.
 *
 * What is promised, whatever clocks say and however long a process is frozen: the spans that two holders of one number
 * have reserved do not overlap. It is promised by the record of the number, which is written before a span is used, and
 * which only the latest holder can write; not by the lease, and not by anybody's clock.
 *
 * So its holder uses times from `freeFromMs` (included) to `reservedUntilMs` (excluded), and no others. It may use up
 * what it has reserved after the lease was lost, when the engine is down or while another process has the number.
 */
export interface WorkerNumber extends FencedLease {
  readonly number: number
  /** Everything that earlier holders reserved is below, ms since 1970. It was over by this process's clock. */
  readonly freeFromMs: number
  /** What this holder has reserved so far ends here; equal to `freeFromMs` until the first `reserve`. */
  readonly reservedUntilMs: number
  /**
   * Reserves all times below `untilMs`, ms since 1970; resolves once that is durable. A time that is reserved already
   * costs nothing. At most an hour ahead of this process's clock; reserve less: a number whose holder is gone is not given out before its reservation is over.
   *
   * Fails with `LOCK_LOST` once somebody else has the number, and with `LOCK_UNREACHABLE` where the engine does not
   * answer; `reservedUntilMs` then stays, and it can be tried again. After `LOCK_RECORD_LOST` nothing is reserved any more.
   */
  reserve(untilMs: number): Promise<void>
  /**
   * Gives back the times from `untilMs` on, none of which was used or ever will be: the next holder need not wait until
   * they are over. Fails like `reserve`.
   */
  giveBack(untilMs: number): Promise<void>
}

export interface WorkerOptions {
  /** Numbers go from 0 to one less. Everybody must name the same. Default 1 024. */
  readonly count?: number
  /**
   * Any text that says how number and time become an id. The first that is named for a space is kept for ever; who names
   * another gets `LOCK_LAYOUT_DIFFERS`. Default: nothing is compared.
   */
  readonly layout?: string
  /** As for a lock: how long a number stays taken when its holder falls silent, ms. */
  readonly ttlMs?: number
  /** How long to wait for a number while all are taken or reserved, ms; 0 tries each once. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}
