// The errors of global transactions. Local transactions use the same codes, so `sql` has their table.
import { FenbuError, recogniseAcrossCopies } from '../platform/base/index.ts'
import { commandHint } from '../platform/base/internal.ts'
import { TX_ERRORS, txError } from '../sql/internal.ts'

export function heuristicRollback(gid: string, databases: readonly string[], flag = '--repaired'): Error {
  const command = commandHint('fenbu tx resolve', [], { [flag.slice('--'.length)]: gid })
  const text = `${gid} is committed, but its branch in ${databases.join(', ')} was lost or rolled back: make its changes there by hand, then run ${command}`
  return txError('TX_PART_FORGOTTEN', text)
}

/** The error of a check for a commit on a server that may lack it. */
export function notPrimary(product: string): Error {
  const text = `the ${product} server is a standby or read-only, and may lack what has committed: wait for the end of the failover, or connect to the primary`
  return txError('TX_OUTCOME_UNKNOWN', text)
}

/** The transaction was rolled back in every database. With `TX_CONFLICT`, an immediate retry may succeed. */
export class TxAborted extends FenbuError<'TX_ABORTED' | 'TX_CONFLICT'> {
  static {
    recogniseAcrossCopies(TxAborted, 'TxAborted')
  }

  /** The global transaction id, which also appears in the logs of the databases. */
  readonly gid: string

  constructor(code: 'TX_ABORTED' | 'TX_CONFLICT', gid: string, message: string, cause?: unknown) {
    super(code, TX_ERRORS[code].outcome, message, { cause })
    this.gid = gid
  }
}

/** The transaction commits in all databases or in none, but this process could not learn which. */
export class TxOutcomeUnknown extends FenbuError<'TX_OUTCOME_UNKNOWN'> {
  static {
    recogniseAcrossCopies(TxOutcomeUnknown, 'TxOutcomeUnknown')
  }

  /** The global transaction id, as in the decision log and in the databases. */
  readonly gid: string

  constructor(gid: string, message: string, cause?: unknown) {
    super('TX_OUTCOME_UNKNOWN', 'unknown', message, { cause })
    this.gid = gid
  }
}
