import type { DatabaseConnection, Driver, TransactionSettings } from 'kysely'
import type { Timer } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { warnOfDrainTimeout } from '../../platform/telemetry/index.ts'
import { type SavepointCommand, savepointSql } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { Connection, command, type Router } from './connection.ts'
import { DRAIN_MS } from './server-health.ts'

const NESTED_SAVEPOINT = 'fenbu_nested'
/** Interval at which `destroy` looks for idle connections, once `DRAIN_MS` have passed, in ms. */
const IDLE_CHECK_MS = 1_000

/** Kysely's driver. Transaction control goes through `executeQuery`, so that Kysely's `log` sees it. */
export class DalDriver implements Driver {
  readonly #cluster: Cluster
  readonly #router: Router
  /** Connections of `tx.use`, on which Kysely's transactions are savepoints. */
  readonly #nested = new WeakSet<DatabaseConnection>()
  readonly #inUse = new Set<Connection>()

  constructor(cluster: Cluster, router: Router) {
    this.#cluster = cluster
    this.#router = router
  }

  async init(): Promise<void> {
    this.#cluster.addDriver()
    try {
      await Promise.all(this.#cluster.replicas.map((replicas) => replicas?.checkPrimary()))
      await this.#router.open()
    } catch (error) {
      // Kysely does not destroy a driver that has failed to start.
      await this.#stop(false)
      throw error
    }
  }

  async acquireConnection(): Promise<DatabaseConnection> {
    this.#cluster.connectionsInUse++
    const connection = new Connection(this.#cluster, this.#router)
    this.#inUse.add(connection)
    return connection
  }

  async beginTransaction(connection: Connection, settings: TransactionSettings): Promise<void> {
    // A savepoint cannot have settings of its own. `connection.begin` refuses those, and a second level.
    const hasSettings = Boolean(settings.isolationLevel || settings.accessMode)
    if (connection.transaction && !this.#nested.has(connection) && !hasSettings) {
      await this.savepoint(connection, NESTED_SAVEPOINT)
      return void this.#nested.add(connection)
    }

    // The statements are for the log only. Each source gets them when it joins.
    const statements = this.#cluster.engine.beginSql(settings)
    for (const sql of statements.slice(0, -1)) await connection.executeQuery(command(sql, () => {}))
    await connection.executeQuery(command(statements.at(-1)!, () => connection.begin(settings)))
  }

  async commitTransaction(connection: Connection): Promise<void> {
    if (this.#nested.has(connection)) {
      await this.releaseSavepoint(connection, NESTED_SAVEPOINT)
      this.#nested.delete(connection)
    } else await connection.executeQuery(command('commit', () => connection.end(true)))
  }

  async rollbackTransaction(connection: Connection): Promise<void> {
    if (this.#nested.delete(connection)) return this.rollbackToSavepoint(connection, NESTED_SAVEPOINT)
    await connection.executeQuery(command('rollback', () => connection.end(false)))
  }

  savepoint(connection: Connection, name: string): Promise<void> {
    return this.#savepoint(connection, 'create', name)
  }

  rollbackToSavepoint(connection: Connection, name: string): Promise<void> {
    return this.#savepoint(connection, 'rollback', name)
  }

  releaseSavepoint(connection: Connection, name: string): Promise<void> {
    return this.#savepoint(connection, 'release', name)
  }

  releaseConnection(connection: Connection): Promise<void> {
    this.#cluster.connectionsInUse--
    this.#inUse.delete(connection)
    return connection.release()
  }

  /** Waits for the work that goes on. A transaction or stream that has become idle may be waiting for this very call. */
  destroy(): Promise<void> {
    const revokeIdle = (): void => {
      const sinceMs = performance.now() - DRAIN_MS
      const revoked = [...this.#inUse].filter((connection) => connection.revokeIfIdleSince(sinceMs))
      if (revoked.length > 0)
        warnOfDrainTimeout('a transaction or stream of the DAL', DRAIN_MS, 'its idle connections were closed')
      timer = nodeUnrefTimers.after(IDLE_CHECK_MS, revokeIdle)
    }
    let timer: Timer = nodeUnrefTimers.after(DRAIN_MS, revokeIdle)
    return this.#stop(true).finally(() => timer.cancel())
  }

  /** `isFinal` is false after a failed start, which Kysely repeats with the next query. */
  async #stop(isFinal: boolean): Promise<void> {
    await this.#router.close()
    await this.#cluster.removeDriver(isFinal)
  }

  async #savepoint(connection: Connection, what: SavepointCommand, name: string): Promise<void> {
    const sql = savepointSql(this.#cluster.engine, what, name)
    await connection.executeQuery(command(sql, () => connection.transaction!.savepoint(what, name)))
  }
}
