import { withoutCredentials } from '../../platform/base/index.ts'
import type { DatabaseHandle, Transactions } from '../../transaction/index.ts'
import { dalError } from '../core/index.ts'
import type { BaseEngine, Engine } from '../engines/engine.ts'
import type { Decode } from '../engines/raw-result.ts'
import type { Session } from '../engines/session.ts'
import type { ResolvedOptions } from '../options.ts'
import { Replicas } from './replicas.ts'
import { isOutage, ServerHealth } from './server-health.ts'
import { LazyPool, Source } from './source.ts'

/** The checks and the coordinator that a cluster of shards has beyond its databases. */
export interface Sharding {
  readonly isBestEffort?: boolean
  /** Called before a source is used. Returns a promise if its layout or schema must be checked first. */
  checkLayout(source: number): Promise<void> | undefined
  /** Fails unless the replica of this session has recorded the configured layout. */
  checkReplica?(source: number, session: Session): Promise<void>
  /** Returns the coordinator of the option `transactions`. */
  coordinator?(): Coordinator | undefined
}

/** Supplies the transaction manager for writes to several sources. It may lack sources that were down when it started. */
export interface Coordinator {
  /** Undefined while no manager could be started. */
  readonly transactions: Transactions | undefined
  /** True for a manager that the application has connected to pools of its own. */
  readonly usesApplicationPools: boolean
  /**
   * Called before a transaction begins, with its sources if they are known. Returns a promise, which never fails, if it first
   * looks for sources that were slow to answer or have returned.
   */
  refresh(needed?: readonly number[]): Promise<void> | undefined
  /** The source as a manager knows it, by default the current one. Fails with `DAL_UNAVAILABLE` if the manager lacks it. */
  handleOf(source: number, manager?: Transactions): Promise<DatabaseHandle>
  /** The error for a write to several sources while there is no manager. */
  unavailable(): Error
}

/**
 * `primary`, `control` and `replica` are the pools of a source. A coordinator lends the other sessions within a transaction:
 * `lent` from the pool of the source, and `application` from a pool of the application.
 */
export type SessionOrigin = 'primary' | 'control' | 'replica' | 'lent' | 'application'

/** Checks or changes the settings of each session before its use. */
export interface SessionSetup {
  /** Returns a promise if it must send statements. */
  prepare(session: Session, source: number, origin: SessionOrigin): Promise<void> | undefined
}

/** The databases behind one dialect. */
export class Cluster<Kind extends BaseEngine = Engine> {
  readonly engine: Kind
  readonly sources: readonly Source[]
  /** By source; undefined for a source without replicas. */
  readonly replicas: readonly (Replicas | undefined)[]
  readonly columns: ReadonlyMap<string, Decode>
  readonly lockTimeoutMs: number | undefined
  readonly isBestEffort: boolean
  readonly #sharding: Sharding | undefined
  readonly #setups: readonly (SessionSetup | undefined)[]
  /** Number of connections that Kysely holds for the application's statements and transactions. */
  connectionsInUse = 0
  /** Number of Kysely instances that have begun to use the dialect and are not destroyed. */
  #drivers = 0
  #isDestroyed = false
  /** A transaction manager that has the Kysely instance among its databases. */
  #attached: Transactions | undefined

