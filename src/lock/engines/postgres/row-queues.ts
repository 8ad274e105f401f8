import { backoffMs, sleep } from '../../../platform/base/index.ts'
import { classifySqlError, engineError, nodeTimers } from '../../../platform/engines/index.ts'

/** Time for which a request waits for a row that stays locked, in ms. */
const LOCKED_TIMEOUT_MS = 5_000
const BACKOFF_MS = 10
const BACKOFF_MS_MAX = 250

/** The requests that wait for the running request of one row. */
interface RowQueue {
  readonly renewals: (() => void)[]
  readonly others: (() => void)[]
  /** Present from a lock timeout until the next success. */
  locked: { readonly sinceMs: number; readonly cause: unknown; attempts: number } | undefined
}

/**
 * Runs one request for each row at a time: renewals first, otherwise in FIFO order. The rows therefore take turns on the
 * connection, and the backlog of one delays another by one statement. A request that finds its row locked backs off without
 * occupying the connection.
 */
export class RowQueues {
  readonly #url: string
  readonly #queues = new Map<string, RowQueue>()

  constructor(url: string) {
    this.#url = url
  }

  /** Calls `attempt` again after each lock timeout. */
  async run<Result>(row: string, attempt: () => Promise<Result>, isRenewal = false): Promise<Result> {
    const calledAtMs = performance.now()
    const busy = this.#queues.get(row)
    const queue = busy ?? { renewals: [], others: [], locked: undefined }
    if (busy) await new Promise<void>((resume) => (isRenewal ? busy.renewals : busy.others).push(resume))
    else this.#queues.set(row, queue)
    try {
      for (;;) {
        this.#throwIfOverdue(row, queue, calledAtMs)
        try {
          const result = await attempt()
          queue.locked = undefined
          return result
        } catch (cause) {
          if (!isLockTimeout(cause)) throw cause
          queue.locked ??= { sinceMs: performance.now(), cause, attempts: 0 }
        }
        await sleep(nodeTimers, backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, queue.locked.attempts++, Math.random()))
        if (isRenewal || queue.renewals.length === 0) continue
        await new Promise<void>((resume) => {
          queue.others.unshift(resume)
          this.#resumeNext(row, queue)
        })
      }
    } finally {
      this.#resumeNext(row, queue)
    }
  }

  #throwIfOverdue(row: string, { locked }: RowQueue, calledAtMs: number): void {
    if (!locked || performance.now() < Math.max(calledAtMs, locked.sinceMs) + LOCKED_TIMEOUT_MS) return
    const message = `${this.#url}: another transaction keeps the row ${row} locked`
    // Callers retry an unknown outcome, within their own time limits.
    throw engineError('ENGINE_UNREACHABLE', message, { cause: locked.cause, outcome: 'unknown' })
  }

  #resumeNext(row: string, { renewals, others }: RowQueue): void {
    const resume = renewals.shift() ?? others.shift()
    if (resume) resume()
    else this.#queues.delete(row)
  }
}

/** True if the statement found its row locked, and so changed nothing. */
export function isLockTimeout(error: unknown): boolean {
  return classifySqlError('postgres', Object(error).cause) === 'lock-timeout'
}
