import { backoffMs } from '../base/index.ts'

/** The backoff, in ms. It starts again after a quiet period. */
const BACKOFF_MS = 100
const BACKOFF_MS_MAX = 1_000
const QUIET_MS = 5_000

/**
 * Limits how often the connections to a server that refuses writes are replaced. After a failover a new connection reaches the
 * new primary, but the address may also keep leading to a replica, which still serves reads.
 */
export class ReplicaBackoff {
  /** Replacements in a row, and the monotonic time before which there is no other. */
  #replacements = 0
  #keepsUntilMs = Number.NEGATIVE_INFINITY

  /** Returns true if a replacement is due, and then starts the next backoff period. */
  tryReplace(): boolean {
    const nowMs = performance.now()
    if (nowMs < this.#keepsUntilMs) return false
    if (nowMs - this.#keepsUntilMs > QUIET_MS) this.#replacements = 0
    this.#keepsUntilMs = nowMs + backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, this.#replacements++, Math.random())
    return true
  }
}
