import { abortable, onAbort } from '../../platform/base/index.ts'
import type { StatementStopper } from '../../platform/orm/internal.ts'
import { ApplicationPool } from '../resource/application-pool.ts'
import { inContext, OWN_CHECKOUT } from '../run/context.ts'
import { admitted, type WorkLimits } from '../run/holders.ts'
import { statementStopperOf } from './blocked-statement.ts'
import type { LocalDatabase } from './local-database.ts'

export interface HandlerAttempt extends WorkLimits {
  /** The same for an attempt and its retries. */
  readonly key: string
  /** See `HandlerOptions`. */
  readonly refusesCommit?: boolean
  /** SQLite: calls `begin` when no other transaction of the caller's module is open. */
  inTurn<Result>(begin: () => Promise<Result>): Promise<Result>
}

/**
 * Runs the functions of an inbox or a workflow in transactions of the application's client.
 *
 * An attempt whose signal aborts fails at once, and is rolled back without waiting for its function. On a client that hides its
 * connection, that rollback has to wait for a statement in flight. A retry then waits here, because it would otherwise take
 * another connection only to wait for the locks of the first.
 */
export class HandlerTransactions {
  /** Undefined for SQLite. */
  readonly pool: ApplicationPool | undefined
  readonly #database: LocalDatabase
  readonly #stopper: StatementStopper | undefined
  /** By key: resolves when the aborted attempts have returned their connections. */
  readonly #rollbacks = new Map<string, Promise<unknown>>()

  constructor(database: LocalDatabase) {
    this.pool = poolOf(database)
    this.#database = database
    this.#stopper = statementStopperOf(database)
  }

  async run<Result>(attempt: HandlerAttempt, handler: (tx: object) => Promise<Result>): Promise<Result> {
    const { key, signal } = attempt
    const rollback = this.#rollbacks.get(key)
    if (rollback) await abortable(rollback, signal)
    signal?.throwIfAborted()

    const running = this.#admit(attempt, handler)
    const removeListener = onAbort(signal, () => this.#delayRetries(key, running))
    try {
      // A shared connection stays in the transaction until the function ends, so the caller must not go on to use it.
      return await abortable(running, this.#database.orm.sharesConnection ? undefined : signal)
    } finally {
      removeListener()
    }
  }

  #admit<Result>(attempt: HandlerAttempt, handler: (tx: object) => Promise<Result>): Promise<Result> {
    const { signal, refusesCommit = false } = attempt
    const stopper = signal && this.#stopper

    const begin = (onConnected?: () => void): Promise<Result> => {
      const connected = (tx: object): Promise<Result> => {
        onConnected?.()
        return handler(tx)
      }
      return this.#database.transaction(connected, { signal, refusesCommit, stopper })
    }
    return this.pool ? admitted(this.pool, this.#database.orm.name, begin, attempt) : attempt.inTurn(begin)
  }

  #delayRetries(key: string, aborted: Promise<unknown>): void {
    const rollback = Promise.allSettled([this.#rollbacks.get(key), aborted]).then(() => {
      if (this.#rollbacks.get(key) === rollback) this.#rollbacks.delete(key)
    })
    this.#rollbacks.set(key, rollback)
  }
}

function poolOf({ client, orm }: LocalDatabase): ApplicationPool | undefined {
  if (orm.dialect === 'sqlite') return undefined
  return ApplicationPool.of(client as object, orm.checkout, (work) =>
    inContext(OWN_CHECKOUT, () => orm.transaction(work)),
  )
}
