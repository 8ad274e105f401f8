import { BACKSLASH_QUOTES, type SqlSyntax, shownError } from '../../../base/index.ts'
import { isReadOnlyError } from '../../../orm/internal.ts'
import { isConflict, txError } from '../../errors.ts'
import {
  type Classified,
  type Control,
  classify,
  ISOLATION_LEVELS,
  isSingleDml,
} from './transaction-control.ts'

/** Returns the error for a connection that the application may no longer use, or undefined while it may. */
export type Revocation = () => Error | undefined

/** The connection behind a guard. Its methods are called between statements, and only when the answer matters. */
export interface GuardedConnection {
  readonly syntax: SqlSyntax
  /** Isolation level of the transaction, as in `ISOLATION_LEVELS`. */
  isolation(): Promise<string>
  /** Quote characters within which a backslash escapes, under the current session settings. */
  backslashQuotes(): Promise<string>
  /** Whether the server rolled back the whole transaction with this error. Needed if its savepoints are gone then. */
  wasRolledBack?(error: unknown): Promise<boolean>
}

/** Replaces a statement that has nothing to do, so that the results of the others keep their positions. */
const NO_OP = { postgres: 'select where false', mysql: 'do 0', sqlite: 'select 1 where 0' }

/**
 * Keeps the statements of the application inside the distributed transaction (ADR 141). BEGIN, COMMIT and ROLLBACK become
 * savepoint statements, and everything else that would end the transaction is refused. Statements are sent one at a time:
 * the translation of each depends on the outcome of the one before.
 */
export class StatementGuard {
  /** Set when the connection is lent. */
  revocation: Revocation = () => undefined
  /** Number of statements that were accepted. */
  sent = 0
  /** The server has refused a write although the application did not ask for READ ONLY. See `isReadOnlyError`. */
  isOnReadOnlyServer = false
  /** The application has sent a statement that may have removed the prepared statements of the connection. */
  mayHaveDeallocated = false
  /** PostgreSQL: the application has sent a statement that mentions NOTIFY or `pg_notify`. */
  mayHaveNotified = false
  readonly #connection: GuardedConnection
  /** Savepoint of the open inner transaction. */
  #savepoint: string | undefined
  #savepoints = 0
  #isolation: string | undefined
  /** Reason for which the transaction can only be rolled back. */
  #rollbackOnly: Error | undefined
  /** Error of the last statement, until `wasRolledBack` has been asked about it. */
  #unchecked: { readonly error: unknown } | undefined
  #pending = 0
  #last: Promise<void> | undefined
  /** The function has returned: statements that it did not await still belong to the transaction. */
  #isDraining = false
  #isAdopting = false
  #hasAskedReadOnly = false

  constructor(connection: GuardedConnection) {
    this.#connection = connection
  }

  /** True if a statement without transaction control would be sent before `send` returns. */
  get isIdle(): boolean {
    return this.#pending === 0 && this.#unchecked === undefined
  }

