import type { SqlDialect } from '../../platform/engines/index.ts'
import type { ClientObserver } from './bypass/observer.ts'
import type { Guard } from './proxy/guard.ts'

/** Runs one statement and returns its rows. Only PostgreSQL statements have values; the others come with literals. */
export type Query = (text: string, values: readonly unknown[]) => Promise<readonly object[]>

export type IsolationLevel = 'read committed' | 'repeatable read'

/** An adapter for one client of an ORM or a driver. Failures are the ORM's own errors; see `driverErrorOf`. */
export interface Orm {
  /** The product, for messages. */
  readonly name: string
  readonly dialect: SqlDialect
  /**
   * The query function of an open transaction of the application, or undefined if the argument is none. Rows
   * go through `plainRows`, which restores their column names. A synchronous driver returns no promise.
   */
  queryIn(transaction: object): Promise<Query | undefined> | Query | undefined
  /**
   * Like `queryIn`, for an insert that fails with an error of the kind `no-transaction` if it arrives after the end of the
   * transaction. On MySQL it uses `behindSavepoint`. Without a result, the ORM or a guard refuses every statement once it has
   * sent COMMIT or ROLLBACK.
   */
  readonly insertIn?: ((transaction: object) => Promise<Query | undefined>) | undefined
  /** True if a transaction object refuses every statement once the application has ended it. */
  readonly refusesAfterEnd?: boolean
  /** SQLite: true if the result of `queryIn` refuses statements after SQLite has rolled the transaction back. */
  readonly noticesRollback?: boolean
  /** SQLite: true if a transaction is the client's only connection, which accepts statements after a rollback too. */
  readonly sharesConnection?: boolean
  /**
   * True if the process may crash, or the client stop working, when the server closes a connection in use.
   * `limitedTransaction` gives such a client no idle limit.
   */
  readonly crashesOnDisconnect?: boolean
  /** PostgreSQL: true if the adapter itself sends BEGIN, and so supports `withBegin`. */
  readonly sendsBegin?: boolean
  /**
   * Lends one connection outside of any transaction, so that a statement can commit by itself. `work` ends any
   * transaction that it begins. `signal` acts as in `transaction`. On PostgreSQL it begins none, so each statement
   * may use another connection.
   */
  readonly withConnection?:
    | (<Result>(work: (query: Query) => Promise<Result>, signal?: AbortSignal) => Promise<Result>)
    | undefined
  /** Runs `work` in a new transaction, and commits unless it throws. */
  transaction<Result>(
    work: (transaction: object) => Promise<Result>,
    options?: TransactionOptions,
  ): Promise<Result>
  /**
   * Sets the last statement of a guarded `transaction`, which is sent in one message with the COMMIT and prevents it by failing.
   * `explain` returns the error to throw for a failure of that message. Absent if the ORM sends the COMMIT.
   */
  readonly sendWithCommit?: (
    transaction: object,
    ...given: [...Parameters<Query>, explain: (error: unknown) => unknown]
  ) => void
  /** The ORM's own time limit of a transaction, in ms. It is lifted for a guarded one, whose caller enforces it. */
  readonly timeoutMs?: number | undefined
  /**
   * Runs a statement outside of every transaction of the application. Absent if `transaction` serves for that. `signal` ends
   * a wait for such a transaction.
   */
  readonly queryAlone?:
    | ((...given: [...Parameters<Query>, signal?: AbortSignal]) => ReturnType<Query>)
    | undefined
  /**
   * Sends a statement together with its BEGIN and COMMIT. On PostgreSQL that is one round trip at READ COMMITTED, and `signal`
   * destroys the connection. The text may there have several statements, of which the last returns the rows.
   */
  readonly queryInOneMessage?: (...given: [...Parameters<Query>, signal?: AbortSignal]) => ReturnType<Query>
  /** Takes a driver connection from the ORM's pool. Absent if the ORM does not expose one. */
  readonly take?: (() => Promise<PooledConnection>) | undefined
  /** Like `take`, for an XA branch. */
  readonly borrow?: (() => Promise<BorrowedConnection>) | undefined
  /** Reserves a connection that the ORM does not expose, for an XA branch. */
  hold?(intercept: Interceptor): Promise<HeldConnection>
  /** The method by which the client takes a connection from its pool. Absent if that cannot be observed. */
  readonly checkout?: Method | undefined
  /** Sees the statements that bypass a transaction. Absent with `sharesConnection`, where they join it. */
  readonly observer?: ClientObserver | undefined
}

export type Method = readonly [target: object, name: string]

export interface TransactionOptions {
  readonly isolation?: IsolationLevel | undefined
  /** When it aborts, the connection is destroyed. Kysely, Prisma, Sequelize and `postgres-js` keep theirs, and ignore `stopper`. */
  readonly signal?: AbortSignal | undefined
  readonly stopper?: StatementStopper | undefined
  /** MySQL: the server's idle limit, in ms. The session has its own again before it returns to the pool. */
  readonly idleMs?: number | undefined
  /** A statement that is sent in one message with BEGIN. See `Orm.sendsBegin`. */
  readonly withBegin?: string
  /**
   * True if `work` awaits a statement of `queryIn` before any other use of the transaction, and fails if that does. A pool of
   * `pg` then sends BEGIN in the same message, which saves a round trip.
   */
  readonly defersBegin?: boolean | undefined
  /**
   * Creates the guard of the transaction's statements, which may include the ORM's own BEGIN, COMMIT and ROLLBACK. It changes
   * no text, and `direct` bypasses it. Called before `work`, unless the adapter cannot intercept statements.
   */
  readonly guard?: (direct: Send) => Guard
}

/**
 * Makes sure that the server ends the running statement if an abort destroys the connection. It is called before BEGIN, with a
 * client of `pg` or a callback connection of `mysql2`. A function that it returns is called after such an abort.
 */
export type StatementStopper = (connection: object) => Promise<(() => void) | undefined>

/** Runs a statement that has neither values nor rows. */
export type Send = (text: string) => Promise<unknown>

export interface PooledConnection {
  /** A client of `pg`, or a callback connection of `mysql2`. */
  readonly connection: object
  /** The pool discards a connection that has been closed. */
  release(): void
}

export interface BorrowedConnection extends PooledConnection {
  /** Begins a transaction of the ORM on a proxy of the connection, and returns it. The ORM never ends it. */
  bind(proxy: object): Promise<object>
}

/**
 * Receives each operation of the application on a connection. `text` is the SQL of a raw query; `proceed` runs the
 * operation unchanged.
 */
export type Interceptor = (text: string | undefined, proceed: () => Promise<unknown>) => Promise<unknown>

/** A connection on which the ORM has begun a transaction. */
export interface HeldConnection {
  /** The ORM's transaction client. */
  readonly client: object
  /** Bypasses the interceptor. */
  readonly query: Query
  /** Makes the ORM roll back and return the connection to its pool. */
  release(): void
}
