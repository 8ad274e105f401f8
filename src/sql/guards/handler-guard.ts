import { abortable, BACKSLASH_QUOTES } from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { driverErrorOf, hasOpenSavepoint, isOpen, type Send, type Sender } from '../clients/internal.ts'
import { classifySqlError } from '../connection/index.ts'
import { txError } from '../errors.ts'
import { StatementGuard } from './statement-guard.ts'
import { type Control, classify } from './transaction-control.ts'

/** The statements with which an ORM ends its transaction, after a handler that has succeeded and one that has failed. */
const COMMIT_OR_ROLLBACK = /^(?:commit|rollback);?$/i
const ROLLBACK = /^rollback;?$/i

/**
 * The guard of the ORM's transaction around a handler. That transaction is a real one, so its statements are sent unchanged.
 * A ROLLBACK makes the handler fail; a statement that would commit is refused.
 */
export class HandlerGuard extends StatementGuard {
  readonly allowsUnchecked = true
  /** Set when the handler has ended and the connection is idle: the statements that the ORM may still send. */
  #ending: RegExp | undefined
  #hasBegun = false
  readonly #signal: AbortSignal | undefined

  /**
   * `direct` bypasses the guard. When `signal` aborts, the statements of the handler fail. With `usesSavepoint`,
   * the guard sends MySQL no SET TRANSACTION.
   */
  constructor(dialect: SqlDialect, direct: Send, signal?: AbortSignal, usesSavepoint = false) {
    super(dialect, (error) =>
      usesSavepoint ? hasLostSavepoints(direct, error) : wasRolledBack(dialect, direct),
    )
    this.#signal = signal
    this.revocation = () => (signal?.aborted ? over() : undefined)
  }

  override send<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    if (this.#ending?.test(String(text))) return send(text)

    // mysql2 may never answer a statement on a connection that the abort has destroyed.
    const sent = super.send(text, send)
    return this.syntax === 'mysql' && !this.#signal?.aborted ? abortable(sent, this.#signal) : sent
  }

  /** Called after the ORM's own BEGIN, which the guard of a MySQL transaction would refuse. */
  noteBegun(): void {
    this.#hasBegun = true
  }

  /** Settles like the handler, once the connection is idle. Fails if the transaction must not commit. */
  async enclose<Result>(handler: Promise<Result>): Promise<Result> {
    try {
      const result = await handler
      this.revocation = over
      await this.finish()
      this.#ending = COMMIT_OR_ROLLBACK
      return result
    } catch (error) {
      this.revocation = over
      // One operation of an ORM may be several statements. After a ROLLBACK between them, the rest would commit.
      await this.settled
      this.#ending = ROLLBACK
      throw error
    }
  }

  protected async sendInTurn<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    this.checkNotRevoked()
    if (this.rollbackOnly) throw this.rollbackOnly
    if (this.#hasBegun && typeof text === 'string' && commits(text, this.syntax))
      throw this.refusal(
        'the statement would commit the transaction early: leave BEGIN and COMMIT to fenbu, and on MySQL run DDL outside of the transaction',
      )
    if (typeof text === 'string' && rollsBack(text, this.syntax))
      this.rollbackOnly = txError('TX_ENDED_WITHIN', 'the handler has rolled its transaction back')

    try {
      return await send(text)
    } catch (error) {
      this.noteError(error)
      throw error
    }
  }

  /** Records a statement's error, so that the guard asks the server whether the transaction is still open. */
  protected override noteError(error: unknown): void {
    const kind = classifySqlError(this.syntax, driverErrorOf(error))

    // On MySQL the barrier finds a duplicate message by a plain `insert` that fails with a duplicate key. That error fails
    // only its statement, so the check would waste a round trip. SQLite gets no such exception: there,
    // `insert or rollback` of a duplicate key ends the transaction.
    if (this.syntax === 'mysql' && kind === 'duplicate-key') return

    // After an error, PostgreSQL fails every statement with "current transaction is aborted". The first error is the cause,
    // so it is the one to keep.
    if (this.unchecked && kind === 'transaction-aborted') return

    super.noteError(error)
  }
}

function over(): Error {
  return txError(
    'TX_OVER',
    'a transaction of an inbox or a workflow was used after its handler had ended or was aborted',
  )
}

/** True if the text rolls the transaction back, however the session reads backslashes. */
function rollsBack(text: string, dialect: SqlDialect): boolean {
  const isRollback = ({ kind, keywords }: Control): boolean =>
    kind === 'rollback' || /^(?:rollback|abort) .*\bchain\b/.test(keywords)
  return BACKSLASH_QUOTES[dialect].every((quotes) =>
    classify(text, dialect, quotes).controls.some(isRollback),
  )
}

/** True if the text commits the transaction. MySQL also does so before a BEGIN and before DDL. */
function commits(text: string, dialect: SqlDialect): boolean {
  const isCommit = ({ kind }: Control): boolean =>
    kind === 'commit' || kind === 'refused' || (kind === 'begin' && dialect === 'mysql')
  return BACKSLASH_QUOTES[dialect].every((quotes) => classify(text, dialect, quotes).controls.some(isCommit))
}

async function wasRolledBack(dialect: SqlDialect, direct: Send): Promise<boolean> {
  // PostgreSQL turns the COMMIT of a failed transaction into a ROLLBACK, and the ORM would report success.
  const canCommit = dialect === 'postgres' ? direct('select 1').then(() => true) : isOpen(dialect, direct)
  // Without an answer, nothing shows that the transaction is open.
  return !(await canCommit.catch(() => false))
}

async function hasLostSavepoints(direct: Send, error: unknown): Promise<boolean> {
  // These errors always roll back. Without `autocommit`, the savepoint would begin a new transaction and hide that.
  const kind = classifySqlError('mysql', driverErrorOf(error))
  if (kind === 'deadlock' || kind === 'serialization' || kind === 'lock-table-full') return true
  return !(await hasOpenSavepoint(direct).catch(() => false))
}
