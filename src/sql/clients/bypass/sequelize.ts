import { replaceMethod } from '../private-members.ts'
import type { ClientObserver, WriteCheck } from './observer.ts'

interface Transaction {
  /** Set in a nested transaction. */
  readonly parent?: Transaction
}

type Hook = (options: { readonly transaction?: Transaction | null }, statement: object) => void

interface SequelizeHooks {
  addHook(type: 'beforeQuery', hook: Hook): unknown
  removeHook(type: 'beforeQuery', hook: Hook): unknown
}

/** The statement with which Sequelize begins a transaction. */
const BEGIN = /^(?:START|BEGIN \w+) TRANSACTION;$/

/** Observes a Sequelize instance. Its hook sees the transaction of a statement also if that comes from a CLS namespace. */
export function sequelizeObserver(sequelize: SequelizeHooks): ClientObserver {
  return {
    target: sequelize,
    start(currentCheck) {
      /** The transactions that a handler has begun. */
      const checks = new WeakMap<Transaction, WriteCheck>()

      const hook: Hook = ({ transaction }, statement) => {
        const current = currentCheck()
        const check = transaction ? checks.get(outermostOf(transaction)) : current
        if (!current && !check) return

        replaceMethod([statement, 'run'], (values, original) => {
          if (current && transaction && BEGIN.test(String(values[0]))) checks.set(transaction, current)
          const refusal = check?.(values[0])
          return refusal ? Promise.reject(refusal) : original(...values)
        })
      }
      sequelize.addHook('beforeQuery', hook)
      return () => void sequelize.removeHook('beforeQuery', hook)
    },
  }
}

function outermostOf(transaction: Transaction): Transaction {
  return transaction.parent ? outermostOf(transaction.parent) : transaction
}
