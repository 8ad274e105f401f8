import type { ReadLevel } from '../../../../protocols/data-sets/index.ts'

/** Age of the last read barrier at which a bounded-staleness read starts another in the background, in ms. */
const REFRESH_MS = 250

/**
 * Decides whether a server may answer a read from its own state. A read barrier that began at some time proves that
 * the state includes everything acknowledged before then. Only this server's monotonic clock is used.
 */
export class Freshness {
  #confirmedMs = Number.NEGATIVE_INFINITY
  #refreshedMs = Number.NEGATIVE_INFINITY

  /** Records a read barrier that has succeeded. */
  confirmed(beganMs: number): void {
    this.#confirmedMs = Math.max(this.#confirmedMs, beganMs)
  }

  /** True if the read must wait for a read barrier. `isBehind`: the client has seen a version that this server lacks. */
  needsBarrier(level: ReadLevel, isBehind: boolean, nowMs: number): boolean {
    if (typeof level === 'object') return nowMs - this.#confirmedMs >= level.maxStalenessMs
    return level === 'linearizable' || (level === 'sequential' && isBehind)
  }

  /** True if the caller should start a barrier without waiting for it, so that later reads need not wait either. */
  takeRefresh(level: ReadLevel, nowMs: number): boolean {
    if (typeof level !== 'object') return false
    const ageMs = nowMs - Math.max(this.#confirmedMs, this.#refreshedMs)
    if (ageMs < Math.min(REFRESH_MS, level.maxStalenessMs / 2)) return false
    this.#refreshedMs = nowMs
    return true
  }
}
