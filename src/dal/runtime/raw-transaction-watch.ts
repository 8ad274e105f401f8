import { dalError, type Flavor } from '../core/index.ts'
import type { Session } from '../engines/session.ts'
import { rawControlOf } from './raw-control.ts'

/**
 * Follows the statements of a connection on which raw SQL may have begun a transaction. If that is still open at the release, its
 * writes have reported success and are not stored, so the release rolls back and fails.
 */
export class RawTransactionWatch {
  /** True while a statement runs that may begin a transaction. The connection must keep its session. */
  isRunning = false
  /** The last of those statements. */
  #lastSql = ''
  /** Set if the last statement of the connection has failed. */
  #failure: { readonly error: unknown } | undefined

  /** `sql` is given for a statement that may begin or end a transaction. */
  async run<Result>(sql: string | undefined, execute: () => Promise<Result>): Promise<Result> {
    this.#lastSql = sql ?? this.#lastSql
    this.isRunning = sql !== undefined
    this.#failure = undefined
    try {
      return await execute()
    } catch (error) {
      this.#failure = { error }
      throw error
    } finally {
      this.isRunning = false
    }
  }

  /** Called before the sessions are released. */
  async end(sessions: readonly (Session | undefined)[]): Promise<void> {
    const labels: string[] = []
    for (const session of sessions) {
      if (!session || !(await this.#isOpen(session))) continue
      labels.push(session.label)
      // The server would end the transaction of a closed connection too, but it could keep its locks for a moment.
      session.isInTransaction = true
      await session.rollback()
      session.isLost = true
    }
    if (labels.length === 0) return

    // Kysely replaces the error of the caller's function by this one, which must not hide the reason for the missing commit.
    if (this.#failure) throw this.#failure.error
    throw dalError(
      'DAL_UNCOMMITTED',
      `raw SQL has left a transaction open in ${labels.join(' and ')}, so it was rolled back; use db.transaction(), or send commit within the same db.connection()`,
    )
  }

  /** If the connection is lost, the text decides, so that work which has committed does not fail. */
  async #isOpen(session: Session): Promise<boolean> {
    if (!session.hasOpenTransaction) return false

    // MariaDB keeps a prepared transaction attached to its connection, and no other one can end it until that is closed.
    if (/^\s*xa\s+prepare\b/i.test(this.#lastSql) && !this.#failure) {
      session.isLost = true
      return false
    }

    const answer = session.isLost ? undefined : await session.hasOpenTransaction().catch(() => undefined)
    if (answer !== undefined) return answer

    session.isLost = true
    return rawControlOf(this.#lastSql, session.engine.name as Flavor)?.kind === 'begin'
  }
}
