import type { Timer } from '../../../base/index.ts'
import { ByteReader, ByteWriter } from '../../../bytes/index.ts'
import type { Session } from '../session.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { LogAccess } from './log-access.ts'

/**
 * So long a server of a cluster serves its clients without a word from the leader, ms. Longer than the others need to elect
 * a new one, also where the old one hangs; and so stale its reads can be at most.
 */
export const SERVING_LEASE_MS = 3_000
const REPORT_MS = 250

/** The coordinator, as far as it depends on who leads. */
export interface ServingLeaseOwner {
  /** This server leads in that reign; undefined: it does not. Told again and again. */
  leadershipChanged(leaderEpoch: number | undefined): void
  /** Clients may be answered until then. */
  leaseRenewed(untilMs: number): void
  /** Whose clients are connected here. */
  connectedSessions(): Iterable<Session>
  /** No leader was heard of for too long: clients have to go elsewhere. Told again and again. */
  leaseExpired(): void
}

/**
 * Keeps a server of a cluster in touch with its leader: says whom it heard from, so that their sessions live on, and learns
 * until when it may answer its clients. So no client that was answered takes its session for alive longer than the leader
 * does, whatever is cut off from whom.
 */
export class ServingLease {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'timers'>
  readonly #log: LogAccess
  readonly #owner: ServingLeaseOwner
  /** The number of this server. */
  readonly #server: number
  /** Whom the leader may not have heard of yet, and when this server last heard from them. */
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

  /** Other objects are the sessions now; the leader still has to hear from whom this server has heard. */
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
    // A new leader does not know whose clients are here.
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
