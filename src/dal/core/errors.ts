import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type DalErrorCode =
  | 'DAL_UNIQUE_VIOLATION'
  | 'DAL_FOREIGN_KEY_VIOLATION'
  | 'DAL_DEADLOCK'
  | 'DAL_TIMEOUT'
  | 'DAL_CONNECTION_LOST'
  | 'DAL_UNAVAILABLE'
  | 'DAL_TRANSACTION_ABORTED'
  | 'DAL_UNCOMMITTED'
  | 'DAL_UNSUPPORTED'
  | 'DAL_KEY_MISSING'
  | 'DAL_KEY_INVALID'
  | 'DAL_KEY_UPDATE'
  | 'DAL_CROSS_SHARD_QUERY'
  | 'DAL_MERGE_UNSUPPORTED'
  | 'DAL_COLLATION'
  | 'DAL_SETTINGS_DIFFER'
  | 'DAL_ROW_BUDGET'
  | 'DAL_RAW_SQL'
  | 'DAL_BROADCAST_WRITE'
  | 'DAL_CROSS_SOURCE_WRITE'
  | 'DAL_PARTIAL_COMMIT'
  | 'DAL_CONSTRAINT_UNSUPPORTED'
  | 'DAL_DDL_INCOMPLETE'
  | 'DAL_MIGRATION_INTERRUPTED'
  | 'DAL_SCHEMA_CHANGING'
  | 'DAL_TABLE_MISSING'
  | 'DAL_EACH_FAILED'
  | 'DAL_VERIFY_FAILED'
  | 'DAL_LAYOUT_MISMATCH'
  | 'DAL_REBALANCING'
  | 'DAL_REBALANCE_FAILED'
  | 'DAL_ADOPT_FAILED'

