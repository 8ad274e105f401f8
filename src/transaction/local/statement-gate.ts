import { shownError } from '../../base/index.ts'
import { classifySqlError, type SqlDialect } from '../../engines/index.ts'
import { driverErrorOf, isOpen, type Send } from '../../orm/internal.ts'
import { isConflict, txError } from '../errors.ts'
import { ConnectionQueue } from '../resource/orm/connection-queue.ts'

/** The statements with which an ORM ends its transaction. */
const ENDING = { committing: /^(?:commit|rollback);?$/i, 'rolling-back': /^rollback;?$/i }
/** A rollback by the handler, in any spelling, but not one to a savepoint. */
const ROLLBACK = /^\s*(?:rollback|abort)(?:\s+(?:work|transaction))?(?:\s+and\b|[\s;]*$)/i

/**
 * Keeps the statements of a handler inside the ORM transaction that fenbu has begun for it. They are refused once the server
 * has rolled the transaction back or the handler has ended, since they would commit by themselves. The ORM ends the
 * transaction only after the statement in flight.
 */
export class StatementGate {
  readonly #dialect: SqlDialect
  readonly #queue = new ConnectionQueue()
  #state: 'open' | keyof typeof ENDING = 'open'
  /** A failed statement, until the server has been asked whether the transaction has survived it. */
  #unchecked: { readonly error: unknown; readonly direct: Send } | undefined
  #rolledBack: Error | undefined

  constructor(dialect: SqlDialect) {
    this.#dialect = dialect
  }

  /** Runs one operation of the ORM. `direct` bypasses the gate. */
  send(text: string | undefined, proceed: () => Promise<unknown>, direct: Send): Promise<unknown> {
    if (this.#state !== 'open' && ENDING[this.#state].test(text ?? '')) return proceed()
    return this.#queue.run(async () => {
      // PostgreSQL refuses the statements of a failed transaction itself, until a rollback to a savepoint.
      if (this.#rolledBack || (this.#unchecked && this.#dialect !== 'postgres')) {
        await this.#checkNotRolledBack()
        this.#queue.checkOpen()
      }
      if (ROLLBACK.test(text ?? '')) {
        this.#unchecked = undefined
        this.#rolledBack = txError('TX_ENDED_WITHIN', 'the handler has rolled its transaction back')
      }
      try {
        return await proceed()
      } catch (error) {
        if (this.#mayRollBack(error)) this.#unchecked = { error, direct }
        throw error
      }
    })
  }

  /** Settles like the handler, once the connection is idle. Fails if the transaction must not commit. */
  async enclose<Result>(handler: Promise<Result>): Promise<Result> {
    const close = (): Promise<void> =>
      this.#queue.close(txError('TX_OVER', 'a transaction of the inbox was used after its handler had ended'))
    try {
      const result = await handler
      // Statements that the handler did not await still belong to the transaction.
      await this.#queue.run(async () => {})
      await close()
      await this.#checkNotRolledBack()
      this.#state = 'committing'
      return result
    } catch (error) {
      await close()
      this.#state = 'rolling-back'
      throw error
    }
  }

  #mayRollBack(error: unknown): boolean {
    const cause = driverErrorOf(error)
    if (this.#dialect !== 'postgres') return classifySqlError('mysql', cause) !== 'duplicate-key'
    // The earlier error says why.
    return !this.#unchecked || classifySqlError('postgres', cause) !== 'transaction-aborted'
  }

  async #checkNotRolledBack(): Promise<void> {
    if (this.#unchecked) {
      const { error: cause, direct } = this.#unchecked
      this.#unchecked = undefined
      // PostgreSQL turns the COMMIT of a failed transaction into a ROLLBACK, and the ORM would report success.
      const canCommit =
        this.#dialect === 'postgres' ? direct('select 1').then(() => true) : isOpen(this.#dialect, direct)
      // Without an answer, nothing shows that the transaction is open.
      if (!(await canCommit.catch(() => false))) {
        const text = `the transaction cannot commit: the server has rolled it back (${shownError(driverErrorOf(cause))})`
        this.#rolledBack = txError(isConflict(cause) ? 'TX_CONFLICT' : 'TX_ABORTED', text, { cause })
      }
    }
    if (this.#rolledBack) throw this.#rolledBack
  }
}