  /** Calls `send` with the translated text when earlier statements have ended. A text that is no string is passed on. */
  send<Text, Result>(text: Text, send: (text: Text | string) => Promise<Result>): Promise<Result> {
    const revoked = this.revocation()
    if (revoked) return Promise.reject(revoked)
    this.sent++
    this.mayHaveNotified ||=
      this.#connection.syntax === 'postgres' && typeof text === 'string' && /notify/i.test(text)
    if (this.isIdle && !this.#rollbackOnly && typeof text === 'string' && isSingleDml(text))
      return this.#sendPlain(text, send)
    const done =
      this.#pending++ === 0 ? this.#send(text, send) : this.#last!.then(() => this.#send(text, send))
    this.#last = done.then(this.#ended, this.#ended)
    return done
  }

  /** Lets an ORM begin a transaction that stands for the branch itself: its BEGIN has no effect, and needs no COMMIT. */
  async adoptBegin<Result>(begin: () => Promise<Result>): Promise<Result> {
    this.#isAdopting = true
    try {
      return await begin()
    } finally {
      this.#isAdopting = false
    }
  }

  /** Takes note of a failed statement on the connection. The session calls it for those that bypass `send`. */
  noteFailure(error: unknown): void {
    this.isOnReadOnlyServer ||= !this.#hasAskedReadOnly && isReadOnlyError(this.#connection.syntax, error)
  }

  /** The error for a driver method that would end the transaction. */
  refusalOf(method: string): Error {
    return this.revocation() ?? refused(`${method}() would end the transaction: call it outside of run()`)
  }

  /** Makes later statements and the commit fail. Returns their error. */
  setRollbackOnly(reason: string, cause?: unknown): Error {
    const code = isConflict(cause) ? 'TX_CONFLICT' : 'TX_ABORTED'
    const because = cause === undefined ? reason : `${reason} (${shownError(cause)})`
    this.#rollbackOnly ??= txError(code, `the transaction cannot commit: ${because}`, { cause })
    return this.#rollbackOnly
  }

  /** Waits for the statements that were accepted, and fails if the transaction must not commit. */
  async finish(): Promise<void> {
    this.#isDraining = true
    if (this.#pending > 0) await this.#last
    this.#isDraining = false
    if (this.#unchecked) await this.#checkLastError()
    if (this.#savepoint)
      this.setRollbackOnly('an inner transaction is still open; commit or roll back each BEGIN')
    if (this.#rollbackOnly) throw this.#rollbackOnly
  }

  /** `#send` for the usual statement, with fewer promises: each costs a call of the AsyncLocalStorage hooks. */
  #sendPlain<Text, Result>(text: Text, send: (text: Text) => Promise<Result>): Promise<Result> {
    let done: Promise<Result>
    this.#pending++
    try {
      done = Promise.resolve(send(text))
    } catch (error) {
      done = Promise.reject(error)
    }
    this.#last = done.then(this.#ended, (error) => {
      this.#noteError(error)
      this.#ended()
    })
    return done
  }

  #noteError(error: unknown): void {
    this.noteFailure(error)
    if (this.#connection.wasRolledBack) this.#unchecked = { error }
  }

  readonly #ended = (): void => void this.#pending--

  async #send<Text, Result>(text: Text, send: (text: Text | string) => Promise<Result>): Promise<Result> {
    const { syntax } = this.#connection
    this.#checkNotRevoked()
    if (this.#unchecked) await this.#checkLastError()
    const source = typeof text === 'string' ? text : ''
    const classified = this.#classify(source) ?? (await this.#classifyBySettings(source))
    const { controls, statementCount } = classified
    this.mayHaveDeallocated ||= /\bdeallocate\b/i.test(source)
    if (this.#isolation === undefined && !this.#rollbackOnly && controls.some(({ isolation }) => isolation)) {
      this.#checkNotRevoked()
      this.#isolation = await this.#connection.isolation()
    }
    // The transaction may have ended while the server was asked.
    this.#checkNotRevoked()
    if (
      statementCount === 1 &&
      controls[0]?.kind === 'rollback' &&
      (this.#rollbackOnly || !this.#savepoint)
    ) {
      // It succeeds, so that the caller rethrows its own error. A failed PostgreSQL transaction accepts only an empty text.
      this.setRollbackOnly(STRAY_ROLLBACK)
      return send(syntax === 'postgres' ? '' : NO_OP[syntax])
    }
    if (this.#rollbackOnly) throw this.#rollbackOnly
    const translation = controls.length > 0 ? this.#translate(source, controls) : undefined
    try {
      const result = await send(translation?.text ?? text)
      if (translation) this.#savepoint = translation.open
      return result
    } catch (error) {
      this.#noteError(error)
      if (translation) this.#failed(classified, translation.used, error)
      throw error
    }
  }

  #checkNotRevoked(): void {
    const revoked = this.#isDraining ? undefined : this.revocation()
    if (revoked) throw revoked
  }

  async #checkLastError(): Promise<void> {
    const { error } = this.#unchecked!
    if (await this.#connection.wasRolledBack!(error))
      this.setRollbackOnly('the server has rolled it back', error)
    this.#unchecked = undefined
  }

  /** Undefined if the result depends on how the session treats backslashes. */
  #classify(text: string): Classified | undefined {
    const { syntax } = this.#connection
    const [usual, ...others] = BACKSLASH_QUOTES[syntax]
    const classified = classify(text, syntax, usual)
    if (!text.includes('\\') || !text.includes(';')) return classified
    const readings = [classified, ...others.map((quotes) => classify(text, syntax, quotes))]
    return others.length === 0 || readings.every(({ controls }) => controls.length === 0)
      ? classified
      : undefined
  }

  async #classifyBySettings(text: string): Promise<Classified> {
    this.#checkNotRevoked()
    return classify(text, this.#connection.syntax, await this.#connection.backslashQuotes())
  }

  /** `open`: the savepoint that is open after the text. `used`: all that the text works with. */
  #translate(source: string, controls: readonly Control[]): Translation {
    const noOp = NO_OP[this.#connection.syntax]
    let open = this.#savepoint
    const used = open ? [open] : []
    let text = ''
    let copied = 0
    for (const control of controls) {
      const { kind, start, end, isReadOnly } = control
      this.#checkSupported(control)
      if (kind === 'set-session') continue
      if (isReadOnly) this.#hasAskedReadOnly = true
      text += source.slice(copied, start)
      copied = end
      if (kind === 'set' || (kind === 'begin' && this.#isAdopting)) text += isReadOnly ? READ_ONLY : noOp
      else if (kind === 'begin') {
        // The caller may answer the refusal with a ROLLBACK, which would undo the work of the other inner transaction.
        if (open) throw this.#refuseAndRollBack(OVERLAP)
        open = `fenbu_inner_${++this.#savepoints}`
        used.push(open)
        text += `savepoint ${open}${isReadOnly ? `; ${READ_ONLY}` : ''}`
      } else {
        if (kind === 'rollback' && !open) throw this.#refuseAndRollBack(STRAY_ROLLBACK)
        text += open ? `${kind === 'commit' ? 'release' : 'rollback to'} savepoint ${open}` : noOp
        open = undefined
      }
    }
    return { text: text + source.slice(copied), open, used }
  }

  #checkSupported({ kind, keywords, isolation, isReadOnly }: Control): void {
    if (kind === 'refused') {
      const name = /^[a-z_]+(?: [a-z_]+){0,2}/.exec(keywords)![0].toUpperCase()
      throw refused(`${name} would end the transaction: run it outside of run()`)
    }
    if (isolation && ISOLATION_LEVELS.indexOf(isolation) > ISOLATION_LEVELS.indexOf(this.#isolation!))
      throw refused(
        `isolation level ${isolation} was requested in a transaction that is ${this.#isolation}: make it the default of the pool's connections`,
      )
    if (isReadOnly && kind !== 'set-session' && this.#connection.syntax !== 'postgres')
      throw refused('this database cannot make an inner transaction READ ONLY: leave the access mode out')
  }

  #refuseAndRollBack(reason: string): Error {
    this.setRollbackOnly(reason)
    return refused(reason)
  }

  /** The server does not say which of several statements failed. */
  #failed({ controls, statementCount }: Classified, used: readonly string[], error: unknown): void {
    if (used.length > 1 || controls.some(({ kind }) => kind === 'rollback'))
      this.setRollbackOnly('a text with a ROLLBACK or with several inner transactions failed', error)
    // If the savepoint does not exist, the COMMIT or ROLLBACK that names it fails.
    else if (statementCount > 1) this.#savepoint = used[0]
  }
}

interface Translation {
  readonly text: string
  readonly open: string | undefined
  readonly used: readonly string[]
}

/** PostgreSQL restores the access mode when the savepoint ends. */
const READ_ONLY = 'set transaction read only'
const OVERLAP =
  'BEGIN was sent while another inner transaction was open on the connection; await one before the next, or nest with SAVEPOINT'
const STRAY_ROLLBACK = 'ROLLBACK was sent without a BEGIN, which rolls back the whole transaction'

function refused(message: string): Error {
  return txError('TX_STATEMENT_REFUSED', message)
}
