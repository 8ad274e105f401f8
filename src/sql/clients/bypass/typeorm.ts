import { replaceMethod } from '../private-members.ts'
import type { ClientObserver } from './observer.ts'

/** Observes a `DataSource`. It creates a query runner for each operation outside of a transaction, and for each transaction. */
export function typeOrmObserver(source: object): ClientObserver {
  return {
    target: source,
    start: (currentCheck) =>
      replaceMethod([source, 'createQueryRunner'], (values, original) => {
        const runner = original(...values) as object
        const check = currentCheck()
        if (!check) return runner

        for (const name of ['query', 'stream'])
          replaceMethod([runner, name], (given, send) => {
            const refusal = check(given[0])
            return refusal ? Promise.reject(refusal) : send(...given)
          })
        return runner
      }),
  }
}
