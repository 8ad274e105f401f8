import type { SqlDialect } from './engine.ts'
import { ReplicaBackoff } from './replica-backoff.ts'
import { classifySqlError, isSqlRefusal, type SqlErrorKind } from './sql-errors.ts'

/** Refusals that say nothing about the server's role. */
const HARMLESS: readonly SqlErrorKind[] = [
  'duplicate-key',
  'serialization',
  'deadlock',
  'lock-timeout',
  'cancelled',
  'missing-table',
]

/**
 * Decides which connections of a SQL pool are replaced. A refusal such as `read-only` retires them all, with a backoff:
 * they may all lead to a demoted primary, where reads would go on without an error.
 */
export class PoolHealth {
  readonly #dialect: SqlDialect
  readonly #backoff = new ReplicaBackoff()
  /** The value of `#generation` at the first use of each connection. */
  readonly #generations = new WeakMap<object, number>()
  #generation = 0

  constructor(dialect: SqlDialect) {
    this.#dialect = dialect
  }

  /** Call before each use of a connection. If true, close it and take another. */
  isRetired(connection: object): boolean {
    if (!this.#generations.has(connection)) this.#generations.set(connection, this.#generation)
    return this.#generations.get(connection) !== this.#generation
  }

  /** Records the failure of a statement. Returns true if its connection may go back to the pool. */
  survives(connection: object, error: unknown): boolean {
    const kind = classifySqlError(this.#dialect, error)
    if (kind === 'connection-lost' || !isSqlRefusal(this.#dialect, error)) return false
    if (HARMLESS.includes(kind)) return true
    if (!this.isRetired(connection) && this.#backoff.tryReplace()) this.#generation++
    return !this.isRetired(connection)
  }
}
