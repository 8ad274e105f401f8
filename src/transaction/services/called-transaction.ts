import type { TransactionId } from '../../atomic-commit/index.ts'
import type { Branch } from '../branch.ts'
import type { Database } from '../database.ts'
import { txError } from '../errors.ts'
import { OpenTransaction } from '../open-transaction.ts'
import { callerOf } from './protocol.ts'

/** The transaction of a caller, as the method of a participant sees it: one database, and no coordinator in this process. */
export class CalledTransaction extends OpenTransaction {
  override readonly gid: TransactionId
  readonly #database: Database

  constructor(database: Database, ...given: ConstructorParameters<typeof OpenTransaction>) {
    super(...given)
    this.gid = callerOf(given[0])!
    this.#database = database
  }

  /** Nobody would tell anything else how it ended: the log of the caller knows only this part. */
  override async branch(database: Database): Promise<Branch> {
    if (database === this.#database) return super.branch(database)
    const what = database.dialect.tables ? database.name : 'steps or further services'
    const text = `the part of ${this.gid} in ${this.#database.name} cannot use ${what}: leave that to the caller, or publish an event`
    throw txError('TX_NESTED', text)
  }
}
