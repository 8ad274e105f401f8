// A demoted MySQL primary keeps its connections open, and answers their reads without the writes to the new primary.
import type { EventEmitter } from 'node:events'
import { MYSQL_IS_READ_ONLY } from '../../sql/connection/index.ts'

interface PooledConnection {
  /** The driver's connection, which outlasts this wrapper. */
  readonly connection: object
  query(options: object): Promise<[unknown, unknown]>
  destroy(): void
}

interface State {
  /** Connections are numbered in the order in which they were made. */
  readonly number: number
  /** The number of the newest connection when this one last asked for the role of its server. */
  askedAt: number
  isReadOnly: boolean
}

const ROLE = { sql: `select ${MYSQL_IS_READ_ONLY}`, rowsAsArray: true, typeCast: false, nestTables: false }

/**
 * Tells which connections of a pool lead to a former primary. Only a new connection can reach another server, so after each
 * one, every connection asks once whether its server is read-only. If so, it is replaced as soon as it or a newer one has been
 * writable. A pool for a read-only server therefore keeps its connections. No read misses a write of the same pool, provided
 * that the old primary is read-only before its address moves: a connection that has found it writable does not ask again.
 */
export class MysqlRenewal {
  readonly #states = new WeakMap<object, State>()
  /** The numbers of the newest connection, of the newest that has been writable, and of the newest that `renew` has retired. */
  #newest = 0
  #newestWritable = 0
  #newestRetired = 0

  constructor(pool: EventEmitter) {
    pool.on('connection', (connection: object) => this.#stateOf(connection))
  }

  /** Retires all connections that exist now. */
  renew(): void {
    this.#newestRetired = this.#newest
  }

  /** Call it before each use of a connection. If the server cannot be asked, it destroys that and rejects. */
  async isOutdated(pooled: PooledConnection): Promise<boolean> {
    const state = this.#stateOf(pooled.connection)
    if (state.number <= this.#newestRetired) return true

    // The first connection has none to compare with.
    if (state.askedAt < this.#newest && this.#newest > 1) {
      const askedAt = this.#newest
      const [rows] = await pooled.query(ROLE).catch((error) => {
        pooled.destroy()
        throw error
      })
      state.isReadOnly = String((rows as unknown[][])[0]![0]) !== '0'
      state.askedAt = askedAt
      if (!state.isReadOnly) this.#newestWritable = Math.max(this.#newestWritable, state.number)
    }
    return state.isReadOnly && state.number <= this.#newestWritable
  }

  /** With optional TLS, the pool has its first connection before this listens. */
  #stateOf(connection: object): State {
    const state = this.#states.get(connection) ?? { number: ++this.#newest, askedAt: 0, isReadOnly: false }
    this.#states.set(connection, state)
    return state
  }
}
