import type { Timer } from '../../../base/index.ts'
import type { Session } from '../session.ts'
import { SessionLeases } from '../session-leases.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import { SERVING_LEASE_MS } from './serving-lease.ts'

/** What the leader knows of a server that has clients. */
interface ReportingServer {
  /** When it last said whom it had heard from. */
  reportedMs: number
  /** Whose clients are, or were, at it. */
  readonly sessions: Set<Session>
}

/** Sessions that end with one entry of the log, and about how many ephemeral nodes with them: nobody is served meanwhile. */
const ENDED_MAX = 10_000
const NODES_MAX = 20_000

/**
 * Which of the sessions whose time is over end now; the others are named again a tick later. Those with few nodes come first,
 * so that nobody keeps them alive by having many.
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

/** A tick that comes later than this share of a tick after its time found the process asleep. */
const LATE_TICKS = 0.25

/**
 * Finds, on the server that leads, the sessions whose clients have been silent for their whole time-out. Time during which
 * this process was stopped or busy is nobody's silence: it is taken out of the clock, and what arrived meanwhile is read
 * first. Nor is the silence of another server that of its clients.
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
   * Grants every session its full time from now, and `graceMs` more, and begins to watch the time. So long a server that has
   * not reported yet may go on answering clients.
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

  /** Of no interest unless this server leads. */
  touch(session: Session): void {
    if (this.#timer) this.#leases.touch(session, this.#nowMs())
  }

  /** The session's client came to that server. */
  joined(server: number, session: Session): void {
    if (!this.#timer) return
    const known = this.#servers.get(server)
    known?.sessions.add(session)
    this.#leases.touch(session, this.#nowMs() + (known ? 0 : this.#graceMs))
  }

  /** A server said that it has heard from these, and by now from nobody else; at first it names all that are at it. */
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
      // The sockets are read between a timer and the timer that it sets.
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

  /** Until when it is known who was silent: the moment of the oldest report. */
  #knownUntilMs(): number {
    const nowMs = this.#nowMs()
    let knownMs = nowMs
    for (const [server, { reportedMs, sessions }] of this.#servers) {
      if (nowMs - reportedMs <= SERVING_LEASE_MS) knownMs = Math.min(knownMs, reportedMs)
      else {
        // It serves nobody any more. Whom of its clients it answered last, nobody knows.
        this.#servers.delete(server)
        for (const session of sessions) this.#leases.touch(session, nowMs)
      }
    }
    return knownMs
  }
}