  constructor(
    options: ResolvedOptions<Kind>,
    sharding?: Sharding,
    setups: readonly (SessionSetup | undefined)[] = [],
  ) {
    const { engine, poolSize: size, connectTimeoutMs, lockTimeoutMs } = options
    this.engine = engine
    this.columns = options.columns
    this.lockTimeoutMs = lockTimeoutMs
    this.isBestEffort = sharding?.isBestEffort ?? false
    this.#sharding = sharding
    this.#setups = setups

    const poolOptions = { size, connectTimeoutMs, lockTimeoutMs }
    const checkOpen = (): void => {
      if (this.#isDestroyed)
        throw dalError(
          'DAL_UNAVAILABLE',
          'the database was closed by destroy(); create another Kysely instance',
        )
    }
    this.sources = options.sources.map(
      ({ name, primary }, index) =>
        new Source(
          engine,
          primary,
          { ...poolOptions, label: name },
          checkOpen,
          (origin) => (session) => this.prepare(session, index, origin),
        ),
    )
    for (const [index, { connections }] of this.sources.entries()) {
      connections.link(this.sources[0]!.connections)
      if (this.sources.length > 1) connections.onCrowded = () => this.#examineOthers(index)
    }

    this.replicas = options.sources.map(({ replicas, maxLagMs }, index) => {
      const servers = replicas.map((url) => {
        const label = withoutCredentials(url)
        const health = new ServerHealth(engine, url, { ...poolOptions, label })
        const pool = new LazyPool(engine, url, health, size, checkOpen, (session) =>
          this.prepare(session, index, 'replica'),
        )
        return { url: label, health, pool, control: new LazyPool(engine, url, health, 1, checkOpen) }
      })
      return servers.length > 0
        ? new Replicas(this.sources[index]!, engine.replication!, servers, { maxLagMs, connectTimeoutMs })
        : undefined
    })
  }

  /** True if a Kysely instance uses the cluster, and so will close it. */
  get hasDriver(): boolean {
    return this.#drivers > 0
  }

  /** True after the last user has closed it. Nothing reconnects until another driver starts. */
  get isDestroyed(): boolean {
    return this.#isDestroyed
  }

  get coordinator(): Coordinator | undefined {
    return this.#sharding?.coordinator?.()
  }

  /** The transaction manager for writes to several sources. */
  get transactions(): Transactions | undefined {
    return this.coordinator ? this.coordinator.transactions : this.#attached
  }

  /** Offers a transaction manager, which is used if the options name no other way to write to several sources. */
  attach(transactions: Transactions): void {
    if (!this.isBestEffort) this.#attached ??= transactions
  }

  handleOf(source: number, manager?: Transactions): Promise<DatabaseHandle> {
    return this.coordinator?.handleOf(source, manager) ?? this.sources[source]!.handle()
  }

  /** Called before a source is used. Returns a promise if its layout or schema must be checked first. */
  checkLayout(source: number): Promise<void> | undefined {
    return this.#sharding?.checkLayout(source)
  }

  /** Called before a session is used. Returns a promise if its settings must be checked or changed first. */
  prepare(session: Session, source: number, origin: SessionOrigin): Promise<void> | undefined {
    let preparing: Promise<void> | undefined
    for (const setup of this.#setups) {
      const next = (): Promise<void> | undefined => setup?.prepare(session, source, origin)
      preparing = preparing ? preparing.then(next) : next()
    }
    return preparing
  }

  /** Like `checkLayout`, for a read that a replica can answer. Resolves with false if the primary is down or overdue. */
  tryCheckLayout(source: number): Promise<boolean> | undefined {
    const check = this.checkLayout(source)
    if (!check) return undefined

    return this.sources[source]!.health.unlessOverdue(check).then(
      () => true,
      (error) => (isOutage(error) ? false : Promise.reject(error)),
    )
  }

  async checkReplica(source: number, session: Session): Promise<void> {
    await this.#sharding?.checkReplica?.(source, session)
  }

  /**
   * Asks all sources at once. After the first answer the others get 2 s more, so that a silent source does not hold
   * up work that can do without it.
   */
  async askAll<Result>(
    ask: (source: Source, index: number) => Promise<Result>,
  ): Promise<PromiseSettledResult<Result>[]> {
    const wereOverdue = this.sources.map(({ health }) => health.isOverdue)
    const answers = this.sources.map(ask)
    await Promise.any(answers).catch(() => {})

    return Promise.allSettled(
      answers.map((answer, at) => this.sources[at]!.health.unlessOverdue(answer, wereOverdue[at])),
    )
  }

  /** Reads the layout or the catalog of a source: from its primary, or while that is down from a replica within `maxLagMs`. */
  async inspect<Result>(source: number, read: (session: Session) => Promise<Result>): Promise<Result> {
    const primary = this.sources[source]!
    const replicas = this.replicas[source]
    const check = primary.check(read)
    if (!replicas) return check

    try {
      return await primary.health.unlessOverdue(check)
    } catch (error) {
      if (!isOutage(error)) throw error
    }

    const answer = await replicas.readWithoutPrimary('any', read)
    answer?.session.release()
    // A primary that is only slow may still answer.
    return answer ? answer.result : check
  }

  /** Called when a Kysely instance begins to use the cluster. */
  addDriver(): void {
    this.#drivers++
    this.#isDestroyed = false
    for (const replicas of this.replicas) replicas?.start()
  }

  /** `isFinal` is false after a failed start, which Kysely repeats with the next query. */
  removeDriver(isFinal: boolean): Promise<void> {
    this.#attached = undefined
    return --this.#drivers === 0 && isFinal ? this.destroy() : this.close()
  }

  /** Closes all connections, and refuses new ones. */
  destroy(): Promise<void> {
    this.#isDestroyed = true
    return this.close()
  }

  /** Waits for the statements in flight, except on a server that is silent. */
  async close(): Promise<void> {
    const isCleanup = this.connectionsInUse === 0
    await Promise.all(
      this.sources.map(async (source, index) => {
        const replicasClosed = this.replicas[index]?.close(isCleanup)
        // A read that a replica fails meanwhile still needs the primary.
        if (!isCleanup) await replicasClosed
        await Promise.all([replicasClosed, source.close(isCleanup)])
      }),
    )
  }

  /**
   * Transactions that wait for a silent source keep their connections to the others, and would soon hold all of them. No further
   * request then reaches the silent source, whose check would notice it.
   */
  #examineOthers(crowded: number): void {
    for (const [index, { health }] of this.sources.entries()) {
      const check = index === crowded ? undefined : this.checkLayout(index)
      if (check) health.examine(check)
    }
  }
}
