import type { Session } from '../../../protocols/zookeeper/internal.ts'

/**
 * The leader's session deadlines. They are not replicated: a new leader grants every session a full timeout. Times may
 * come from any monotonic clock.
 *
 * Deadlines are rounded up to the next tick, so touching a session again within a tick costs one lookup.
 */
export class SessionLeases {
  readonly #tickMs: number
  readonly #deadlines = new Map<Session, number>()
  readonly #buckets = new Map<number, Set<Session>>()

  /** `tickMs` is the maximum delay of an expiry. A large value makes expiries come in bursts. */
  constructor(tickMs: number) {
    this.#tickMs = tickMs
  }

  get size(): number {
    return this.#deadlines.size
  }

  /** Extends the session's lease to a full timeout from now. Never shortens it. */
  touch(session: Session, nowMs: number): void {
    const deadline = (Math.floor((nowMs + session.timeoutMs) / this.#tickMs) + 1) * this.#tickMs
    const before = this.#deadlines.get(session)
    if (before !== undefined && before >= deadline) return
    this.#leaveBucket(session, before)
    this.#enterBucket(session, deadline)
  }

  /** Removes a session that has ended. */
  forget(session: Session): void {
    this.#leaveBucket(session, this.#deadlines.get(session))
    this.#deadlines.delete(session)
  }

  /** Drops all deadlines, when another server becomes the leader. */
  clear(): void {
    this.#deadlines.clear()
    this.#buckets.clear()
  }

  /**
   * Returns the sessions whose lease has ended; propose `expire(session, session.lastIndex)` for each. A session that
   * is neither forgotten nor touched is returned again a tick later, because a proposal may be lost.
   */
  expired(nowMs: number): readonly Session[] {
    const found: Session[] = []
    for (const [deadline, sessions] of this.#buckets) {
      if (deadline > nowMs) continue
      this.#buckets.delete(deadline)
      for (const session of sessions) found.push(session)
    }
    const again = (Math.floor(nowMs / this.#tickMs) + 1) * this.#tickMs
    for (const session of found) this.#enterBucket(session, again)
    return found
  }

  #enterBucket(session: Session, deadline: number): void {
    this.#deadlines.set(session, deadline)
    const bucket = this.#buckets.get(deadline)
    if (bucket === undefined) this.#buckets.set(deadline, new Set([session]))
    else bucket.add(session)
  }

  #leaveBucket(session: Session, deadline: number | undefined): void {
    if (deadline === undefined) return
    const bucket = this.#buckets.get(deadline)
    bucket?.delete(session)
    if (bucket?.size === 0) this.#buckets.delete(deadline)
  }
}
