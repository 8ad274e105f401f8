import { setImmediate as nextTurn } from 'node:timers/promises'
import { runDetached } from '../../../platform/async-context/index.ts'
import { backoffMs, isFenbuError } from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import type { Caller } from '../../session/lock-session.ts'
import type { RowDatabase } from './lock-rows.ts'

/** A statement takes no further row once it has this many requests. */
const REQUESTS_PER_STATEMENT = 500
const REQUESTS_PER_ROW = 100
/** Time for which a request waits for a row that stays locked, in ms. */
const LOCKED_TIMEOUT_MS = 5_000
const BACKOFF_MS = 10
const BACKOFF_MS_MAX = 250

/** One kind of statement, which serves the requests for many rows. */
export interface BatchStatement<Request, Reply> {
  /**
   * Runs the requests, which are grouped by the key of their row, and returns a reply for each row. A statement for several rows
   * may skip those that are locked, and return no reply for them. A statement for one row waits for it until a lock timeout.
   */
  send(requests: ReadonlyMap<string, readonly Request[]>): Promise<ReadonlyMap<string, Reply>>
  /** True if two requests for one row need separate statements. */
  conflicts?(earlier: Request, later: Request): boolean
}

interface RequestOptions {
  readonly caller?: Caller | undefined
  /** A renewal goes ahead of all other requests. */
  readonly isRenewal?: boolean
}

interface Pending<Request, Reply> extends RequestOptions {
  readonly request: Request
  readonly calledAtMs: number
  resolve(reply: Reply): void
  reject(error: unknown): void
}

interface Row<Request, Reply> {
  readonly key: string
  /** The unanswered requests, including those of the running statement. */
  pending: Pending<Request, Reply>[]
  /** Present from a lock timeout until the next statement that has none. */
  blocked?: { readonly sinceMs: number; readonly cause: unknown; attempts: number } | undefined
}

/**
 * Joins the requests that arrive in one turn of the event loop, or during a statement, into the next statement. The number of
 * round trips therefore does not grow with the number of callers. The requests for one row keep their order.
 *
 * A contended row may be locked whenever a batch reaches it, so a skipped row is also sent alone, which waits for it. Only one such
 * statement runs between two batches. After a lock timeout the row backs off, and stays out of the batches until it is free.
 */
export class RowBatcher<Request, Reply> {
  readonly #database: RowDatabase
  readonly #statement: BatchStatement<Request, Reply>
  /** The rows that have requests, by key. The one that has waited longest is first. */
  readonly #rows = new Map<string, Row<Request, Reply>>()
  /** The rows that are due to be sent alone, in FIFO order. */
  readonly #locked = new Set<Row<Request, Reply>>()
  #isRunning = false

  constructor(database: RowDatabase, statement: BatchStatement<Request, Reply>) {
    this.#database = database
    this.#statement = statement
  }

  /** Resolves with the row's reply in the statement that ran the request. */
  run(key: string, request: Request, { caller, isRenewal = false }: RequestOptions = {}): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const row = this.#rows.get(key) ?? { key, pending: [] }
      this.#rows.set(key, row)

