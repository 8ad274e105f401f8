import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../platform/base/index.ts'
import { driverErrorOf } from './clients/internal.ts'
import { classifySqlError, isMysqlNowait, type SqlErrorKind } from './connection/index.ts'

export type TransactionErrorCode =
  | 'TX_ABORTED'
  | 'TX_CONFLICT'
  | 'TX_OUTCOME_UNKNOWN'
  | 'TX_ENDED_WITHIN'
  | 'TX_STATEMENT_REFUSED'
  | 'TX_OVER'
  | 'TX_EVENT_TOO_LARGE'
  | 'TX_EVENT_UNCONFIRMED'
  | 'TX_NOT_IN_TRANSACTION'
  | 'TX_BYPASSED'
  | 'TX_NESTED'
  | 'TX_UNAVAILABLE'
  | 'TX_POOL_EXHAUSTED'
  | 'TX_PREPARE_DISABLED'
  | 'TX_DISK_FULL'
  | 'TX_FILE_FAILED'
  | 'TX_LOG_LOST'
  | 'TX_LOG_FULL'
  | 'TX_WRONG_DATABASE'
  | 'TX_LOG_COPIED'
  | 'TX_PART_FORGOTTEN'
  | 'TX_KEY_INVALID'
  | 'TX_KEY_REUSED'
  | 'TX_NO_CALLER'
  | 'TX_NO_STEP'
  | 'TX_STEP_OVER'
  | 'TX_STEP_TWICE'
  | 'TX_STEP_FORGOTTEN'

/** Error codes of distributed transactions. */
export const TX_ERRORS: ErrorTable<TransactionErrorCode> = {
  TX_ABORTED: {
    outcome: 'not-executed',
    meaning: 'A branch could not commit, or the transaction timed out. It was rolled back in every database.',
    remedy: 'The message names the database and the cause. Fix the cause and retry the transaction.',
  },
  TX_CONFLICT: {
    outcome: 'not-executed',
    meaning:
      'A lock wait timed out or a deadlock was detected, possibly across databases. The transaction was rolled back.',
    remedy:
      'Retry the transaction. If this is frequent, use the databases in the same order in all transactions.',
  },
  TX_OUTCOME_UNKNOWN: {
    outcome: 'unknown',
    meaning:
      'The outcome was not known in time, or only a standby answered. All branches will still commit, or all will roll back.',
    remedy: 'Retry with the same idempotency key. Without a key, check later whether its changes are there.',
  },
  TX_ENDED_WITHIN: {
    outcome: 'unknown',
    meaning:
      'A COMMIT or ROLLBACK bypassed the connection that tx.use returned, or an inbox handler went on after the server had rolled back, so the transaction may be partially committed.',
    remedy:
      'Check its changes, send all statements through the result of tx.use, and do not catch a deadlock.',
  },
  TX_STATEMENT_REFUSED: {
    outcome: 'not-executed',
    meaning:
      'A statement would have ended the transaction, overlapped another inner transaction, or needed a stricter isolation level.',
    remedy:
      'The message names the statement. Run it outside of run(), or change the default isolation level of the pool.',
  },
  TX_OVER: {
    outcome: 'not-executed',
    meaning: 'A database or a step was used in a transaction that had ended.',
    remedy: 'Await all work inside the function passed to run().',
  },
  TX_NOT_IN_TRANSACTION: {
    outcome: 'not-executed',
    meaning:
      "An outbox or inbox was given the ORM's client, or a transaction that had ended, in place of an open transaction.",
    remedy: 'Begin a transaction with the ORM, and pass the object that its callback receives.',
  },
  TX_BYPASSED: {
    outcome: 'not-executed',
    meaning:
      'An inbox handler, a guarded function, flow.transaction or the function of run() tried to write through the client instead of its transaction.',
    remedy:
      'Write through the transaction that the function receives, or the result of tx.use. Wrap a write that must survive a rollback in outsideTransaction().',
  },
  TX_NESTED: {
    outcome: 'not-executed',
    meaning:
      'A nested transaction cannot join the enclosing one, such as that of an inbox handler, or needs an SQLite file that the enclosing one has locked.',
    remedy:
      'Pass all databases to one connect(), and the key to the outermost run(). The message names alternatives.',
  },
  TX_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning:
      'The transaction did not begin: a database or the decision log is unreachable, too many are in flight, or close() was called.',
    remedy: 'Retry later. The message names the cause.',
  },
  TX_POOL_EXHAUSTED: {
    outcome: 'not-executed',
    meaning:
      "A transaction got no connection: all transactions of its pool were waiting for a further one and it was the youngest, or the pool's connectionTimeoutMillis had passed.",
    remedy:
      'The message names the pool. It needs one connection for a transaction, and one more for each level of steps or nested transactions. declarePoolReserve keeps those free.',
  },
  TX_PREPARE_DISABLED: {
    outcome: 'not-executed',
    meaning:
      'A database cannot prepare transactions: PostgreSQL with default settings, MariaDB before 10.5, MySQL before 8.4, a replica, or SQLite with triggers.',
    remedy: 'The message names the setting to change. fenbu doctor URL checks the server.',
  },
  TX_DISK_FULL: {
    outcome: 'not-executed',
    meaning: 'The disk of an SQLite file is full. run() reports this as the cause of its own error.',
    remedy: 'Free disk space. Prepared branches are then completed automatically.',
  },
  TX_EVENT_UNCONFIRMED: {
    outcome: 'unknown',
    meaning:
      'Kafka has refused a committed event, or has not answered. The event stays in the outbox, and the relay retries it.',
    remedy: 'Remove the cause that the message names, or delete the event with fenbu outbox drop.',
  },
  TX_EVENT_TOO_LARGE: {
    outcome: 'not-executed',
    meaning:
      'An event is larger than maxEventBytes, than maxBytes of its Kafka topic or than its database can take, so it was not stored in the outbox.',
    remedy:
      "Publish a reference to the data, or raise both maxEventBytes and the broker's message size limit. MySQL and MariaDB need a max_allowed_packet above twice the size.",
  },
  TX_FILE_FAILED: {
    outcome: 'unknown',
    meaning: 'An SQLite file was removed or replaced while it was open, is damaged, or its disk has failed.',
    remedy: 'Restore the file and restart the process. fenbu tx list shows the in-doubt transactions.',
  },
  TX_LOG_LOST: {
    outcome: 'unknown',
    meaning:
      'A database holds a prepared transaction whose coordinator is not in this decision log. The log was lost, or the wrong log is configured.',
    remedy:
      'Configure the right log. If it is lost, check the outcome in the other databases and apply it with fenbu tx resolve.',
  },
  TX_LOG_FULL: {
    outcome: 'not-executed',
    meaning:
      'A replicated log refused a step: the step inputs are too large, or too many sagas are unfinished.',
    remedy:
      'Pass ids to steps instead of documents. fenbu tx list shows the unfinished sagas and their errors.',
  },
  TX_WRONG_DATABASE: {
    outcome: 'not-executed',
    meaning:
      'A live or unfinished coordinator in the decision log uses a different database under this name.',
    remedy:
      'Check the path or URL. If the old database is permanently gone, or was upgraded with pg_upgrade, run fenbu tx resolve --replaced NAME.',
  },
  TX_LOG_COPIED: {
    outcome: 'not-executed',
    meaning:
      'The decision log is a copy of one that was in use. Two coordinators with the same id could roll back what the other commits.',
    remedy:
      'Configure the original log. If it is permanently gone and the copy is complete, or after pg_upgrade, run fenbu tx resolve --replaced :log.',
  },
  TX_PART_FORGOTTEN: {
    outcome: 'unknown',
    meaning:
      'Heuristic outcome: a database or service lost a prepared branch or ended it against the decision, or the log lost saga steps.',
    remedy:
      'Do not retry. The message gives the decision, the changes to repair by hand, and the fenbu tx resolve command to run afterwards.',
  },
  TX_KEY_INVALID: {
    outcome: 'not-executed',
    meaning:
      'The idempotency key that a client has sent for inbox.keyed is missing, too long or not printable.',
    remedy: 'Send a key of 1 to 200 printable characters, such as a UUID.',
  },
  TX_KEY_REUSED: {
    outcome: 'not-executed',
    meaning:
      'An idempotency key was reused for a different request, or a message id for a different message. Or two subscriptions share the name of an inbox consumer.',
    remedy:
      'Use a unique key or id for each, and reuse it only for retries. Give each subscription its own consumer name.',
  },
  TX_NO_CALLER: {
    outcome: 'not-executed',
    meaning: 'A method of a participant was called outside of a transaction.',
    remedy: 'Pass the client to transactions.service(), and call it within run(): stock.in(tx).take(sku).',
  },
  TX_NO_STEP: {
    outcome: 'not-executed',
    meaning: 'A guarded function was called outside of a saga or TCC step.',
    remedy: 'Call it from a function of a step. Over RPC, pass on the step context: stock.with(call).',
  },
  TX_STEP_OVER: {
    outcome: 'not-executed',
    meaning: 'The barrier rejected an action that was a duplicate or arrived after its compensation.',
    remedy: 'None needed: the transaction is being rolled back, or has received the first reply.',
  },
  TX_STEP_TWICE: {
    outcome: 'not-executed',
    meaning:
      'An action, confirm or cancel has called a second guarded function in the same database, has called a guarded method twice, or has sent it two different messages.',
    remedy: 'Do all its work on that database in one guarded call, or split it into two steps.',
  },
  TX_STEP_FORGOTTEN: {
    outcome: 'not-executed',
    meaning:
      'A confirm reached a database that has no record of the action. The data was lost, or it is the wrong database.',
    remedy:
      'The confirm is retried until it succeeds. Configure the right database, or repeat the action by hand.',
  },
}

