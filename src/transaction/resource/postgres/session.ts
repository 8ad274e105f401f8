import { AS_TEXT, pgClientProxy } from '../../../sql/clients/internal.ts'
import { classifySqlError, isSqlRefusal, postgresStatement } from '../../../sql/connection/index.ts'
import type { Revocation } from '../../../sql/internal.ts'
import { BranchGuard, type OnRows, RELEASED, type Session } from '../../../sql/internal.ts'
import { PreparedStatements } from './prepared-statements.ts'

interface Result {
  readonly command?: string
  readonly rows: readonly unknown[]
}

export interface PoolClient {
  readonly processID?: unknown
  query(config: string | object): Promise<Result>
  release(isLost: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

interface Deferred {
  readonly text: string
  readonly values: readonly unknown[]
  readonly onRows?: OnRows | undefined
  readonly isRepeated: boolean
}

/** Statements that end a transaction. They return no rows, and the driver takes a plain text much faster than a config. */
const ENDING = /^(?:commit|rollback(?! to)|prepare transaction)\b/
const PREPARABLE = /^(?:select|insert|delete)\b/
const NO_VALUES: readonly string[] = []

const preparedOf = new WeakMap<PoolClient, PreparedStatements>()

/** Statements of a session return only `text` columns, or go through `selectJson`: Kysely has no way to override parsers. */
export function postgresSession(
  client: PoolClient,
  release: Session['release'] = (isLost) => client.release(isLost),
): Session {
  return new PostgresSession(client, release)
}

/** The members of `Session` are fields, because its wrappers copy them. */
class PostgresSession implements Session {
  readonly handle: PoolClient
  readonly guard: BranchGuard = postgresGuard(this)
  readonly #release: Session['release']
  readonly #prepared: PreparedStatements
  #deferred: Deferred[] = []
  /** `beginning`: the next message starts a branch. Prepared statements are used only in a branch. */
  #state: 'idle' | 'beginning' | 'begun' | 'released' = 'idle'

  constructor(client: PoolClient, release: Session['release']) {
    this.handle = client
    this.#release = release
    if (!preparedOf.has(client)) preparedOf.set(client, new PreparedStatements(client.processID))
    this.#prepared = preparedOf.get(client)!
    // The pool does not listen to a borrowed client, and an unhandled `error` event would end the process.
    client.on('error', ignore)
  }

  readonly lend = (revocation: Revocation): unknown => {
    this.guard.revocation = revocation
    return pgClientProxy(this.handle, this.guard)
  }

  readonly query = <Row>(text: string, values: readonly unknown[] = NO_VALUES): Promise<readonly Row[]> => {
    if (this.#deferred.length > 0) return this.#flush({ text, values, isRepeated: false })
    const config = ENDING.test(text) ? text : { text, values, types: AS_TEXT }
    return this.handle.query(config).then(lastRows<Row>, this.#failed)
  }

  readonly repeat = <Row>(text: string, values: readonly unknown[] = NO_VALUES): Promise<readonly Row[]> => {
    if (this.#deferred.length > 0) return this.#flush({ text, values, isRepeated: true })
    const name = this.#usable?.nameOf(text)
    if (name === undefined) return this.query(text, values)
    return this.handle.query({ name, text, values, types: AS_TEXT }).then(lastRows<Row>, this.#failed)
  }

  readonly deferBegin = (begin: string, first: string): Promise<void> | undefined => {
    this.#state = 'beginning'
    this.#deferred.push({ text: begin, values: NO_VALUES, isRepeated: false })
    if (!this.#prepared.isOutdated(first)) return undefined
    return this.#prepared
      .update((text) => this.#sendIfHeld(configOf(text)).then(lastRows<object>))
      .catch((error: unknown) => {
        this.#prepared.disable()
        if (!isSqlRefusal('postgres', error)) throw error
      })
  }

  readonly defer = (text: string, values: readonly string[] = NO_VALUES, onRows?: OnRows): void => {
    this.#deferred.push({ text, values, onRows, isRepeated: PREPARABLE.test(text) })
  }

  readonly release = (isLost: boolean): void => {
    if (this.guard.mayHaveDeallocated) this.#prepared.disable()
    this.#state = 'released'
    this.#release(isLost || this.guard.isOnReadOnlyServer)
    this.handle.off('error', ignore)
  }

  get #usable(): PreparedStatements | undefined {
    return this.#state === 'idle' || this.guard.mayHaveDeallocated ? undefined : this.#prepared
  }

  /** Sends the deferred statements and `last` in one message. */
  #flush<Row>(last: Deferred): Promise<readonly Row[]> {
    const statements = this.#deferred
    statements.push(last)
    this.#deferred = []
    const isFirst = this.#state === 'beginning'
    if (isFirst) this.#state = 'begun'
    const rowsOf = (results: Result | readonly Result[]): readonly Row[] => {
      // The driver returns a result for each statement.
      for (const [at, { onRows }] of statements.entries()) onRows?.((results as Result[])[at]!.rows)
      return lastRows<Row>(results)
    }
    return this.handle.query(this.#messageOf(statements)).then(rowsOf, (error: unknown) => {
      if (!isFirst || classifySqlError('postgres', error) !== 'statement-name') return this.#failed(error)
      // The application has deallocated the statements, as DISCARD ALL does. Nothing of the branch has run yet.
      this.#prepared.disable()
      return this.#sendIfHeld('rollback')
        .then(() => this.#sendIfHeld(this.#messageOf(statements)))
        .then(rowsOf, this.#failed)
    })
  }

  #messageOf(statements: readonly Deferred[]): string | object {
    const prepared = this.#usable
    const text = statements
      .map(({ text, values, isRepeated }) =>
        prepared && isRepeated ? prepared.textOf(text, values) : postgresStatement(text, values),
      )
      .join(';\n')
    const hasRows = !ENDING.test(statements.at(-1)!.text) || statements.some(({ onRows }) => onRows)
    return hasRows ? configOf(text) : text
  }

  /** For a message that follows another one: the connection may be back in its pool by then. */
  #sendIfHeld(config: string | object): Promise<Result> {
    return this.#state === 'released' ? Promise.reject(RELEASED) : this.handle.query(config)
  }

  readonly #failed = (error: unknown): never => {
    this.guard.noteFailure(error)
    throw error
  }
}

function configOf(text: string): object {
  return { text, types: AS_TEXT }
}

function ignore(): void {}

/** A message with several statements has a result for each. Returns the rows of the last one before any COMMIT. */
function lastRows<Row>(result: Result | readonly Result[]): readonly Row[] {
  return ('rows' in result ? result : result.findLast(({ command }) => command !== 'COMMIT')!)
    .rows as readonly Row[]
}

export function postgresGuard(session: Pick<Session, 'query'>): BranchGuard {
  const setting = async (name: string): Promise<string> =>
    (await session.query<{ value: string }>(`select current_setting('${name}') as value`))[0]!.value
  return new BranchGuard({
    syntax: 'postgres',
    isolation: () => setting('transaction_isolation'),
    backslashQuotes: async () => ((await setting('standard_conforming_strings')) === 'on' ? '' : `'`),
  })
}
