import type { SqlDialect } from '../../platform/engines/index.ts'
import { ReplicaBackoff } from '../../platform/engines/shared.ts'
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
 *
 * A connection that times out or is lost retires those that have not been used since its statement began. A
 * firewall has probably dropped them too, and each would fail one more statement.
 */
export class PoolHealth {
  readonly #dialect: SqlDialect
  readonly #backoff = new ReplicaBackoff()
  /** The value of `#generation` at the first use of each connection. */
  readonly #generations = new WeakMap<object, number>()
  #generation = 0
  /** The value of `#uses` at the latest use of each connection. */
  readonly #lastUses = new WeakMap<object, number>()
  #uses = 0
  /** The latest use that got no answer. */
  #unansweredUse = 0

  constructor(dialect: SqlDialect) {
    this.#dialect = dialect
  }

  /** Call before each use of a connection. If true, close it and take another. */
  isRetired(connection: object): boolean {
    const lastUse = this.#lastUses.get(connection)
    this.#lastUses.set(connection, ++this.#uses)
    return this.#isOutdated(connection) || (lastUse !== undefined && lastUse < this.#unansweredUse)
  }

  #isOutdated(connection: object): boolean {
    if (!this.#generations.has(connection)) this.#generations.set(connection, this.#generation)
    return this.#generations.get(connection) !== this.#generation
  }

  /** Records the failure of a statement. Returns true if its connection may go back to the pool. */
  survives(connection: object, error: unknown): boolean {
    const kind = classifySqlError(this.#dialect, error)
    if (kind === 'connection-lost' || !isSqlRefusal(this.#dialect, error)) {
      this.#unansweredUse = Math.max(this.#unansweredUse, this.#lastUses.get(connection) ?? 0)
      return false
    }

    if (HARMLESS.includes(kind)) return true
    if (!this.#isOutdated(connection) && this.#backoff.tryReplace()) this.#generation++
    return !this.#isOutdated(connection)
  }
}
