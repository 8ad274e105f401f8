import { BACKSLASH_QUOTES, type SqlSyntax } from '../../platform/base/index.ts'
import { isReadOnlyError, MYSQL_OPEN_CHECK, type Sender } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import { type RollbackCheck, StatementGuard } from './statement-guard.ts'
import { type Classified, type Control, classify, ISOLATION_LEVELS } from './transaction-control.ts'

/** The connection behind a guard. Its methods are called between statements, and only when the answer matters. */
export interface GuardedConnection {
  readonly syntax: SqlSyntax
  /** Isolation level of the transaction, as in `ISOLATION_LEVELS`. */
  isolation(): Promise<string>
  /** Quote characters within which a backslash escapes, under the current session settings. */
  backslashQuotes(): Promise<string>
  /** Needed if the savepoints are gone when the server rolls the transaction back. */
  readonly wasRolledBack?: RollbackCheck
}

/** Replaces a statement that has nothing to do, so that the results of the others keep their positions. */
const NO_OP = { postgres: 'select where false', mysql: 'do 0', sqlite: 'select 1 where 0' }

/** A false match only costs a round trip. */
const SETS_ROLE = /\bset\s+(?:(?:local|session)\s+)?"?role\b|\bset_config\s*\(\s*(?:.role\b|\$)/i

/**
 * The guard of an XA branch (ADR 0141). BEGIN, COMMIT and ROLLBACK become savepoint statements, and everything else that would
 * end the transaction is refused.
 */
export class BranchGuard extends StatementGuard {
  readonly allowsUnchecked = false
  /** Number of statements that were passed to `send`. */
  sent = 0
  /** The server has refused a write although the application did not ask for READ ONLY. See `isReadOnlyError`. */
  isOnReadOnlyServer = false
  /** The application has sent a statement that may have removed the prepared statements of the connection. */
  mayHaveDeallocated = false
  /** PostgreSQL: the application has sent a statement that looks like a switch of the role. */
  mayHaveSetRole = false
  readonly #connection: GuardedConnection
  /** Savepoint of the open inner transaction. */
  #savepoint: string | undefined
  #savepoints = 0
  #isolation: string | undefined
  #isAdopting = false
  #hasAskedReadOnly = false

  constructor(connection: GuardedConnection) {
    super(connection.syntax, connection.wasRolledBack)
    this.#connection = connection
  }

  override send<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    this.sent++
    if (this.syntax === 'postgres' && typeof text === 'string') this.mayHaveSetRole ||= SETS_ROLE.test(text)
    return super.send(text, send)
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
    this.isOnReadOnlyServer ||= !this.#hasAskedReadOnly && isReadOnlyError(this.syntax, error)
  }

  protected override noteError(error: unknown): void {
    this.noteFailure(error)
    super.noteError(error)
  }

  protected override checkMayCommit(): void {
    if (this.#savepoint)
      this.setRollbackOnly('an inner transaction is still open; commit or roll back each BEGIN')
    super.checkMayCommit()
  }

  protected async sendInTurn<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result> {
    this.checkNotRevoked()
    // Its error is expected. Asking the server about that error would come between the check and its insert.
    if (text === MYSQL_OPEN_CHECK && !this.rollbackOnly) return send(text)

    const source = typeof text === 'string' ? text : ''
    const classified = this.#classify(source) ?? (await this.#classifyBySettings(source))
    const { controls, statementCount } = classified
    this.mayHaveDeallocated ||= /\bdeallocate\b/i.test(source)

    if (this.#isolation === undefined && !this.rollbackOnly && controls.some(({ isolation }) => isolation)) {
      this.checkNotRevoked()
      this.#isolation = await this.#connection.isolation()
    }
    // The transaction may have ended while the server was asked.
    this.checkNotRevoked()

    const isRollback = statementCount === 1 && controls[0]?.kind === 'rollback'
    if (isRollback && (this.rollbackOnly || !this.#savepoint)) {
      // It succeeds, so that the caller rethrows its own error. A failed PostgreSQL transaction accepts only an empty text.
      this.setRollbackOnly(STRAY_ROLLBACK)
      return send(this.syntax === 'postgres' ? '' : NO_OP[this.syntax])
    }
    if (this.rollbackOnly) throw this.rollbackOnly

    const translation = controls.length > 0 ? this.#translate(source, controls) : undefined
    try {
      const result = await send(translation?.text ?? text)
      if (translation) this.#savepoint = translation.open
      return result
    } catch (error) {
      this.noteError(error)
      if (translation) this.#failed(classified, translation.used, error)
      throw error
    }
  }

  /** Undefined if the result depends on how the session treats backslashes. */
  #classify(text: string): Classified | undefined {
    const { syntax } = this
    const [usual, ...others] = BACKSLASH_QUOTES[syntax]
    const classified = classify(text, syntax, usual)
    if (!text.includes('\\') || !text.includes(';')) return classified
    const readings = [classified, ...others.map((quotes) => classify(text, syntax, quotes))]
    return others.length === 0 || readings.every(({ controls }) => controls.length === 0)
      ? classified
      : undefined
  }

  async #classifyBySettings(text: string): Promise<Classified> {
    return classify(text, this.syntax, await this.#connection.backslashQuotes())
  }

  /** `open`: the savepoint that is open after the text. `used`: all that the text works with. */
  #translate(source: string, controls: readonly Control[]): Translation {
    const noOp = NO_OP[this.syntax]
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
    if (isReadOnly && kind !== 'set-session' && this.syntax !== 'postgres')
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
