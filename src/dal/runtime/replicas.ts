import { BackgroundTask, shownError, type TaskWorld } from '../../base/index.ts'
import { nodeTaskWorld } from '../../engines/index.ts'
import { TaskLog } from '../../telemetry/index.ts'
import type { ReplicationSupport } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import { CHECK_STATEMENTS_MS, type LazyPool, type Source } from './source.ts'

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
  check?: BackgroundTask
  /** Set if a read has lost its connection, or the last check has found no known position. */
  problem?: string | undefined
}

const CHECKS_PER_MAX_LAG = 4
/** Longest time between two samples, also after failures, in ms. */
const INTERVAL_MS_MAX = 1_000

/**
 * Picks replicas for reads. A periodic check samples the primary's log position and asks each replica whether it has applied
 * that, so neither writes nor reads need an extra round trip, and no clocks of different machines are compared.
 */
export class Replicas {
  readonly #source: Source
  readonly #replication: ReplicationSupport
  readonly #replicas: readonly Replica[]
  readonly #maxLagMs: number
  readonly #timeoutMs: number
  readonly #world: TaskWorld
  #sampling: BackgroundTask | undefined
  #next = 0

  constructor(
    source: Source,
    replication: ReplicationSupport,
    replicas: readonly Pick<Replica, 'url' | 'pool' | 'control'>[],
    { maxLagMs, connectTimeoutMs }: { readonly maxLagMs: number; readonly connectTimeoutMs: number },
    world: TaskWorld = nodeTaskWorld,
  ) {
    this.#source = source
    this.#replication = replication
    this.#replicas = replicas.map((replica) => ({ ...replica, pending: [] }))
    this.#maxLagMs = maxLagMs
    this.#timeoutMs = connectTimeoutMs + CHECK_STATEMENTS_MS
    this.#world = world
  }

  start(): void {
    if (this.#sampling) return
    const gapMs = Math.min(this.#maxLagMs / CHECKS_PER_MAX_LAG, INTERVAL_MS_MAX)
    const limits = { timeoutMs: this.#timeoutMs, backoffMs: gapMs, backoffMsMax: INTERVAL_MS_MAX }
    // A task for each replica, so that a silent one does not delay the others.
    for (const replica of this.#replicas)
      replica.check = new BackgroundTask(this.#world, {
        ...limits,
        run: (signal) => this.#check(replica, signal),
        reporter: new TaskLog(`lag check of the replica ${replica.url}`),
      })
    this.#sampling = new BackgroundTask(this.#world, {
      ...limits,
      run: (signal) => this.#sample(signal),
      intervalMs: 0,
      gapMs,
      reporter: new TaskLog(`sampling of the log position of ${this.#source.name}`),
    })
    this.#sampling.wake()
  }

  get status(): ReplicaStatus[] {
    return this.#replicas.map((replica) => ({
      source: this.#source.name,
      url: replica.url,
      isAvailable: this.#canServe(replica, 'any'),
      isCurrent: this.#canServe(replica, 'own-writes'),
      lagMs: replica.applied && Math.round(this.#world.clock.monotonicMs() - replica.applied.atMs),
      problem: this.#problemOf(replica),
    }))
  }

  async position(signal?: AbortSignal): Promise<string> {
    const { positionSql } = this.#replication
    return String(await this.#source.control.use((session) => session.scalar(positionSql), signal))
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
    void this.#sampling?.stop()
    this.#sampling = undefined
    for (const { check } of this.#replicas) void check?.stop()
    await Promise.all(this.#replicas.flatMap(({ pool, control }) => [pool.close(), control.close()]))
  }

  #problemOf({ check, problem }: Replica): string | undefined {
    const ofSampling = this.#sampling?.problem
    if (ofSampling !== undefined) return `its lag is unknown: ${shownError(ofSampling)}`
    return check?.problem === undefined ? problem : shownError(check.problem)
  }

  #canServe(replica: Replica, freshness: Freshness): boolean {
    const { applied } = replica
    if (!applied || this.#world.clock.monotonicMs() - applied.atMs > this.#maxLagMs) return false
    if (this.#problemOf(replica) !== undefined) return false
    return freshness !== 'own-writes' || applied.writes === this.#source.writes
  }

  async #sample(signal: AbortSignal): Promise<void> {
    const before = { atMs: this.#world.clock.monotonicMs(), writes: this.#source.writes }
    const newest = { ...before, position: await this.position(signal) }
    for (const replica of this.#replicas) {
      replica.pending = [
        ...replica.pending.filter(({ atMs }) => newest.atMs - atMs <= this.#maxLagMs),
        newest,
      ]
      replica.check!.schedule(0)
    }
  }

  async #check(replica: Replica, signal: AbortSignal): Promise<void> {
    await replica.control.use(async (session) => {
      for (const sample of replica.pending.toReversed()) {
        if (!(await this.#hasReached(session, sample.position))) continue
        replica.applied = sample
        replica.pending = replica.pending.filter(({ atMs }) => atMs > sample.atMs)
        return
      }
    }, signal)
    replica.problem = replica.applied
      ? undefined
      : 'it has not reached any position of the primary; check that it replicates that'
  }

  async #hasReached(session: Session, position: string): Promise<boolean> {
    return (await session.query(this.#replication.reached(position))).rows[0]?.[0] === '1'
  }
}
