import { abortable, onAbort, type Timer } from '../../base/index.ts'
import { AttemptTimer } from '../../base/internal.ts'
import { nodeUnrefTimers } from '../../engines/index.ts'
import type { StatementStopper } from '../../orm/internal.ts'
import { txError } from '../errors.ts'
import { ApplicationPool } from '../pool/application-pool.ts'
import { inContext, OWN_CHECKOUT } from '../pool/context.ts'
import { admitted, type WorkLimits } from '../pool/holders.ts'
import { AbandonedAttempts } from './abandoned-attempts.ts'
import { statementStopperOf } from './blocked-statement.ts'
import type { LocalDatabase } from './local-database.ts'

/** Time for which the transaction of a confirm or a cancel may run after its caller has given up, in ms. */
const GRACE_MS = 30_000

export interface HandlerAttempt extends WorkLimits {
  /** The same for an attempt and its retries. */
  readonly key: string
  /** See `HandlerOptions`. */
  readonly refusesCommit?: boolean
  readonly defersBegin?: boolean
  /** SQLite: calls `begin` when no other transaction of the caller's module is open. */
  inTurn<Result>(begin: () => Promise<Result>): Promise<Result>
}

/**
 * Runs the functions of an inbox or a workflow in transactions of the application's client.
 *
 * An attempt whose signal aborts fails at once, and is rolled back without waiting for its function. On a client that hides its
 * connection, that rollback has to wait for a statement in flight. A confirm or a cancel is rolled back only after `GRACE_MS`.
 */
export class HandlerTransactions {
  /** Undefined for SQLite. */
  readonly pool: ApplicationPool | undefined
  readonly #database: LocalDatabase
  readonly #stopper: StatementStopper | undefined
  readonly #abandoned = new AbandonedAttempts()

  constructor(database: LocalDatabase) {
    this.pool = poolOf(database)
    this.#database = database
    this.#stopper = statementStopperOf(database)
  }

  async run<Result>(attempt: HandlerAttempt, handler: (tx: object) => Promise<Result>): Promise<Result> {
    const { key, signal, outlivesCaller } = attempt
    if (!outlivesCaller) signal?.throwIfAborted()
    const running = this.#abandoned.after(key, signal, () => this.#admit(attempt, handler))

    // A shared connection stays in the transaction until the function ends, so the caller must not go on to use it.
    return abortable(running, outlivesCaller || this.#database.orm.sharesConnection ? undefined : signal)
  }

  #admit<Result>(attempt: HandlerAttempt, handler: (tx: object) => Promise<Result>): Promise<Result> {
    const { signal, outlivesCaller, refusesCommit = false, defersBegin } = attempt
    const stopper = signal && this.#stopper

    const begin = (onConnected?: () => void): Promise<Result> => {
      const rollbackMs = rollbackMsOf(attempt)

      const connected = (tx: object): Promise<Result> => {
        onConnected?.()
        return handler(tx)
      }
      const transact = (limit: AbortSignal | undefined): Promise<Result> =>
        this.#database.transaction(connected, {
          signal: limit,
          rollbackMs,
          refusesCommit,
          defersBegin,
          stopper,
        })
      return signal && outlivesCaller ? withGrace(signal, transact) : transact(signal)
    }
    return this.pool ? admitted(this.pool, this.#database.orm.name, begin, attempt) : attempt.inTurn(begin)
  }
}

/** The time after which the transaction is rolled back. Undefined unless fenbu itself aborts the signal. */
function rollbackMsOf({ signal, timeoutMs, remainingMs, outlivesCaller }: WorkLimits): number | undefined {
  const abortMs = signal && (timeoutMs ?? remainingMs ?? AttemptTimer.of(signal)?.timeoutMs)
  if (abortMs === undefined) return undefined
  // To the server, a limit of 0 would mean none.
  return outlivesCaller ? abortMs + GRACE_MS : Math.max(abortMs, 1)
}

/** Gives `work` a signal that aborts `GRACE_MS` after the caller's, or after the start if that one has already aborted. */
async function withGrace<Result>(
  caller: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const limit = new AbortController()
  let timer: Timer | undefined
  const removeListener = onAbort(caller, (cause) => {
    const text = `a guarded confirm or cancel still ran ${GRACE_MS} ms after its caller had given up, and was rolled back: raise the caller's time limit`
    timer = nodeUnrefTimers.after(GRACE_MS, () => limit.abort(txError('TX_ABORTED', text, { cause })))
  })

  try {
    return await work(limit.signal)
  } finally {
    removeListener()
    timer?.cancel()
  }
}

function poolOf({ client, orm }: LocalDatabase): ApplicationPool | undefined {
  if (orm.dialect === 'sqlite') return undefined
  return ApplicationPool.of(client as object, orm.checkout, (work) =>
    inContext(OWN_CHECKOUT, () => orm.transaction(work)),
  )
}
