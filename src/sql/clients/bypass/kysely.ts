import { replaceMethod } from '../private-members.ts'
import { hasMethods } from '../shape.ts'
import {
  type ClientObserver,
  type CurrentCheck,
  type Restore,
  restoringAll,
  type WriteCheck,
} from './observer.ts'

type Consumer = (connection: object) => Promise<unknown>

/** These return another executor on the same pool, as for `withSchema`. */
const DERIVING = ['withPlugin', 'withPlugins', 'withPluginAtFront', 'withoutPlugins']

/** Observes the executor of a Kysely instance, and those that are derived from it afterwards. Its pool is in a private field. */
export function kyselyObserver(executor: object): ClientObserver {
  return { target: executor, start: (currentCheck) => observeExecutor(executor, currentCheck) }
}

function observeExecutor(executor: object, currentCheck: CurrentCheck): Restore {
  const restoreCheckout = replaceMethod([executor, 'provideConnection'], (values, original) => {
    const check = currentCheck()
    if (!check) return original(...values)

    const [consumer, ...rest] = values
    return original((connection: object) => whileChecked(connection, check, consumer as Consumer), ...rest)
  })
  const restoreDeriving = DERIVING.filter((name) => hasMethods(executor, name)).map((name) =>
    replaceMethod([executor, name], (values, original) => {
      const derived = original(...values) as object
      observeExecutor(derived, currentCheck)
      return derived
    }),
  )
  // On SQLite the write would otherwise wait for the only connection, which the handler holds.
  return restoringAll([restoreCheckout, checkExecuteQuery(executor, currentCheck), ...restoreDeriving])
}

async function whileChecked(connection: object, check: WriteCheck, consumer: Consumer): Promise<unknown> {
  const restoreExecute = checkExecuteQuery(connection, () => check)
  const restoreStream = replaceMethod([connection, 'streamQuery'], (values, original) => {
    const refusal = check(sqlOf(values))
    if (refusal) throw refusal
    return original(...values)
  })
  try {
    return await consumer(connection)
  } finally {
    restoreExecute()
    restoreStream()
  }
}

function checkExecuteQuery(sender: object, currentCheck: CurrentCheck): Restore {
  return replaceMethod([sender, 'executeQuery'], (values, original) => {
    const refusal = currentCheck()?.(sqlOf(values))
    return refusal ? Promise.reject(refusal) : original(...values)
  })
}

function sqlOf([compiled]: readonly unknown[]): string {
  return (compiled as { readonly sql: string }).sql
}