export const txError: (
  code: TransactionErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<TransactionErrorCode> = errorFactory(TX_ERRORS)

/** `duplicate-xid`: a duplicate of the same remote call already uses the XID. */
const CONFLICTS: readonly SqlErrorKind[] = ['lock-timeout', 'deadlock', 'serialization', 'duplicate-xid']
/** Prisma's own code for a write conflict or a deadlock. */
const PRISMA_CONFLICT = 'P2034'

/** Whether a retry may succeed. The error may come from any database of the transaction; SQLite files give `TX_CONFLICT`. */
export function isConflict(error: unknown): boolean {
  const inner = driverErrorOf(error)
  const { code, cause } = (inner ?? {}) as { readonly code?: unknown; readonly cause?: unknown }
  // fenbu/dal wraps driver errors in its own codes.
  if (String(code).startsWith('DAL_')) return isConflict(cause)
  if (code === 'TX_CONFLICT' || code === PRISMA_CONFLICT) return true
  if (CONFLICTS.includes(classifySqlError('postgres', inner))) return true
  return CONFLICTS.includes(classifySqlError('mysql', inner)) && !isMysqlNowait(inner)
}

/** Whether PostgreSQL reported a serialization failure. */
export function isSerializationFailure(error: unknown): boolean {
  return classifySqlError('postgres', driverErrorOf(error)) === 'serialization'
}

/** Not one of fenbu's errors, which some dialects take for a refusal: a statement in flight may still succeed. */
export const RELEASED: Error = new Error('the connection was released before the statement had ended')
