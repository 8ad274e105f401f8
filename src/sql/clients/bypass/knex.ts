import { replaceMethod } from '../private-members.ts'
import { type ClientObserver, type CurrentCheck, type Restore, restoringAll } from './observer.ts'

interface Builder {
  /** Set by `connection()`, with which the application chooses the connection itself. */
  readonly _connection?: object
  /** A schema builder returns several statements. */
  toSQL(): { readonly sql: unknown } | readonly { readonly sql: unknown }[]
}

type Container = (transaction: { readonly client: object }) => unknown

/** Observes the client of a Knex instance. Each transaction has a client of its own, and so has each nested one. */
export function knexObserver(client: object): ClientObserver {
  return { target: client, start: (currentCheck) => observeClient(client, currentCheck) }
}

function observeClient(client: object, currentCheck: CurrentCheck): Restore {
  const restoreRunner = replaceMethod([client, 'runner'], (values, original) => {
    const runner = original(...values) as object
    const builder = values[0] as Builder
    const check = currentCheck()
    if (!check || builder._connection) return runner

    // The check precedes the checkout, because on SQLite the handler holds the only connection.
    replaceMethod([runner, 'ensureConnection'], async (given, ensureConnection) => {
      for (const { sql } of [builder.toSQL()].flat()) {
        const refusal = check(sql)
        if (refusal) throw refusal
      }
      return ensureConnection(...given)
    })
    return runner
  })

  const restoreTransaction = replaceMethod([client, 'transaction'], (values, original) => {
    const [container, config, ...rest] = values as [Container, { readonly connection?: object } | undefined]
    const check = currentCheck()
    if (!check || config?.connection) return original(...values)

    const begun: Container = (transaction) => {
      observeClient(transaction.client, () => check)
      return container(transaction)
    }
    return original(begun, config, ...rest)
  })

  // `withUserParams` copies the enumerable members to the client of the derived instance.
  for (const name of ['runner', 'transaction']) Reflect.defineProperty(client, name, { enumerable: true })
  return restoringAll([restoreRunner, restoreTransaction])
}
