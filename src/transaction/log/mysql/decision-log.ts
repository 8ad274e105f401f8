import {
  classifySqlError,
  ignoresReadOnly,
  type MysqlEngine,
  mysqlTableOf,
} from '../../../sql/connection/index.ts'
import { ensureMysqlTables, NOW_MS } from '../../../sql/index.ts'
import type { MysqlClient } from '../../resource/handle.ts'
import type { CommitRecord, CoordinatorInfo, CoordinatorLease, DecisionLog } from '../decision-log.ts'
import { isReusable, newCoordinatorId, nextEpoch } from '../epochs.ts'
import type { SagaLog } from '../saga-log.ts'
import { type LeaseRows, SqlLease } from '../sql-lease.ts'
import { SqlSagaLog } from '../sql-saga-log.ts'
import { confirmOnPrimary } from './demoted-primary.ts'
import { checkMayDelete, checkSinglePrimary, openLogEngine } from './engine.ts'
import { MysqlLogView, type StoredCoordinator } from './log-view.ts'
import { ReplicationWarning } from './replication-warning.ts'
import { mysqlSagaTable } from './saga-table.ts'
import { LOG_TABLES } from './tables.ts'

/** Connections for decisions, renewals and recovery, so that none of these waits for another. Each opens when it is needed. */
const LEASE_CONNECTIONS = 3
/** Saga writes run concurrently, so that their commits share a sync. */
const SAGA_CONNECTIONS = 8

const NOW = NOW_MS.mysql
/** `$1` is the coordinator id and `$2` the epoch. */
const IS_OWNED = 'name = $1 and epoch = $2'

/**
 * A compare-and-set that raises the epoch. It waits for the previous owner's writes in flight, and fences later ones.
 * Parameters: id, epoch, new epoch, resources, lease in ms.
 */
const ACQUIRE = `update fenbu_coordinator set epoch = $3, resources = $4, lease_ends_ms = ${NOW} + $5, lease_ms = $5
where ${IS_OWNED} and (lease_ends_ms is null or lease_ends_ms < ${NOW})`

/** Parameters: id, epoch, resources, lease in ms. */
const CREATE = `insert into fenbu_coordinator (name, epoch, resources, lease_ends_ms, lease_ms) values ($1, $2, $3, ${NOW} + $4, $4)`

/** Shortens a lease that ends more than its duration from now: it was granted before the clock was set back. */
const CAP = `update fenbu_coordinator set lease_ends_ms = ${NOW} + lease_ms where ${IS_OWNED} and lease_ends_ms > ${NOW} + lease_ms`

const RENEW = `update fenbu_coordinator set lease_ends_ms = ${NOW} + $3 where ${IS_OWNED}`
const FORGET = `delete fenbu_decision from fenbu_coordinator join fenbu_decision force index (primary) on coordinator = name
where ${IS_OWNED} and gid in $3`

/**
 * The shared lock on the coordinator's row serialises the write with a change of the epoch. A retry changes its rows again,
 * because only a commit with changes waits for a semi-synchronous replica.
 */
function decideSql(commits: readonly CommitRecord[]): string {
  const given = mysqlTableOf(
    commits.map(({ transaction, participants }) => ({ id: transaction, list: JSON.stringify(participants) })),
  )
  return `insert into fenbu_decision (gid, coordinator, participants, decided_ms)
select given.id, name, given.list, ${NOW} from fenbu_coordinator join ${given} as given where ${IS_OWNED} lock in share mode
on duplicate key update writes = writes + 1`
}

/** The decision log in tables of MySQL or MariaDB. Row locks fence the writes, and the server's clock times the leases. */
export class MysqlDecisionLog implements DecisionLog {
  readonly sagas: SagaLog
  readonly #engine: MysqlEngine
  /** Separate connections, so that saga writes do not delay decisions. */
  readonly #sagaEngine: MysqlEngine
  readonly #view: MysqlLogView
  readonly #replication: ReplicationWarning
  readonly #databases: readonly string[]
  readonly #leaseMs: number

