import { BackgroundTask, describeError, type TaskWorld, TIMER_MS_MAX } from '../../platform/base/index.ts'
import { nodeTaskWorld } from '../../platform/host/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { Replay, ReplicationSupport } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import { CHECK_STATEMENTS_MS, isOutage, type ServerHealth } from './server-health.ts'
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

/** A result from a replica, with the session that the caller must release. */
export interface ReplicaAnswer<Result> {
  readonly result: Result
  readonly session: Session
}

/** The connections to one replica. */
interface ReplicaServer {
  readonly url: string
  readonly health: ServerHealth
  readonly pool: LazyPool
  readonly control: LazyPool
}

interface Replica extends ReplicaServer {
  /** The sessions of reads that have no rows yet, and so can still be repeated on the primary. */
  readonly waiting: Set<Session>
  /** The newest sample that it has applied. */
  applied?: Sample | undefined
  /** Newer samples, oldest first. */
  pending: Sample[]
  /** Monotonic time of the last commit that it has applied, in ms. */
  lastCommitAtMs?: number | undefined
  /** The result of its last successful check. */
  replay?: Replay | undefined
  /** The result of `Replay.isAheadOf` for the newest sample. Undefined until a sample has followed a check. */
  isAhead?: boolean | undefined
  check?: BackgroundTask
  /** Set if a read has got no connection, or the last check has found no position of the primary. */
  problem?: string | undefined
}

const CHECKS_PER_MAX_LAG = 4
/** Longest time between two samples or checks, also after failures, in ms. */
const INTERVAL_MS_MAX = 1_000

/**
 * Runs reads on the replicas of one source. A periodic check samples the primary's log position and asks each replica whether
 * it has applied that, so neither writes nor reads need an extra round trip, and no clocks of different machines are compared.
 *
 * A sample stays valid for `maxLagMs`, also if the primary goes down. Only a process that has never reached the primary has no
 * sample. It takes the age of a replica's last commit as the lag, which is an upper bound if the two clocks agree.
 */
export class Replicas {
  readonly #source: Source
  readonly #replication: ReplicationSupport
  readonly #replicas: readonly Replica[]
  readonly #maxLagMs: number
  readonly #timeoutMs: number
  readonly #world: TaskWorld
  #sampling: BackgroundTask | undefined
  /** The history of the newest sample. Undefined until the primary has answered. */
  #history: string | undefined
  /** Resolves when each replica has been checked once. */
  #firstChecks: Promise<unknown> | undefined
  #next = 0

  constructor(
    source: Source,
    replication: ReplicationSupport,
    servers: readonly ReplicaServer[],
    { maxLagMs, connectTimeoutMs }: { readonly maxLagMs: number; readonly connectTimeoutMs: number },
    world: TaskWorld = nodeTaskWorld,
  ) {
    this.#source = source
    this.#replication = replication
    this.#replicas = servers.map((server) => ({ ...server, waiting: new Set(), pending: [] }))
    this.#maxLagMs = maxLagMs
    this.#timeoutMs = Math.min(connectTimeoutMs + CHECK_STATEMENTS_MS, TIMER_MS_MAX)
    this.#world = world
  }

  start(): void {
    if (this.#sampling) return
    const gapMs = Math.min(this.#maxLagMs / CHECKS_PER_MAX_LAG, INTERVAL_MS_MAX)
    const limits = { timeoutMs: this.#timeoutMs, backoffMs: gapMs, backoffMsMax: INTERVAL_MS_MAX }

    // A task for each replica, so that a silent one does not delay the others. Each sample brings the next run forward.
    const firstChecks = this.#replicas.map(
      (replica) =>
        new Promise<void>((onChecked) => {
          replica.check = new BackgroundTask(this.#world, {
            ...limits,
            run: (signal) => this.#check(replica, signal).finally(onChecked),
            intervalMs: INTERVAL_MS_MAX,
            reporter: new TaskLog(`lag check of the replica ${replica.url}`),
          })
          replica.check.wake()
        }),
    )
    this.#firstChecks = Promise.all(firstChecks)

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
    return this.#replicas.map((replica) => {
      const state = this.#stateOf(replica, this.#isPrimaryDown)
      return {
        source: this.#source.name,
        url: replica.url,
        isAvailable: this.#canServe(replica, 'any', this.#isPrimaryDown),
        isCurrent: this.#canServe(replica, 'own-writes', this.#isPrimaryDown),
        lagMs: state && Math.round(this.#world.clock.monotonicMs() - state.atMs),
        problem: this.#problemOf(replica),
      }
    })
  }

