import { runWithTimeout } from '../../platform/base/index.ts'
import { noAnswerWithin } from '../../platform/engines/index.ts'
import { peerTimers } from '../../platform/host/index.ts'
import { AbandonedStatements, LIST_TIMEOUT_MS, listRunningStatements } from '../connection/index.ts'

/** The statements that complete a transaction. The server lists only the start of a message, which may be a write of fenbu's tables. */
const COMPLETION = /\b(?:commit|prepare|rollback|fenbu_\w+)\b/i
/** The amount by which the server may overstate the age of a statement, in ms. MySQL counts whole seconds. */
const AGE_ERROR_MS = 3_000

type ListQuery = Parameters<typeof listRunningStatements>[1]

/** Runs `work` on a connection of the pool, and destroys that connection when `signal` aborts. */
export type WithQuery = <Result>(
  work: (query: ListQuery) => Promise<Result>,
  signal: AbortSignal,
) => Promise<Result>

/** The prepares, commits and rollbacks on the application's pool whose connections were destroyed at their deadline. */
export class AbandonedCommits {
  readonly #statements: AbandonedStatements
  readonly #closing = new AbortController()

  /** The checks take a connection of the pool without a permit, because the destroyed connections have left room. */
  constructor(dialect: 'postgres' | 'mysql', withQuery: WithQuery) {
    const timeoutMs = 2 * LIST_TIMEOUT_MS
    const bounds = { timeoutMs, signal: this.#closing.signal, timedOut: () => noAnswerWithin(timeoutMs) }
    this.#statements = new AbandonedStatements(() =>
      runWithTimeout(peerTimers, bounds, (signal) =>
        withQuery((query) => listRunningStatements(dialect, query), signal),
      ),
    )
  }

  /** The end of an error message about a full pool. */
  get explanation(): string {
    return this.#statements.explanation
  }

  /** Resolves once the server no longer runs such a statement that was sent between `ageMs` and `ageMsMax` ago, or at `close`. */
  untilEnded(ageMs: number, ageMsMax: number = Number.POSITIVE_INFINITY): Promise<void> {
    const nowMs = performance.now()
    const matches = (text: string, listedAgeMs: number): boolean =>
      COMPLETION.test(text) && listedAgeMs <= ageMsMax + (performance.now() - nowMs) + AGE_ERROR_MS
    return this.#statements.untilEnded(matches, nowMs - ageMs)
  }

  close(): void {
    this.#statements.close()
    this.#closing.abort()
  }
}