  private constructor(
    engine: MysqlEngine,
    sagaEngine: MysqlEngine,
    databases: readonly string[],
    leaseMs: number,
    isPrivileged: boolean,
  ) {
    this.#engine = engine
    this.#sagaEngine = sagaEngine
    this.#view = new MysqlLogView(engine)
    this.#replication = new ReplicationWarning(engine)
    this.#databases = databases
    this.#leaseMs = leaseMs
    this.sagas = new SqlSagaLog(
      mysqlSagaTable(sagaEngine, { isPrivileged, onWritten: () => this.#replication.written() }),
      leaseMs,
    )
  }

  /** Opens the log for a process that has these databases. Creates the tables if needed. */
  static async open(
    to: string | MysqlClient,
    databases: readonly string[],
    leaseMs: number,
    createsTables = true,
  ): Promise<MysqlDecisionLog> {
    const engine = await openLogEngine(to, LEASE_CONNECTIONS)
    try {
      await checkSinglePrimary(engine)
      await ensureMysqlTables(engine, { module: 'log', tables: LOG_TABLES, createsTables })
      if (typeof to !== 'string') await checkMayDelete(engine)
      const isPrivileged = await ignoresReadOnly((text) => engine.show(text))
      const sagaEngine = typeof to === 'string' ? await openLogEngine(to, SAGA_CONNECTIONS) : engine
      return new MysqlDecisionLog(engine, sagaEngine, databases, leaseMs, isPrivileged)
    } catch (error) {
      await engine.close()
      throw error
    }
  }

  get answers(): number {
    return this.#engine.answers
  }

  async acquire(): Promise<CoordinatorLease> {
    for (const stored of await this.#view.stored()) {
      const { name, epoch, leftMs = -1, nowMs } = stored
      const lease = leftMs < 0 && isReusable(name, epoch, nowMs) ? await this.#tryAcquire(stored) : undefined
      if (lease) return lease
    }

    const [clock] = await this.#engine.read<{ now_ms: number | string }>(`select ${NOW} as now_ms`)
    const name = newCoordinatorId()
    const epoch = Number(clock!.now_ms)
    await this.#engine.write(CREATE, [name, epoch, JSON.stringify(this.#databases), this.#leaseMs])
    return await this.#leaseOf(name, epoch)
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const leases: CoordinatorLease[] = []
    for (const stored of await this.#view.stored()) {
      const { name, epoch, leftMs, leaseMs } = stored
      if (leftMs !== undefined && leftMs > leaseMs) await this.#engine.write(CAP, [name, epoch])

      const needsRecovery = leftMs === undefined ? names.includes(name) : leftMs < 0
      const lease = needsRecovery && !own.includes(name) ? await this.#tryAcquire(stored) : undefined
      if (lease) leases.push(lease)
    }
    return leases
  }

  coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    return this.#view.coordinators(databases)
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    if (names.length === 0) return []
    const rows = await this.#engine.read<{ name: string }>(
      'select name from fenbu_coordinator where name in $1',
      [names],
    )
    return rows.map(({ name }) => name)
  }

  async close(): Promise<void> {
    await Promise.all([this.#engine.close(), this.#sagaEngine.close()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Only a process that has all databases of a coordinator can recover it. Undefined also if another process was faster. */
  async #tryAcquire({
    name,
    epoch,
    resources,
    nowMs,
  }: StoredCoordinator): Promise<CoordinatorLease | undefined> {
    if (!resources.every((each) => this.#databases.includes(each))) return undefined

    const next = nextEpoch(name, epoch, nowMs)
    const values = [name, epoch, next, JSON.stringify(this.#databases), this.#leaseMs]
    try {
      if ((await this.#engine.write(ACQUIRE, values)) === 0) return undefined
    } catch (error) {
      // A locked row must not keep this process from the other coordinators.
      if (classifySqlError('mysql', Object(error).cause) !== 'lock-timeout') throw error
      return undefined
    }
    return await this.#leaseOf(name, next)
  }

  /** Reads the decisions after the lease is acquired, when the previous owner can add no more. */
  async #leaseOf(name: string, epoch: number): Promise<CoordinatorLease> {
    this.#replication.written()
    return new SqlLease(this.#leaseRowsOf(name, epoch), await this.#view.decided(name))
  }

  #leaseRowsOf(name: string, epoch: number): LeaseRows {
    const engine = this.#engine
    /** A renewal on another connection must not arrive after the release, or it would start the lease again. */
    let lastRenewal: Promise<unknown> = Promise.resolve()
    const renew = async (): Promise<boolean> => {
      if ((await engine.write(RENEW, [name, epoch, this.#leaseMs])) > 0) return true
      // Without the flag FOUND_ROWS, the server does not count a renewal in the same millisecond as the last.
      return (
        (await engine.read(`select name from fenbu_coordinator where ${IS_OWNED}`, [name, epoch])).length > 0
      )
    }

    return {
      name,
      epoch,
      decide: async (commits) => {
        if ((await engine.write(decideSql(commits), [name, epoch])) === 0) return false
        await this.#confirmOnPrimary(commits)
        this.#replication.written()
        return true
      },
      // The count cannot tell a lost lease from decisions that an earlier attempt has deleted.
      forget: (transactions) => engine.write(FORGET, [name, epoch, transactions]).then(() => true),
      renew() {
        const renewal = renew()
        lastRenewal = Promise.allSettled([lastRenewal, renewal]).then(() => {})
        return renewal
      },
      async release(isFinished) {
        await lastRenewal
        const text = `update fenbu_coordinator set lease_ends_ms = ${isFinished ? 'null' : `${NOW} - 1`} where ${IS_OWNED}`
        await engine.write(text, [name, epoch])
      },
    }
  }

  /** A privileged account can write to a demoted primary, where recovery would never find the decisions. */
  async #confirmOnPrimary(commits: readonly CommitRecord[]): Promise<void> {
    await confirmOnPrimary(this.#engine, 'a batch of decisions', async () => {
      return (await this.#view.committed([commits[0]!.transaction])).length > 0
    })
  }
}
