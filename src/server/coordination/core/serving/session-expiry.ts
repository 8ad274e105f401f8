import type { Timer } from '../../../../platform/base/index.ts'
import type { Session } from '../../../../protocols/zookeeper/internal.ts'
import { SessionLeases } from '../session-leases.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import { SERVING_LEASE_MS } from './serving-lease.ts'

/** The leader's record of a member that has clients. */
interface ReportingServer {
  /** Time of its last session report. */
  reportedMs: number
  /** The sessions that are or were connected to it. */
  readonly sessions: Set<Session>
}

/**
 * Limits on the sessions, and roughly on the ephemeral nodes, that one entry expires. Applying it blocks the server.
 */
const ENDED_MAX = 10_000
const NODES_MAX = 20_000

/**
 * Selects the expired sessions to end now; the rest follow a tick later. Those with the fewest nodes come first, so
 * that large sessions cannot keep small ones alive.
 */
export function endedAtOnce(sessions: readonly Session[]): readonly Session[] {
  const fewestFirst = sessions.toSorted((one, other) => one.ephemerals.size - other.ephemerals.size)
  let nodes = 0
  const end = fewestFirst.findIndex((session, at) => {
    nodes += session.ephemerals.size
    return at === ENDED_MAX || (nodes > NODES_MAX && at > 0)
  })
  return end === -1 ? fewestFirst : fewestFirst.slice(0, end)
}

/** A tick that is late by more than this fraction of a tick means that the process was stalled. */
const LATE_TICKS = 0.25

/**
 * Finds expired sessions on the leader. Time in which this process was stalled is subtracted from the clock, and
 * packets that arrived meanwhile are read first. A member's missing reports do not count against its clients either.
 */
export class SessionExpiry {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'timers'>
  readonly #tickMs: number
  readonly #leases: SessionLeases
  readonly #expire: (sessions: readonly Session[]) => void
  readonly #servers = new Map<number, ReportingServer>()
  #graceMs = 0
  #stalledMs = 0
  #dueMs = 0
  #timer: Timer | undefined

  constructor(
    world: Pick<CoordinatorWorld, 'clock' | 'timers'>,
    tickMs: number,
    expire: (sessions: readonly Session[]) => void,
  ) {
    this.#world = world
    this.#tickMs = tickMs
    this.#leases = new SessionLeases(tickMs)
    this.#expire = expire
  }

  /**
   * Starts the timer and grants every session a full timeout plus `graceMs`, the time for which a member that has not
   * reported yet may still serve clients.
   */
  start(sessions: Iterable<Session>, graceMs: number): void {
    this.stop()
    this.#graceMs = graceMs
    this.#arm()
    for (const session of sessions) this.#leases.touch(session, this.#nowMs() + graceMs)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#leases.clear()
    this.#servers.clear()
  }

  /** Extends a session's lease. Has no effect unless this server is the leader. */
  touch(session: Session): void {
    if (this.#timer) this.#leases.touch(session, this.#nowMs())
  }

  /** Records that the session's client has connected to `server`. */
  joined(server: number, session: Session): void {
    if (!this.#timer) return
    const known = this.#servers.get(server)
    known?.sessions.add(session)
    this.#leases.touch(session, this.#nowMs() + (known ? 0 : this.#graceMs))
  }

  /**
   * Handles a member's report of the sessions that were active since its last one. The first report lists all its
   * sessions.
   */
  reported(server: number, sessions: readonly Session[]): void {
    if (!this.#timer) return
    const known = this.#servers.get(server) ?? { reportedMs: 0, sessions: new Set() }
    this.#servers.set(server, known)
    known.reportedMs = this.#nowMs()
    for (const session of sessions) {
      known.sessions.add(session)
      this.touch(session)
    }
  }

  forget(session: Session): void {
    this.#leases.forget(session)
    for (const { sessions } of this.#servers.values()) sessions.delete(session)
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs() - this.#stalledMs
  }

  #arm(): void {
    this.#dueMs = this.#world.clock.monotonicMs() + this.#tickMs
    this.#timer = this.#world.timers.after(this.#tickMs, () => {
      // The simulator resumes a stalled process with its events in order of arrival. A zero timer puts the tick last.
      this.#timer = this.#world.timers.after(0, () => this.#tick())
    })
  }

  #tick(): void {
    const lateMs = this.#world.clock.monotonicMs() - this.#dueMs
    if (lateMs > this.#tickMs * LATE_TICKS) this.#stalledMs += lateMs
    this.#arm()
    const expired = this.#leases.expired(this.#knownUntilMs())
    if (expired.length > 0) this.#expire(expired)
  }

  /** The time up to which all session activity is known: that of the oldest report. */
  #knownUntilMs(): number {
    const nowMs = this.#nowMs()
    let knownMs = nowMs
    for (const [server, { reportedMs, sessions }] of this.#servers) {
      if (nowMs - reportedMs <= SERVING_LEASE_MS) knownMs = Math.min(knownMs, reportedMs)
      else {
        // The member's serving lease has expired. Its last contact with each client is unknown, so all get a full
        // timeout.
        this.#servers.delete(server)
        for (const session of sessions) this.#leases.touch(session, nowMs)
      }
    }
    return knownMs
  }
}
