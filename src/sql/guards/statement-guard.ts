import { type SqlSyntax, shownError } from '../../platform/base/index.ts'
import { driverErrorOf, type Guard, type Sender } from '../clients/internal.ts'
import { isConflict, txError } from '../errors.ts'
import { isSingleDml } from './transaction-control.ts'

export type Revocation = Guard['revocation']

/** Asks the server whether it has rolled back the whole transaction with this error. */
export type RollbackCheck = (error: unknown) => Promise<boolean>

/**
 * Keeps the statements of the application inside a transaction that fenbu has begun. Outside of it they would commit by
 * themselves, so they are refused once the connection is revoked or the server has rolled back. Statements are sent one at a
 * time, because the outcome of each decides whether the next may follow.
 *
 * The two subclasses differ in what they do with BEGIN, COMMIT and ROLLBACK: `BranchGuard` for an XA branch, and
 * `HandlerGuard` for the ORM's own transaction around a handler of the inbox.
 */
export abstract class StatementGuard implements Guard {
  revocation: Revocation = () => undefined
  abstract readonly allowsUnchecked: boolean
  protected readonly syntax: SqlSyntax
  /** Reason for which the transaction can only be rolled back. */
  protected rollbackOnly: Error | undefined
  /** A failed statement, until the server has been asked whether the transaction has survived it. */
  protected unchecked: { readonly error: unknown } | undefined
  /** Resolves when every accepted statement has been answered or refused. */
  protected settled: Promise<void> | undefined
  readonly #wasRolledBack: RollbackCheck | undefined
  #pending = 0
  /** The function has returned: statements that it did not await still belong to the transaction. */
  #isDraining = false

  /** `wasRolledBack` is absent if the connection itself refuses the statements and the commit after a rollback. */
  constructor(syntax: SqlSyntax, wasRolledBack: RollbackCheck | undefined) {
    this.syntax = syntax
    this.#wasRolledBack = wasRolledBack
  }

  get isIdle(): boolean {
    return this.#pending === 0 && this.unchecked === undefined
  }

  send<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    const revoked = this.revocation()
    if (revoked) return Promise.reject(revoked)
    if (this.isIdle && !this.rollbackOnly && typeof text === 'string' && isSingleDml(text))
      return this.#sendPlain(text, send)

    const done =
      this.#pending++ === 0 ? this.#send(text, send) : this.settled!.then(() => this.#send(text, send))
    this.settled = done.then(this.#ended, this.#ended)
    return done
  }

  refusal(message: string): Error {
    return this.revocation() ?? txError('TX_STATEMENT_REFUSED', message)
  }

  setRollbackOnly(reason: string, cause?: unknown): void {
    const code = isConflict(cause) ? 'TX_CONFLICT' : 'TX_ABORTED'
    const because = cause === undefined ? reason : `${reason} (${shownError(driverErrorOf(cause))})`
    this.rollbackOnly ??= txError(code, `the transaction cannot commit: ${because}`, { cause })
  }

  /** Waits for the statements that were accepted, and fails if the transaction must not commit. */
  async finish(): Promise<void> {
    this.#isDraining = true
    if (this.#pending > 0) await this.settled
    this.#isDraining = false

    if (this.unchecked) await this.#checkLastError()
    this.checkMayCommit()
  }

  /**
   * Sends a statement whose turn has come, unless the connection is revoked or the transaction is rollback-only. It passes a
   * failure to `noteError`. The usual statement, a single one without transaction control, does not come here.
   */
  protected abstract sendInTurn<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result>

  protected noteError(error: unknown): void {
    if (this.#wasRolledBack) this.unchecked = { error }
  }

  protected checkNotRevoked(): void {
    const revoked = this.#isDraining ? undefined : this.revocation()
    if (revoked) throw revoked
  }

  protected checkMayCommit(): void {
    if (this.rollbackOnly) throw this.rollbackOnly
  }

  /** `#send` for the usual statement, with fewer promises: each costs a call of the AsyncLocalStorage hooks. */
  #sendPlain<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    let done: Promise<Result>
    this.#pending++
    try {
      done = Promise.resolve(send(text))
    } catch (error) {
      done = Promise.reject(error)
    }
    this.settled = done.then(this.#ended, (error) => {
      this.noteError(error)
      this.#ended()
    })
    return done
  }

  #send<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    // PostgreSQL refuses the statements of a failed transaction itself, until a rollback to a savepoint repairs it.
    if (!this.unchecked || this.syntax === 'postgres') return this.sendInTurn(text, send)
    return this.#sendAfterCheck(text, send)
  }

  async #sendAfterCheck<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    this.checkNotRevoked()
    await this.#checkLastError()
    return this.sendInTurn(text, send)
  }

  async #checkLastError(): Promise<void> {
    const error = this.unchecked?.error
    if (!this.rollbackOnly && (await this.#wasRolledBack?.(error)))
      this.setRollbackOnly('the server has rolled it back', error)
    this.unchecked = undefined
  }

  readonly #ended = (): void => void this.#pending--
}