/** Errors of the data access layer. Database errors that have no code here reach the caller unchanged. */
export const DAL_ERRORS: ErrorTable<DalErrorCode> = {
  DAL_UNIQUE_VIOLATION: {
    outcome: 'not-executed',
    meaning: 'The statement would duplicate a primary key or a unique value.',
    remedy: 'Use another value, or add `onConflict`. The cause is the error of the driver.',
  },
  DAL_FOREIGN_KEY_VIOLATION: {
    outcome: 'not-executed',
    meaning: 'The statement would leave a row whose foreign key refers to no row.',
    remedy: 'Insert the parent row first, or delete the child rows first.',
  },
  DAL_DEADLOCK: {
    outcome: 'not-executed',
    meaning: 'The database aborted the transaction because of a deadlock or a serialization failure.',
    remedy: 'Retry the whole transaction.',
  },
  DAL_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'The statement exceeded the lock timeout or the statement timeout, or was cancelled.',
    remedy: 'Retry the transaction, shorten the one that holds the lock, or raise `lockTimeoutMs`.',
  },
  DAL_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection to the database was lost while a statement or a commit was in flight.',
    remedy: 'Retry if the statement is idempotent; otherwise check first whether it took effect.',
  },
  DAL_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning: 'No connection to a database could be obtained.',
    remedy: 'Check that it runs and that its URL is right. If the pool is exhausted, raise `poolSize`.',
  },
  DAL_TRANSACTION_ABORTED: {
    outcome: 'not-executed',
    meaning: 'An earlier statement aborted the transaction, so it can neither continue nor commit.',
    remedy: 'Let the error of that statement end the transaction, or roll back to a savepoint.',
  },
  DAL_UNCOMMITTED: {
    outcome: 'unknown',
    meaning:
      'Raw SQL began a transaction and left it open, so it was rolled back. Statements before that transaction have taken effect.',
    remedy: 'Use `db.transaction()`, or send `commit` within the same `db.connection()`.',
  },
  DAL_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning: 'The statement uses a feature that cannot be provided exactly on this engine or on shards.',
    remedy: 'The message names the feature and an alternative.',
  },
  DAL_KEY_MISSING: {
    outcome: 'not-executed',
    meaning: 'A row for a sharded table has no shard key, or its key is NULL or an SQL expression.',
    remedy: 'Give the key as a value in every row, or generate it with the `id` option of the table.',
  },
  DAL_KEY_INVALID: {
    outcome: 'not-executed',
    meaning: 'The value or the column type of a shard key does not identify one shard.',
    remedy: 'The message says which values or types the table accepts.',
  },
  DAL_KEY_UPDATE: {
    outcome: 'not-executed',
    meaning: 'The statement would change a shard key, and the row would then be in the wrong shard.',
    remedy: 'Leave the key out of `set`, or delete the row and insert it again in one transaction.',
  },
  DAL_CROSS_SHARD_QUERY: {
    outcome: 'not-executed',
    meaning: 'A join, subquery or set operation would combine rows of different shards.',
    remedy: 'Filter each table by one key, join bound tables on their keys, or run separate statements.',
  },
  DAL_MERGE_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning: 'The results of several shards cannot be merged exactly for this statement.',
    remedy: 'Filter by one shard key, or rewrite the clause that the message names.',
  },
  DAL_COLLATION: {
    outcome: 'not-executed',
    meaning:
      'Text from several shards would be compared under a collation that fenbu cannot reproduce, or that differs between them.',
    remedy: 'Give the column or the expression a binary collation, such as "C" or utf8mb4_bin.',
  },
  DAL_SETTINGS_DIFFER: {
    outcome: 'not-executed',
    meaning:
      'The statement depends on a setting in which a source differs from the first, and fenbu cannot set it there.',
    remedy: 'Give all sources the same value of the setting that the message names.',
  },
  DAL_ROW_BUDGET: {
    outcome: 'not-executed',
    meaning: 'A merge would hold more rows in memory than `maxMergeRows` allows.',
    remedy: 'Use `stream()`, page by a `where` on the sort key, or raise `maxMergeRows`.',
  },
  DAL_RAW_SQL: {
    outcome: 'not-executed',
    meaning: 'Raw SQL names a logical table, so the statement cannot be routed.',
    remedy: 'Use the query builder, or `sql.table()` and `sql.ref()` together with a `route()` hint.',
  },
  DAL_BROADCAST_WRITE: {
    outcome: 'not-executed',
    meaning: 'A write could give the copies of a broadcast table different contents.',
    remedy: 'Compute ids, times and random values in the application, and pass them as values.',
  },
  DAL_CROSS_SOURCE_WRITE: {
    outcome: 'not-executed',
    meaning: 'A statement or transaction would write to several sources without an atomic commit.',
    remedy: "Give `sharded()` the option `transactions`, or accept `crossSourceWrites: 'best-effort'`.",
  },
  DAL_PARTIAL_COMMIT: {
    outcome: 'unknown',
    meaning: 'A best-effort write committed in some sources and failed to commit in another.',
    remedy: 'Repair the sources that the message names. The option `transactions` prevents this.',
  },
  DAL_CONSTRAINT_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning: 'A unique constraint, foreign key or counter would hold only within each shard.',
    remedy: 'Include the shard key in the constraint. Refer only to bound or broadcast tables.',
  },
  DAL_DDL_INCOMPLETE: {
    outcome: 'unknown',
    meaning: 'A schema change was applied to some shards only.',
    remedy: 'Remove the cause, then run the same statement or migration again: it resumes.',
  },
  DAL_MIGRATION_INTERRUPTED: {
    outcome: 'not-executed',
    meaning: 'A migration on shards has changed data and then failed, so a rerun would repeat those changes.',
    remedy: 'Undo the changes or make the migration safe to repeat, then run the SQL in the message.',
  },
  DAL_SCHEMA_CHANGING: {
    outcome: 'not-executed',
    meaning:
      'The shards of a table disagree on a column of the result, because a schema change has reached only some.',
    remedy:
      'Retry when the change has finished, or select only the other columns. Run an interrupted change again.',
  },
  DAL_TABLE_MISSING: {
    outcome: 'not-executed',
    meaning: 'A table that the statement needs, or its shard key column, does not exist in the databases.',
    remedy:
      'Run the migrations through the sharded dialect, or for `shards()` in every source, and check the names in `tables`. Exclude a retired period with a condition on the key.',
  },
  DAL_EACH_FAILED: {
    outcome: 'unknown',
    meaning: 'The function given to `each` failed for some sources. Its work in the others is not undone.',
    remedy:
      'The message names the sources, and the cause is the first error. Make writes idempotent, or use `tx.use`.',
  },
  DAL_VERIFY_FAILED: {
    outcome: 'not-executed',
    meaning: 'A database refused a read of `fenbu dal verify`.',
    remedy: 'Use a role that can read every row of the sharded tables, also under row-level security.',
  },
  DAL_LAYOUT_MISMATCH: {
    outcome: 'not-executed',
    meaning: 'The configured sources or tables differ from the layout that the databases have recorded.',
    remedy: 'Use the recorded configuration, or change the layout with `fenbu dal rebalance` or `extend`.',
  },
  DAL_REBALANCING: {
    outcome: 'not-executed',
    meaning: 'A rebalance is running, or was interrupted.',
    remedy:
      'Wait for it, or run `fenbu dal rebalance` again: with the same configuration to resume, or with `--abort`.',
  },
  DAL_REBALANCE_FAILED: {
    outcome: 'not-executed',
    meaning:
      '`fenbu dal rebalance`, `extend` or `unguard` was refused, timed out waiting for a transaction, or failed. No row was lost.',
    remedy: 'Remove the cause that the message names, and run the command again.',
  },
  DAL_ADOPT_FAILED: {
    outcome: 'not-executed',
    meaning:
      '`fenbu dal adopt` refused the database, timed out waiting for a lock, or failed. No row was lost.',
    remedy: 'Solve the problems that the command has listed, and run it again.',
  },
}

export const dalError: (
  code: DalErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<DalErrorCode> = errorFactory(DAL_ERRORS)

/** The error text of the triggers of `rebalance --guard`. Databases store it, so it must not change. */
export const STALE_INSERT =
  'fenbu: this key belongs to another shard; restart the application with the recorded layout'
