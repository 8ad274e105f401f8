import type { TransactionSettings } from 'kysely'
import { isFenbuError } from '../../platform/base/index.ts'
import type { SqlErrorKind } from '../../sql/connection/index.ts'
import { txError } from '../../sql/shared.ts'
import type { Transaction as GlobalTransaction, Transactions } from '../../transaction/index.ts'
import { type OpenTransaction, originalOf } from '../../transaction/shared.ts'
import { dalError, rulesOf } from '../core/index.ts'
import type { Session } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { unavailable } from './source.ts'
import { Transaction } from './transaction.ts'

type End = (commits: boolean) => Promise<void>

/** The branches of a transaction of `fenbu/transaction`, which commits or rolls back all of them. */
export class JoinedTransaction extends Transaction {
  readonly #tx: OpenTransaction
  readonly #end: End | undefined
  readonly #manager: Transactions | undefined

  /** Without `end`, the caller of `tx.use` ends the transaction. */
  constructor(
    cluster: Cluster,
    tx: GlobalTransaction,
    settings: TransactionSettings = {},
    end?: End,
    manager?: Transactions,
  ) {
    super(cluster, settings)
    this.#tx = originalOf(tx) as OpenTransaction
    this.#end = end
    this.#manager = manager
  }

  /**
   * Begins a global transaction that lasts until `commit` or `rollback`. The coordinator runs a function, whereas Kysely's
   * driver begins and ends a transaction with separate calls. So the function returns a promise that those two methods settle.
   */
  static begin(
    cluster: Cluster,
    transactions: Transactions,
    settings: TransactionSettings,
  ): Promise<JoinedTransaction> {
    const isolation = rulesOf(cluster.engine.name).isAlwaysSerializable ? undefined : settings.isolationLevel

    return new Promise((resolve, reject) => {
      const stayOpen = (tx: GlobalTransaction): Promise<void> =>
        new Promise((commit, rollBack) => {
          if (isolation) (originalOf(tx) as OpenTransaction).setIsolation(isolation)

          const end: End = (commits) => {
            if (commits) commit()
            else rollBack(new Error('rolled back by the application'))
            return commits ? run : run.catch(() => {})
          }
          resolve(new JoinedTransaction(cluster, tx, settings, end, transactions))
        })

      const run: Promise<void> = transactions.run({ independent: true }, stayOpen)
      run.catch(reject)
    })
  }

  protected async join(source: number): Promise<Session> {
    const { cluster } = this
    const { name, control } = cluster.sources[source]!
    await cluster.checkLayout(source)

    const handle = await cluster.handleOf(source, this.#manager)
    const lent = await this.#tx.use(handle).catch((cause) => Promise.reject(this.#notJoined(name, cause)))

    const session = cluster.engine.sharding!.adopt(lent, name, await control.open())
    session.isInTransaction = true
    await cluster.prepare(session, source, cluster.coordinator?.usesApplicationPools ? 'application' : 'lent')
    return session
  }

  async commit(): Promise<void> {
    this.checkNotAborted()
    await this.#end!(true).finally(() => this.noteCommitted())
  }

  rollback(): Promise<void> {
    return this.#end!(false)
  }

  /** When the coordinator rolls back, as at its time limit, a statement sees only that its connection is closed or revoked. */
  override explain(error: unknown, kind: SqlErrorKind): unknown {
    const cause = this.#tx.abortCause
    if (cause === undefined) return super.explain(error, kind)

    if (isFenbuError(error, 'TX_OVER'))
      return txError('TX_OVER', `${error.message}; ${cause.message}`, { cause })

    // Nothing of a transaction that is rolled back takes effect, so the outcome is known also for a lost connection.
    if (isFenbuError(error, 'DAL_CONNECTION_LOST') || isFenbuError(error, 'DAL_TRANSACTION_ABORTED'))
      return dalError(error.code, `${error.message}; ${cause.message}`, {
        cause: error.cause,
        outcome: 'not-executed',
      })
    return error
  }

  /** An exhausted pool of this module has the same code with and without a coordinator. */
  #notJoined(name: string, cause: unknown): unknown {
    if (this.cluster.coordinator?.usesApplicationPools || !isFenbuError(cause, 'TX_POOL_EXHAUSTED'))
      return this.explain(unavailable(name, cause), 'other')

    const message = `no connection to ${name}, whose poolSize is exhausted: ${cause.message}`
    return dalError('DAL_UNAVAILABLE', message, { cause })
  }
}
