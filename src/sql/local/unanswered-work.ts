import { onAbort, runWithTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { driverErrorOf, type Orm, type Query } from '../clients/internal.ts'
import { isPgQueryTimeout, LIST_TIMEOUT_MS } from '../connection/index.ts'
import { txError } from '../errors.ts'
import { AbandonedCommits } from '../pool/abandoned-commits.ts'

/** The number of fenbu's own statements that may still run on the server, at which no further one is sent. */
const UNANSWERED_MAX = 8
/** The adapters that destroy a connection at a time limit. Any other leaves it in the pool, where it counts anyway. */
const DESTROYING: readonly string[] = ['pg', 'mysql2']

/**
 * The work of a `LocalDatabase` whose connections were destroyed without an answer. The application's pool replaces such a
 * connection, although a commit that waits for a replica keeps it on the server.
 */
export class UnansweredWork {
  /** The adapter for fenbu's own statements, which sends none while `UNANSWERED_MAX` of them may still run. */
  readonly orm: Orm
  readonly #commits: AbandonedCommits
  /** The number of fenbu's own statements that may still run. */
  #count = 0
  readonly #waiters = new Set<() => void>()

  private constructor(own: Orm, dialect: 'postgres' | 'mysql') {
    const { withConnection, queryInOneMessage } = own
    this.#commits = new AbandonedCommits(dialect, (work, signal) => {
      const list = (query: Query): ReturnType<typeof work> =>
        work((text) => query(text, []) as Promise<Record<string, unknown>[]>)
      return (
        withConnection?.(list, signal) ??
        own.transaction(async (transaction) => list((await own.queryIn(transaction))!), { signal })
      )
    })
    this.orm = {
      ...own,
      transaction: (work, options) => this.#counted(options?.signal, () => own.transaction(work, options)),
      withConnection:
        withConnection && ((work, signal) => this.#counted(signal, () => withConnection(work, signal))),
      ...(queryInOneMessage && {
        queryInOneMessage: (text, values, signal) =>
          this.#counted(signal, () => queryInOneMessage(text, values, signal)),
      }),
    }
  }

  /** `own` is the adapter for fenbu's own statements. Undefined if it never destroys a connection. */
  static of(own: Orm): UnansweredWork | undefined {
    if (own.dialect === 'sqlite' || !DESTROYING.includes(own.name)) return undefined
    return new UnansweredWork(own, own.dialect)
  }

  /**
   * Resolves once the server no longer runs the last statement of work that has failed with `error`. Undefined unless a time limit
   * has ended that work. `startMs` is a value of `performance.now()` from before that statement.
   */
  endOf(error: unknown, signal: AbortSignal | undefined, startMs: number): Promise<void> | undefined {
    if (!signal?.aborted && !isPgQueryTimeout(driverErrorOf(error))) return undefined
    return this.#commits.untilEnded(0, performance.now() - startMs)
  }

  close(): void {
    this.#commits.close()
  }

  async #counted<Result>(signal: AbortSignal | undefined, send: () => Promise<Result>): Promise<Result> {
    if (this.#count >= UNANSWERED_MAX) await this.#untilRoom(signal)

    const startMs = performance.now()
    try {
      return await send()
    } catch (error) {
      const end = this.endOf(error, signal, startMs)
      if (end) void this.#countUntil(end)
      throw error
    }
  }

  async #countUntil(end: Promise<void>): Promise<void> {
    this.#count++
    await end
    if (--this.#count >= UNANSWERED_MAX) return

    for (const resume of this.#waiters) resume()
    this.#waiters.clear()
  }

  /** Waits for a check before it fails, because callers may have aborted many statements that end at once. */
  #untilRoom(signal: AbortSignal | undefined): Promise<void> {
    const timedOut = (): Error =>
      txError('TX_UNAVAILABLE', `fenbu takes no further connection of the pool${this.#commits.explanation}`)
    return runWithTimeout(
      nodeTimers,
      { timeoutMs: LIST_TIMEOUT_MS, signal, timedOut },
      (limit) =>
        new Promise((resume) => {
          this.#waiters.add(resume)
          onAbort(limit, () => this.#waiters.delete(resume))
        }),
    )
  }
}