  /** Refuses a primary that has no position. If it is down or overdue, the samples report that later. */
  async checkPrimary(): Promise<void> {
    const { checkPrimary } = this.#replication
    if (!checkPrimary) return

    await this.#source.health.unlessOverdue(this.#source.check(checkPrimary)).catch((error) => {
      if (!isOutage(error)) throw error
    })
  }

  position(): Promise<string> {
    return this.#source.check((session) => this.#replication.positionOf(session))
  }

  /** Runs `action` on the next replica that is fresh enough, and fails if that does. Undefined if there is none. */
  async read<Result>(
    freshness: Freshness,
    action: (session: Session) => Promise<Result>,
    isPrimaryDown: boolean = this.#isPrimaryDown,
  ): Promise<ReplicaAnswer<Result> | undefined> {
    const fit = this.#replicas.filter((replica) => this.#canServe(replica, freshness, isPrimaryDown))
    const replica = fit[this.#next++ % fit.length]
    if (!replica) return undefined

    let session: Session
    try {
      session = await replica.pool.acquire()
    } catch (error) {
      replica.problem = describeError(error)
      throw error
    }

    let answer: ReplicaAnswer<Result> | undefined
    replica.waiting.add(session)
    try {
      const isFresh =
        typeof freshness === 'string' ||
        (await this.#replication.replayOf(session))?.hasReached(freshness.position)
      if (isFresh) answer = { session, result: await action(session) }
      return answer
    } finally {
      replica.waiting.delete(session)
      if (!answer) session.release()
    }
  }

  /** Like `read`, after the primary has failed. In a process that has just started, it waits until a replica is checked. */
  async readWithoutPrimary<Result>(
    freshness: Freshness,
    action: (session: Session) => Promise<Result>,
  ): Promise<ReplicaAnswer<Result> | undefined> {
    if (!this.#replicas.some((replica) => this.#canServe(replica, freshness, true))) await this.#firstChecks
    return this.read(freshness, action, true)
  }

  async close(isCleanup = false): Promise<void> {
    void this.#sampling?.stop()
    this.#sampling = undefined
    for (const { check } of this.#replicas) void check?.stop()

    await Promise.all(
      this.#replicas.map(({ health, pool, control }) => health.close([pool, control], isCleanup)),
    )
  }

  get #isPrimaryDown(): boolean {
    return this.#sampling?.problem !== undefined || this.#source.health.isOverdue
  }

  #problemOf(replica: Replica): string | undefined {
    if (replica.check?.problem !== undefined) return describeError(replica.check.problem)
    if (replica.problem !== undefined) return replica.problem

    const ofSampling = this.#sampling?.problem
    if (ofSampling === undefined || this.#canServe(replica, 'any', true)) return undefined
    return `its lag is unknown: ${describeError(ofSampling)}`
  }

  /** The newest state of the primary that the replica is known to have. */
  #stateOf(replica: Replica, isPrimaryDown: boolean): Omit<Sample, 'position'> | undefined {
    if (this.#history !== undefined) return replica.applied
    const { lastCommitAtMs } = replica
    return isPrimaryDown && lastCommitAtMs !== undefined ? { atMs: lastCommitAtMs, writes: 0 } : undefined
  }

  #canServe(replica: Replica, freshness: Freshness, isPrimaryDown: boolean): boolean {
    if (replica.problem !== undefined || replica.check?.problem !== undefined) return false

    const state = this.#stateOf(replica, isPrimaryDown)
    if (!state || this.#world.clock.monotonicMs() - state.atMs > this.#maxLagMs) return false
    return freshness !== 'own-writes' || state.writes === this.#source.writes
  }

  async #sample(signal: AbortSignal): Promise<void> {
    const before = { atMs: this.#world.clock.monotonicMs(), writes: this.#source.writes }
    const replays = this.#replicas.map(({ replay }) => replay)
    const position = await this.#source
      .check((session) => this.#replication.positionOf(session, 'with-past'), signal)
      .catch((error) => {
        // The primary may have been demoted. Until a sample reaches the new one, the pools would go on reading the old.
        if (this.#sampling && this.#sampling.problem === undefined) this.#renewConnections()
        throw error
      })
    const newest = { ...before, position }

    // After a failover, the earlier samples may stand for writes that the new primary never had.
    const history = this.#replication.historyOf(newest.position)
    const isNewHistory = history !== this.#history
    if (isNewHistory && this.#history !== undefined) this.#renewConnections()
    this.#history = history

    for (const [at, replica] of this.#replicas.entries()) {
      replica.isAhead = replays[at]?.isAheadOf?.(newest.position)
      if (isNewHistory || replica.isAhead) replica.applied = undefined
      const kept = replica.pending.filter(({ atMs }) => !isNewHistory && newest.atMs - atMs <= this.#maxLagMs)
      replica.pending = [...kept, newest]
      replica.check!.schedule(0)
    }
  }

  #renewConnections(): void {
    this.#source.pool.renew()
    this.#source.control.renew()
  }

  async #check(replica: Replica, signal: AbortSignal): Promise<void> {
    const startMs = this.#world.clock.monotonicMs()
    const replay = await replica.control
      .use((session) => this.#replication.replayOf(session), signal)
      .catch((error) => {
        if (this.#sampling)
          this.#endLostReads(replica, signal.aborted, this.#world.clock.monotonicMs() - startMs)
        throw error
      })

    replica.lastCommitAtMs = replay?.commitAgeMs === undefined ? undefined : startMs - replay.commitAgeMs
    replica.replay = replay
    const isOnHistory =
      replay !== undefined &&
      (replay.isAheadOf ? replica.isAhead === false : replay.history === this.#history)
    const reached = isOnHistory && replica.pending.findLast(({ position }) => replay.hasReached(position))
    if (reached) {
      replica.applied = reached
      replica.pending = replica.pending.filter(({ atMs }) => atMs > reached.atMs)
    }

    const awaitsSample = this.#history === undefined || (replay?.isAheadOf && replica.isAhead === undefined)
    replica.problem = replica.applied || awaitsSample ? undefined : this.#whyUnused(replica)
  }

  /**
   * A failed check alone does not end a read: the replica may only have refused one more connection. A check without an answer
   * ends the reads that the primary can repeat. A stream that has delivered rows ends only if the whole server is silent.
   */
  #endLostReads(replica: Replica, isUnanswered: boolean, waitedMs: number): void {
    if (isUnanswered) for (const session of replica.waiting) session.disconnect?.()
    replica.health.suspect(waitedMs)
  }

  #whyUnused({ replay, isAhead }: Replica): string {
    if (isAhead && replay?.forgetsPast)
      return 'it does not log the transactions that it replicates, so it may have some that a failover has lost; rebuild it with log_bin and log_slave_updates'
    if (isAhead)
      return 'it has transactions that the primary lacks; check that it replicates that. Rebuild it if a failover has lost them; if they are errant GTIDs of maintenance, commit an empty transaction with each on the primary'
    if (replay?.history === undefined || replay.history === this.#history)
      return 'it has not reached any position of the primary; check that it replicates that'
    return `it is on ${replay.history}, and the primary on ${this.#history}; check that it replicates that. Without pg_read_all_stats, the role sees a new timeline only after the replica's next restartpoint`
  }
}