      const pending = { request, caller, isRenewal, calledAtMs: performance.now(), resolve, reject }
      if (isRenewal) row.pending.unshift(pending)
      else row.pending.push(pending)
      this.#start()
    })
  }

  #start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    void runDetached(() => this.#sendAll())
  }

  async #sendAll(): Promise<void> {
    for (;;) {
      // The callers that have just been answered get time to make their next requests.
      await nextTurn()
      const batch = this.#nextBatch()
      if (batch.length === 0 && this.#locked.size === 0) break
      await this.#send(batch)

      const [locked] = this.#locked
      if (locked) await this.#send([locked])
    }
    this.#isRunning = false
  }

  #nextBatch(): readonly Row<Request, Reply>[] {
    const ready = [...this.#rows.values()].filter(({ blocked }) => !blocked)
    const renewing = ready.filter(({ pending }) => pending[0]?.isRenewal)

    const batch = new Set<Row<Request, Reply>>()
    let requests = 0
    for (const row of new Set([...renewing, ...ready])) {
      if (requests >= REQUESTS_PER_STATEMENT) break
      batch.add(row)
      requests += Math.min(row.pending.length, REQUESTS_PER_ROW)
    }
    return [...batch]
  }

  /** Never rejects: errors go to the callers. */
  async #send(rows: readonly Row<Request, Reply>[]): Promise<void> {
    const batch = new Map<Row<Request, Reply>, readonly Pending<Request, Reply>[]>()
    for (const row of rows) {
      const next = this.#nextRequests(row)
      if (next.length > 0) batch.set(row, next)
      else this.#finish(row, [])
    }
    if (batch.size === 0) return

    try {
      const requests = new Map([...batch].map(([{ key }, sent]) => [key, sent.map(({ request }) => request)]))
      const replies = await this.#statement.send(requests)
      for (const [row, sent] of batch) {
        if (!replies.has(row.key)) {
          this.#locked.add(row)
          continue
        }
        for (const { resolve } of sent) resolve(replies.get(row.key) as Reply)
        this.#finish(row, sent)
      }
    } catch (error) {
      if (batch.size > 1 && mayConcernOneRow(this.#database, error))
        return await this.#sendHalves([...batch.keys()])
      for (const [row, sent] of batch) {
        if (isLockTimeout(this.#database, error)) {
          this.#backOff(row, error)
          continue
        }
        for (const { reject } of sent) reject(error)
        this.#finish(row, sent)
      }
    }
  }

  /** Isolates the row that has failed a statement. */
  async #sendHalves(rows: readonly Row<Request, Reply>[]): Promise<void> {
    const middle = Math.ceil(rows.length / 2)
    await this.#send(rows.slice(0, middle))
    await this.#send(rows.slice(middle))
  }

  /** Rejects the requests that are cancelled or overdue, and returns the first ones that can share a statement. */
  #nextRequests(row: Row<Request, Reply>): readonly Pending<Request, Reply>[] {
    row.pending = row.pending.filter(({ caller, calledAtMs, reject }) => {
      try {
        caller?.throwIfCancelled()
        this.#throwIfOverdue(row, calledAtMs)
        return true
      } catch (error) {
        reject(error)
        return false
      }
    })

    const next: Pending<Request, Reply>[] = []
    for (const later of row.pending.slice(0, REQUESTS_PER_ROW)) {
      if (next.some(({ request }) => this.#statement.conflicts?.(request, later.request))) break
      next.push(later)
    }
    return next
  }

  #throwIfOverdue({ key, blocked }: Row<Request, Reply>, calledAtMs: number): void {
    if (!blocked || performance.now() < Math.max(calledAtMs, blocked.sinceMs) + LOCKED_TIMEOUT_MS) return
    const message = `${this.#database.url}: another transaction keeps the row ${key} locked`
    // Callers retry an unknown outcome, within their own time limits.
    throw engineError('ENGINE_UNREACHABLE', message, { cause: blocked.cause, outcome: 'unknown' })
  }

  /** Removes the answered requests. A row that has more of them goes behind the other rows. */
  #finish(row: Row<Request, Reply>, answered: readonly Pending<Request, Reply>[]): void {
    row.pending = row.pending.filter((each) => !answered.includes(each))
    row.blocked = undefined
    this.#locked.delete(row)
    this.#rows.delete(row.key)
    if (row.pending.length > 0) this.#rows.set(row.key, row)
  }

  #backOff(row: Row<Request, Reply>, cause: unknown): void {
    row.blocked ??= { sinceMs: performance.now(), cause, attempts: 0 }
    this.#locked.delete(row)
    nodeTimers.after(backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, row.blocked.attempts++, Math.random()), () => {
      this.#locked.add(row)
      this.#start()
    })
  }
}

/** True if the statement found a row locked, and so changed nothing. */
function isLockTimeout({ dialect }: RowDatabase, error: unknown): boolean {
  return classifySqlError(dialect, Object(error).cause) === 'lock-timeout'
}

/**
 * True if the statement changed nothing, and may succeed without one of its rows. It cannot skip a row whose insert is not yet
 * committed, for example, and the database's encoding may lack a character of one key.
 */
function mayConcernOneRow({ dialect }: RowDatabase, error: unknown): boolean {
  if (!isFenbuError(error, 'ENGINE_REFUSED')) return false
  return ['lock-timeout', 'invalid-parameter', 'other'].includes(classifySqlError(dialect, error.cause))
}
