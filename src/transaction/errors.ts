import { type ErrorDetails, type ErrorTable, errorFactory, FenbuError } from '../base/index.ts'

export type TransactionErrorCode =
  | 'TX_ABORTED'
  | 'TX_CONFLICT'
  | 'TX_OUTCOME_UNKNOWN'
  | 'TX_ENDED_WITHIN'
  | 'TX_STATEMENT_REFUSED'
  | 'TX_OVER'
  | 'TX_NESTED'
  | 'TX_UNAVAILABLE'
  | 'TX_PREPARE_DISABLED'
  | 'TX_DISK_FULL'
  | 'TX_FILE_FAILED'
  | 'TX_LOG_LOST'
  | 'TX_LOG_FULL'
  | 'TX_WRONG_DATABASE'
  | 'TX_LOG_COPIED'
  | 'TX_PART_FORGOTTEN'
  | 'TX_KEY_REUSED'
  | 'TX_NO_CALLER'
  | 'TX_NO_STEP'
  | 'TX_STEP_OVER'
  | 'TX_STEP_TWICE'
  | 'TX_STEP_FORGOTTEN'

/** Errors of transactions over several databases. */
export const TX_ERRORS: ErrorTable<TransactionErrorCode> = {
  TX_ABORTED: {
    outcome: 'not-executed',
    meaning:
      'A database could not commit its part, or time ran out: the transaction was rolled back everywhere.',
    remedy: 'The message names the database and the cause; run it again if that has passed.',
  },
  TX_CONFLICT: {
    outcome: 'not-executed',
    meaning:
      'Others held a row for too long, or a deadlock was broken, also one across databases; all was rolled back.',
    remedy:
      'Run the transaction again. If it happens often, touch the databases in the same order everywhere.',
  },
  TX_OUTCOME_UNKNOWN: {
    outcome: 'unknown',
    meaning:
      'The decision was not heard of in time. It is the same everywhere, and is carried out without you.',
    remedy: 'If it had a key, run it again with that. If not, read later what it would have written.',
  },
  TX_ENDED_WITHIN: {
    outcome: 'unknown',
    meaning:
      'A transaction was committed or rolled back past the connection that tx.use returned: a part of it may be committed.',
    remedy: 'Check its changes, and send all statements through the result of tx.use.',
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
    remedy: 'Await everything in the function that is given to run().',
  },
  TX_NESTED: {
    outcome: 'not-executed',
    meaning:
      'A transaction was begun within one that it cannot join, or that holds the SQLite file which it needs.',
    remedy:
      'Give all databases to one connect() and the key to the outermost run; the message names other ways.',
  },
  TX_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning:
      'Nothing was begun: a database or the log is out of reach, too many are under way, or it was closed.',
    remedy: 'Try later; the message says what it is.',
  },
  TX_PREPARE_DISABLED: {
    outcome: 'not-executed',
    meaning:
      'A database cannot promise to commit: PostgreSQL as it is set up at first, MariaDB before 10.5, MySQL before 8.4, a replica, SQLite with triggers.',
    remedy: 'The message says what to change; fenbu doctor URL shows all that it finds in the server.',
  },
  TX_DISK_FULL: {
    outcome: 'not-executed',
    meaning:
      'There is no room for an SQLite file to grow. From run() it comes as the cause of how the transaction ended.',
    remedy: 'Make room on its disk; what was promised or decided is then carried out without you.',
  },
  TX_FILE_FAILED: {
    outcome: 'unknown',
    meaning: 'An SQLite file was removed or replaced while it was open, is damaged, or its disk has failed.',
    remedy: 'See to the file and start the process again; fenbu tx list shows what is left in doubt.',
  },
  TX_LOG_LOST: {
    outcome: 'unknown',
    meaning:
      'A database has promised something to a process that the log does not know: that is lost, or another one.',
    remedy:
      'Name the right log. If it is gone, look what the other databases have done, and say so with fenbu tx resolve.',
  },
  TX_LOG_FULL: {
    outcome: 'not-executed',
    meaning:
      'A replicated log does not take a step: the inputs are too large, or the steps of too many transactions wait.',
    remedy: 'Give steps keys instead of documents; fenbu tx list shows which wait, and why.',
  },
  TX_WRONG_DATABASE: {
    outcome: 'not-executed',
    meaning: 'A process that lives, or may have left something, knows another database under this name.',
    remedy:
      'Check the path or URL. If the other one is gone for good, say so: fenbu tx resolve --replaced NAME.',
  },
  TX_LOG_COPIED: {
    outcome: 'not-executed',
    meaning:
      'The log is a copy of one that was not closed: two coordinators with one identity would undo what the other commits.',
    remedy:
      'Name the original. If that is gone for good and the copy lacks nothing, say so: fenbu tx resolve --replaced :log.',
  },
  TX_PART_FORGOTTEN: {
    outcome: 'unknown',
    meaning:
      'A part of a transaction has not ended as was decided: a database or service has broken its promise, or the log has lost steps.',
    remedy:
      'Do not run it again. The message says how it has ended, what to repair by hand, and what to tell fenbu tx resolve.',
  },
  TX_KEY_REUSED: {
    outcome: 'not-executed',
    meaning: 'A request came under the key of another one, or a message under the id of another one.',
    remedy: 'Give each its own, and the same one only to its repetitions.',
  },
  TX_NO_CALLER: {
    outcome: 'not-executed',
    meaning: 'A method of a participant was called, and not within a transaction of the caller.',
    remedy: 'Give the client to transactions.service(), and call it within run(): stock.in(tx).take(sku).',
  },
  TX_NO_STEP: {
    outcome: 'not-executed',
    meaning: 'A guarded function was called, and not by a step of a transaction.',
    remedy:
      'Call it in a function of a step; over RPC with the options that this was given: stock.with(call).',
  },
  TX_STEP_OVER: {
    outcome: 'not-executed',
    meaning: 'The work of a step came after it was cancelled, or a second time, and was not done.',
    remedy: 'Nothing: its transaction is being rolled back, or has heard the first answer.',
  },
  TX_STEP_TWICE: {
    outcome: 'not-executed',
    meaning: 'An action, confirm or cancel has called a second guarded function in the same database.',
    remedy: 'Do all its work there in one guarded function, or make two steps of it.',
  },
  TX_STEP_FORGOTTEN: {
    outcome: 'not-executed',
    meaning: 'A step was confirmed of which its database knows nothing: that was lost, or is another one.',
    remedy: 'It is asked again and again: give it the right database, or do by hand what the step had done.',
  },
}

