import { runWithTimeout } from '../../platform/base/index.ts'
import {
  AbandonedStatements,
  LIST_TIMEOUT_MS,
  listRunningStatements,
  noAnswerWithin,
  peerTimers,
} from '../../platform/engines/index.ts'
import { type TableDatabase, withSession } from '../../platform/sql/internal.ts'

/** The statements that complete a branch. The server lists only the start of a message, which may be a write of fenbu's tables. */
const COMPLETION = /\b(?:commit|prepare|rollback|fenbu_\w+)\b/i

/** The prepares, commits and rollbacks of one database whose connections were destroyed at their deadline. */
export class AbandonedCommits {
  readonly #statements: AbandonedStatements

  /** The checks take a connection of the pool without a permit, because the destroyed connections have left room. */
  constructor(database: TableDatabase, dialect: 'postgres' | 'mysql') {
    const timeoutMs = 2 * LIST_TIMEOUT_MS
    this.#statements = new AbandonedStatements(() =>
      runWithTimeout(peerTimers, { timeoutMs, timedOut: () => noAnswerWithin(timeoutMs) }, (signal) =>
        withSession(
          database,
          (session) => listRunningStatements(dialect, (text) => session.query(text)),
          signal,
        ),
      ),
    )
  }

  /** Resolves once the server no longer runs such a statement that was sent `ageMs` ago, or at `close`. */
  untilEnded(ageMs: number): Promise<void> {
    return this.#statements.untilEnded((listed) => COMPLETION.test(listed), performance.now() - ageMs)
  }

  close(): void {
    this.#statements.close()
  }
}
