import type { Transaction } from './transaction.ts'

/** Registered, because the DAL may come from another copy of fenbu. A spread copies it, and JSON leaves it out. */
const ORIGINAL: unique symbol = Symbol.for('fenbu.transaction.original')

type TransactionView = Transaction & { readonly [ORIGINAL]?: () => Transaction }

/** The documented part of a transaction, in own properties, so that the application can copy or log it. */
export function viewOf(transaction: Transaction): Transaction {
  const view: TransactionView = {
    gid: transaction.gid,
    use: (database) => transaction.use(database),
    publish: (topic, event, options) => transaction.publish(topic, event, options),
    call: (step, input) => transaction.call(step, input),
    [ORIGINAL]: () => transaction,
  }
  return view
}

/** The transaction behind a view or a copy of one. Any other value is returned as it is. */
export function originalOf(tx: Transaction): Transaction {
  return (tx as TransactionView | undefined)?.[ORIGINAL]?.() ?? tx
}
