import { abortable, onAbort, TIMER_MS_MAX, type Timer } from '../../platform/base/index.ts'
import { AttemptTimer } from '../../platform/base/internal.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import type { StatementStopper } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import { ApplicationPool } from '../pool/application-pool.ts'
import { inContext, NO_CONTEXT } from '../pool/context.ts'
import { admitted, type WorkLimits } from '../pool/holders.ts'
import { AbandonedAttempts } from './abandoned-attempts.ts'
import { statementStopperOf } from './blocked-statement.ts'
import type { HandlerOptions, LocalDatabase } from './local-database.ts'

/** Time limit of a transaction from its admission, unless its caller or its client allows more, in ms. */
const TIMEOUT_MS = 60_000
/** Time for which the transaction of a confirm or a cancel may run after its caller has given up, in ms. */
const GRACE_MS = 30_000

export interface HandlerAttempt extends WorkLimits {
  /** The same for an attempt and its retries. */
  readonly key: string
  /** See `HandlerOptions`. */
  readonly defersBegin?: boolean
  /** SQLite: calls `begin` when no other transaction of the caller's module is open. */
  inTurn<Result>(begin: () => Promise<Result>): Promise<Result>
}

/**
 * Runs the functions of an inbox or a workflow in transactions of the application's client.
 *
 * An attempt whose signal aborts fails at once, and is rolled back without waiting for its function. On a client that hides its
 * connection, that rollback has to wait for a statement in flight. A confirm or a cancel is rolled back only after `GRACE_MS`.
 * Each transaction also has a time limit of its own, because its caller may have none, or may return without awaiting it.
 */
export class HandlerTransactions {
  /** Undefined for SQLite. */
  readonly #pool: ApplicationPool | undefined
  readonly #database: LocalDatabase
  readonly #stopper: StatementStopper | undefined
  readonly #abandoned = new AbandonedAttempts()

  constructor(database: LocalDatabase) {
    this.#pool = poolOf(database)
    this.#database = database
    this.#stopper = statementStopperOf(database)
  }

  async run<Result>(attempt: HandlerAttempt, handler: (tx: object) => Promise<Result>): Promise<Result> {
    const { key, signal, outlivesCaller } = attempt
    if (!outlivesCaller) signal?.throwIfAborted()

    const rollback = new AbortController()
    const removeListener = onAbort(outlivesCaller ? undefined : signal, (reason) => rollback.abort(reason))
    const begin = (onConnected?: () => void, onAbandoned?: HandlerOptions['onAbandoned']): Promise<Result> =>
      this.#transact(attempt, rollback, onAbandoned, (tx) => {
        onConnected?.()
        return handler(tx)
      })
    const { name, sharesConnection } = this.#database.orm
    const admit = (): Promise<Result> =>
      this.#pool ? admitted(this.#pool, name, begin, attempt) : attempt.inTurn(begin)

    try {
      const running = this.#abandoned.after(key, outlivesCaller ? signal : rollback.signal, admit)
      // A shared connection stays in the transaction until the function ends, so the caller must not go on to use it.
      return await abortable(running, outlivesCaller || sharesConnection ? undefined : rollback.signal)
    } finally {
      removeListener()
    }
  }

  /** Runs an attempt that has been admitted, and aborts `rollback` at its time limits. */
  async #transact<Result>(
    attempt: HandlerAttempt,
    rollback: AbortController,
    onAbandoned: HandlerOptions['onAbandoned'],
    handler: (tx: object) => Promise<Result>,
  ): Promise<Result> {
    const { signal, outlivesCaller, defersBegin, extensibleMs } = attempt
    const callerMs = callerMsOf(attempt)
    const allowedMs = [callerMs, extensibleMs, this.#database.orm.timeoutMs].filter(isLimit)
    const timeoutMs = Math.min(Math.ceil(Math.max(TIMEOUT_MS, ...allowedMs)), TIMER_MS_MAX)

    const timer = nodeUnrefTimers.after(timeoutMs, () => rollback.abort(timedOut(timeoutMs)))
    const cancelGrace = signal && outlivesCaller ? abortAfterGrace(signal, rollback) : undefined
    try {
      return await this.#database.transaction(handler, {
        signal: rollback.signal,
        rollbackMs: callerMs ?? timeoutMs,
        defersBegin,
        stopper: this.#stopper,
        onAbandoned,
      })
    } finally {
      timer.cancel()
      cancelGrace?.()
    }
  }
}

/** The time after which the caller's limit rolls the transaction back. Undefined unless fenbu itself aborts the signal. */
function callerMsOf({ signal, timeoutMs, remainingMs, outlivesCaller }: WorkLimits): number | undefined {
  const abortMs = signal && (timeoutMs ?? remainingMs ?? AttemptTimer.of(signal)?.timeoutMs)
  if (!isLimit(abortMs)) return undefined
  // To the server, a limit of 0 would mean none.
  return outlivesCaller ? abortMs + GRACE_MS : Math.max(abortMs, 1)
}

function isLimit(timeMs: number | undefined): timeMs is number {
  return Number.isFinite(timeMs)
}

function timedOut(timeoutMs: number): Error {
  const text = `the transaction of a handler did not finish within ${timeoutMs} ms, and was rolled back: find what it waits for, such as a transaction that is queued for the same pool (declarePoolReserve). For more time, raise the handlerTimeoutMs of its consumer or the timeoutMs of its step or call, or use inbox.once() or inbox.guard() in a transaction of your own`
  return txError('TX_ABORTED', text)
}

/** Aborts `rollback` `GRACE_MS` after `caller`, or from now if that has already aborted. Returns the function that cancels this. */
function abortAfterGrace(caller: AbortSignal, rollback: AbortController): () => void {
  let timer: Timer | undefined
  const removeListener = onAbort(caller, (cause) => {
    const text = `a guarded confirm or cancel still ran ${GRACE_MS} ms after its caller had given up, and was rolled back: raise the caller's time limit`
    timer = nodeUnrefTimers.after(GRACE_MS, () => rollback.abort(txError('TX_ABORTED', text, { cause })))
  })

  return () => {
    removeListener()
    timer?.cancel()
  }
}

function poolOf({ client, orm }: LocalDatabase): ApplicationPool | undefined {
  if (orm.dialect === 'sqlite') return undefined
  return ApplicationPool.of(client as object, orm.checkout, (work) =>
    inContext(NO_CONTEXT, () => orm.transaction(work)),
  )
}