export const txError: (
  code: TransactionErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<TransactionErrorCode> = errorFactory(TX_ERRORS)

export function heuristicRollback(gid: string, databases: readonly string[], flag = '--repaired'): Error {
  const text = `${gid} is committed, but its part in ${databases.join(', ')} was lost or rolled back: make its changes there by hand, then run fenbu tx resolve ${flag} ${gid}`
  return txError('TX_PART_FORGOTTEN', text)
}

/** Nothing has changed in any database. With `TX_CONFLICT` the same transaction may succeed at once. */
export class TxAborted extends FenbuError<'TX_ABORTED' | 'TX_CONFLICT'> {
  /** Names the transaction in the logs of the databases. */
  readonly gid: string

  constructor(code: 'TX_ABORTED' | 'TX_CONFLICT', gid: string, message: string, cause?: unknown) {
    super(code, TX_ERRORS[code].outcome, message, { cause })
    this.gid = gid
  }
}

/** All databases commit, or none does, but this process could not learn which. */
export class TxOutcomeUnknown extends FenbuError<'TX_OUTCOME_UNKNOWN'> {
  /** Names the transaction, in the table of decisions as in the databases. */
  readonly gid: string

  constructor(gid: string, message: string, cause?: unknown) {
    super('TX_OUTCOME_UNKNOWN', 'unknown', message, { cause })
    this.gid = gid
  }
}

/** A lock that others held for too long, a deadlock, and a snapshot that others have overtaken, as the drivers name them. */
const CONFLICTS = [
  ...['55P03', '40P01', '40001'],
  'TX_CONFLICT',
  ...['ER_LOCK_WAIT_TIMEOUT', 'ER_LOCK_DEADLOCK', 'ER_XA_RBDEADLOCK', 'ER_CHECKREAD'],
  // A copy of the same call has the name of the part.
  'ER_XAER_DUPID',
]

export function isConflict(error: unknown): boolean {
  const { code, cause } = (error ?? {}) as { readonly code?: unknown; readonly cause?: unknown }
  // fenbu/dal gives the errors of drivers codes of its own.
  return String(code).startsWith('DAL_') ? isConflict(cause) : CONFLICTS.includes(String(code))
}

/** The snapshot of a PostgreSQL transaction is too old for what it tried to do. */
export function isSerializationFailure(error: unknown): boolean {
  return (error as { readonly code?: unknown } | null)?.code === '40001'
}
