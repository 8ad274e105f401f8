import type { Timer } from '../../../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import type { Session } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { LogAccess } from './log-access.ts'

/**
 * Longest time for which a cluster member serves clients without contact with the leader, in ms. It exceeds the time to
 * elect a new leader, even if the old one hangs, and it bounds the staleness of reads.
 */
export const SERVING_LEASE_MS = 3_000
const REPORT_MS = 250

/** The coordinator's callbacks for leadership and for the lease. */
export interface ServingLeaseOwner {
  /** Called periodically with the epoch in which this server leads, or undefined if it is not the leader. */
  leadershipChanged(leaderEpoch: number | undefined): void
  /** Allows clients to be served until `untilMs`. */
  leaseRenewed(untilMs: number): void
  /** The sessions whose clients are connected to this server. */
  connectedSessions(): Iterable<Session>
  /** Called periodically while the lease is expired. Clients must move to another server. */
  leaseExpired(): void
}

/**
 * A cluster member's right to serve clients. The member periodically reports its active sessions to the leader, which
 * keeps them alive, and each confirmed report renews the lease. So under any partition, no client believes its session
 * to be alive for longer than the leader does.
 */
export class ServingLease {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'timers'>
  readonly #log: LogAccess
  readonly #owner: ServingLeaseOwner
  /** This server's random number; see `Joining`. */
  readonly #server: number
  /** Sessions whose activity the leader has not confirmed yet, with the time of their last packet. */
  readonly #touched = new Map<Session, number>()
  #untilMs = Number.NEGATIVE_INFINITY
  #epoch = 0
  #timer: Timer | undefined

  constructor(
    world: Pick<CoordinatorWorld, 'clock' | 'timers'>,
    log: LogAccess,
    server: number,
    owner: ServingLeaseOwner,
  ) {
    this.#world = world
    this.#log = log
    this.#owner = owner
    this.#server = server
  }

  start(): void {
    this.#owner.leaseRenewed(this.#untilMs)
    this.#tick()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  touch(session: Session): void {
    this.#touched.set(session, this.#world.clock.monotonicMs())
  }

  forget(session: Session): void {
    this.#touched.delete(session)
  }

  /** Maps the unreported sessions to their new objects after a snapshot has replaced the state. */
  replaced(sessionOf: (id: bigint) => Session | undefined): void {
    const touched = [...this.#touched]
    this.#touched.clear()
    for (const [{ id }, touchedMs] of touched) {
      const session = sessionOf(id)
      if (session) this.#touched.set(session, touchedMs)
    }
  }

  readonly #tick = (): void => {
    const nowMs = this.#world.clock.monotonicMs()
    this.#owner.leadershipChanged(this.#log.leaderEpoch)
    // A new leader does not know which sessions are connected here.
    if (this.#epoch !== this.#log.epoch)
      for (const session of this.#owner.connectedSessions()) this.touch(session)
    this.#epoch = this.#log.epoch
    if (nowMs > this.#untilMs) this.#owner.leaseExpired()
    this.#log.reportToLeader(writeReport(this.#server, this.#touched.keys()), () => this.#confirmed(nowMs))
    this.#timer = this.#world.timers.after(REPORT_MS, this.#tick)
  }

  #confirmed(askedMs: number): void {
    for (const [session, touchedMs] of this.#touched) if (touchedMs <= askedMs) this.#touched.delete(session)
    this.#untilMs = Math.max(this.#untilMs, askedMs + SERVING_LEASE_MS)
    this.#owner.leaseRenewed(this.#untilMs)
  }
}

export interface Report {
  readonly server: number
  readonly sessionIds: readonly bigint[]
}

/** u32 server, then u32 high and u32 low of each session. */
function writeReport(server: number, sessions: Iterable<Session>): Uint8Array {
  const writer = new ByteWriter(64)
  writer.uint32(server)
  for (const { idHigh, idLow } of sessions) {
    writer.uint32(idHigh)
    writer.uint32(idLow)
  }
  return writer.take(0)
}

export function readReport(data: Uint8Array): Report {
  const reader = new ByteReader(data)
  const server = reader.uint32()
  const sessionIds: bigint[] = []
  while (reader.remaining > 0) sessionIds.push(reader.int64())
  return { server, sessionIds }
}
