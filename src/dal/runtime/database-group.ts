import type { Kysely } from 'kysely'
import type { Transaction, Transactions } from '../../transaction/index.ts'
import type { DatabaseGroup } from '../../transaction/shared.ts'
import { dalError } from '../core/index.ts'
import type { Cluster } from './cluster.ts'
import { command } from './connection.ts'
import { JoinedTransaction } from './joined-transaction.ts'

/** Lets `fenbu/transaction` take a Kysely instance of this module as a database. */
export function databaseGroupOf(cluster: Cluster, db: Kysely<unknown>, isSharded: boolean): DatabaseGroup {
  return {
    async members() {
      if (!cluster.engine.sharding)
        throw dalError(
          'DAL_UNSUPPORTED',
          'SQL Server cannot take part in a distributed transaction; use db.transaction()',
        )

      // Starts the driver, so that the layout is checked and `db.destroy()` closes the handles.
      await db.connection().execute(async () => {})
      await cluster.coordinator?.refresh()

      const names = cluster.sources.map(({ name }) => (isSharded ? name : ''))
      return Promise.all(names.map(async (name, source) => [name, await cluster.handleOf(source)] as const))
    },

    attach: (transactions) => cluster.attach(transactions as Transactions),

    join: (tx, onCommit) => bind(cluster, db, tx, onCommit),
  }
}

/**
 * A Kysely on one connection that belongs to the transaction. The callback never ends, which costs nothing: the connection
 * holds only sessions that the transaction revokes.
 */
function bind(
  cluster: Cluster,
  db: Kysely<unknown>,
  tx: Transaction,
  onCommit: (listener: () => void) => void,
): Promise<unknown> {
  const transaction = new JoinedTransaction(cluster, tx)
  onCommit(() => transaction.noteCommitted())

  const begin = command('begin', async (connection) => {
    connection.transaction = transaction
    // A single source joins at once, as any other database of `tx.use` does.
    if (cluster.sources.length === 1) await transaction.session(0)
  })

  return new Promise((resolve, reject) => {
    const lend = async (bound: Kysely<unknown>): Promise<void> => {
      await bound.executeQuery(begin).then(() => resolve(Object.assign(bound, { isBranch: true })), reject)
      await new Promise(() => {})
    }
    db.connection().execute(lend).catch(reject)
  })
}
