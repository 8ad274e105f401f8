import { shownError } from '../../base/index.ts'
import type { ReplicationSupport } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import type { LazyPool, Source } from './source.ts'

/** The state of one replica, as its last check found it. */
export interface ReplicaStatus {
  readonly source: string
  /** Its URL without credentials. */
  readonly url: string
  /** It answers, and its lag is within `maxLagMs`. */
  readonly isAvailable: boolean
  /** It also has every write of this process, so plain reads go to it. */
  readonly isCurrent: boolean
  /** Age of the newest state of the primary that it is known to have, in ms. */
  readonly lagMs: number | undefined
  readonly problem: string | undefined
}

/** The writes that a read must see. */
export type Freshness = 'own-writes' | 'any' | { readonly position: string }

/** A position of the primary, and the time and write count just before it was read. */
interface Sample {
  readonly position: string
  readonly atMs: number
  readonly writes: number
}

interface Replica {
  readonly url: string
  readonly pool: LazyPool
  readonly control: LazyPool
  /** The newest sample that it has applied. */
  applied?: Sample | undefined
  /** Newer samples, oldest first. */
  pending: Sample[]
  isChecking: boolean
  problem?: string | undefined
}

const CHECKS_PER_MAX_LAG = 4

/**
 * Picks replicas for reads. A periodic check samples the primary's log position and asks each replica whether it has applied
 * that, so neither writes nor reads need an extra round trip, and no clocks of different machines are compared.
 */
export class Replicas {
  readonly #source: Source
  readonly #replication: ReplicationSupport
  readonly #replicas: readonly Replica[]
  readonly #maxLagMs: number
  #timer: NodeJS.Timeout | undefined
  #isSampling = false
  #next = 0

  constructor(
    source: Source,
    replication: ReplicationSupport,
    replicas: readonly Pick<Replica, 'url' | 'pool' | 'control'>[],
    maxLagMs: number,
  ) {
    this.#source = source
    this.#replication = replication
    this.#replicas = replicas.map((replica) => ({ ...replica, pending: [], isChecking: false }))
    this.#maxLagMs = maxLagMs
  }

  start(): void {
    this.#timer ??= setInterval(
      () => void this.#sample(),
      Math.min(this.#maxLagMs / CHECKS_PER_MAX_LAG, 1_000),
    ).unref()
    void this.#sample()
  }

  get status(): ReplicaStatus[] {
    return this.#replicas.map((replica) => ({
      source: this.#source.name,
      url: replica.url,
      isAvailable: this.#canServe(replica, 'any'),
      isCurrent: this.#canServe(replica, 'own-writes'),
      lagMs: replica.applied && Math.round(performance.now() - replica.applied.atMs),
      problem: replica.problem,
    }))
  }

  position(): Promise<string> {
    return this.#source.control.use(async (session) =>
      String(await session.scalar(this.#replication.positionSql)),
    )
  }

  /** A session on the next replica that is fresh enough; undefined if the primary must answer. */
  async acquire(freshness: Freshness): Promise<Session | undefined> {
    const fit = this.#replicas.filter((replica) => this.#canServe(replica, freshness))
    const replica = fit[this.#next++ % fit.length]
    if (!replica) return undefined
    let session: Session | undefined
    try {
      session = await replica.pool.acquire()
      if (typeof freshness === 'string' || (await this.#hasReached(session, freshness.position)))
        return session
    } catch (error) {
      if (!session || session.isLost) replica.problem = shownError(error)
    }
    session?.release()
    return undefined
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    await Promise.all(this.#replicas.flatMap(({ pool, control }) => [pool.close(), control.close()]))
  }

  #canServe({ applied, problem }: Replica, freshness: Freshness): boolean {
    if (!applied || problem !== undefined || performance.now() - applied.atMs > this.#maxLagMs) return false
    return freshness !== 'own-writes' || applied.writes === this.#source.writes
  }

  async #sample(): Promise<void> {
    if (this.#isSampling) return
    this.#isSampling = true
    const before = { atMs: performance.now(), writes: this.#source.writes }
    try {
      const sample = { ...before, position: await this.position() }
      if (this.#timer) for (const replica of this.#replicas) void this.#check(replica, sample)
    } catch (error) {
      for (const replica of this.#replicas) replica.problem = `its lag is unknown: ${shownError(error)}`
    } finally {
      this.#isSampling = false
    }
  }

  async #check(replica: Replica, newest: Sample): Promise<void> {
    replica.pending = [...replica.pending.filter(({ atMs }) => newest.atMs - atMs <= this.#maxLagMs), newest]
    if (replica.isChecking) return
    replica.isChecking = true
    try {
      await replica.control.use(async (session) => {
        for (const sample of replica.pending.toReversed()) {
          if (!(await this.#hasReached(session, sample.position))) continue
          replica.applied = sample
          replica.pending = replica.pending.filter(({ atMs }) => atMs > sample.atMs)
          return
        }
      })
      replica.problem = replica.applied
        ? undefined
        : 'it has not reached any position of the primary; check that it replicates that'
    } catch (error) {
      replica.problem = shownError(error)
    } finally {
      replica.isChecking = false
    }
  }

  async #hasReached(session: Session, position: string): Promise<boolean> {
    return (await session.query(this.#replication.reached(position))).rows[0]?.[0] === '1'
  }
}
