import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import { txError } from '../../sql/internal.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { OpenTransaction } from '../run/open-transaction.ts'
import { callerOf } from './protocol.ts'

/** A remote caller's transaction, as a participant's method sees it: one database, and no local coordinator. */
export class SubordinateTransaction extends OpenTransaction {
  override readonly gid: TransactionId
  readonly #database: ResourceManager

  constructor(database: ResourceManager, ...given: ConstructorParameters<typeof OpenTransaction>) {
    super(...given)
    this.gid = callerOf(given[0])!
    this.#database = database
  }

  protected override outboxDatabase(): ResourceManager {
    return this.#database
  }

  /** Other resources are refused: the caller's log knows only this branch, so they would never receive the decision. */
  protected override checkMayBegin(database: ResourceManager): void {
    super.checkMayBegin(database)
    if (database === this.#database) return
    const what = database.dialect.tables ? database.name : 'steps or further services'
    const text = `the branch of ${this.gid} in ${this.#database.name} cannot use ${what}: leave that to the caller, or publish an event`
    throw txError('TX_NESTED', text)
  }
}
