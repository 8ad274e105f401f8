import type { BranchGuard } from './guards/branch-guard.ts'
import type { Revocation } from './guards/statement-guard.ts'

export type OnRows = (rows: readonly unknown[]) => void

/** A connection that belongs to one transaction until it is released. */
export interface Session {
  readonly handle: unknown
  /** True if each statement runs in a transaction of its own, at the isolation level that fenbu's tables need. */
  readonly commitsEachStatement?: true
  /** The client or the driver's connection. Sessions of one origin are taken to have the same defaults. */
  readonly origin?: object
  /** MySQL: true if the application has passed `sessionSettings: false`, so that no statement may be a SET or name a variable. */
  readonly avoidsSettings?: boolean
  /**
   * MySQL, with `commitsEachStatement`: gives `work` a session on one connection. If `work` fails with the error
   * of a read-only server, that connection is destroyed where the client allows it.
   */
  onConnection?<Result>(work: (session: StatementSession) => Promise<Result>): Promise<Result>
  /** See `Orm.crashesOnDisconnect`. */
  readonly crashesOnDisconnect?: boolean | undefined
  /** PostgreSQL, with `commitsEachStatement`: like `query`, with the settings of `POSTGRES_BY_INDEX`. */
  queryByIndex?<Row>(text: string, values: readonly unknown[]): Promise<readonly Row[]>
  /** Checks and orders the statements of the application; undefined for saga steps, which have none. */
  readonly guard?: BranchGuard
  /**
   * Returns the application's proxy of the connection, or a promise of it. After revocation the proxy sends nothing.
   */
  lend(revocation: Revocation): unknown
  query<Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]>
  /** Like `query`, for a constant text whose plan does not depend on the data. The server may then plan it only once. */
  repeat?<Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]>
  /**
   * Defers the start of a branch. `first` is the constant text of the statement that follows it. Returns undefined if there is
   * nothing to await. Present with `defer` and `repeat`.
   */
  deferBegin?(begin: string, first: string): Promise<void> | undefined
  /**
   * Keeps a statement with a constant text back, and sends it in one message with the next `query`. The application must
   * send nothing in between that depends on it. Absent if the driver cannot return the rows of such a message.
   */
  defer?(text: string, values?: readonly string[], onRows?: OnRows): void
  /** `isLost`: the connection is unusable and must be destroyed. */
  release(isLost: boolean): void
}

/** The part of a session that runs single statements outside of the application's transactions. */
export type StatementSession = Pick<Session, 'query' | 'origin' | 'commitsEachStatement' | 'avoidsSettings'>

/** fenbu's access to a local transaction of the application's client. */
export interface LocalSession extends Pick<Session, 'query'> {
  /** True if fenbu has begun the transaction, and rolls it back after an error. */
  readonly isOwn: boolean
  /** True if `writeResultOf` knows the result of each write. */
  countsRows(): boolean
  /**
   * Sends a `delete` in one message with the COMMIT. If it finds no row, the transaction fails with the result of `ifMissing`.
   * Absent unless fenbu itself sends that COMMIT.
   */
  readonly deleteAtCommit?: (text: string, values: readonly string[], ifMissing: () => Error) => void
}
