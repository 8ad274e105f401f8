// Drizzle on `pg` and `mysql2` is observed through their pools. These are the observers of its other two drivers.
import { replaceMethod } from '../private-members.ts'
import { hasMethods } from '../shape.ts'
import { type ClientObserver, type CurrentCheck, type Restore, restoringAll } from './observer.ts'

/** Drizzle sends each statement with `unsafe`. A tagged template calls the client itself, and cannot be observed. */
export function postgresJsObserver(sql: object): ClientObserver {
  return { target: sql, start: (currentCheck) => observePostgresJs(sql, currentCheck) }
}

function observePostgresJs(sql: object, currentCheck: CurrentCheck): Restore {
  // The result is a lazy query with methods of its own, so a rejected promise cannot stand in for it.
  const restoreUnsafe = replaceMethod([sql, 'unsafe'], (values, original) => {
    const refusal = currentCheck()?.(values[0])
    if (refusal) throw refusal
    return original(...values)
  })

  const restoreBegin = replaceMethod(
    [sql, hasMethods(sql, 'savepoint') ? 'savepoint' : 'begin'],
    (values, original) => {
      const check = currentCheck()
      if (!check) return original(...values)

      const work = values.at(-1) as (transaction: object) => unknown
      return original(...values.slice(0, -1), (transaction: object) => {
        observePostgresJs(transaction, () => check)
        return work(transaction)
      })
    },
  )
  return restoringAll([restoreUnsafe, restoreBegin])
}

/** A second transaction needs no check: it cannot get the write lock, which the handler holds. */
export function libsqlObserver(client: object): ClientObserver {
  const replace = (name: string, currentCheck: CurrentCheck): Restore =>
    replaceMethod([client, name], (values, original) => {
      const check = currentCheck()
      if (!check) return original(...values)

      // A statement is a text or `{ sql, args }`, and `batch` takes a list of them.
      const statements = [values[0]].flat() as readonly ({ readonly sql?: unknown } | undefined)[]
      const refusal = statements.map((statement) => check(statement?.sql ?? statement)).find(Boolean)
      return refusal ? Promise.reject(refusal) : original(...values)
    })

  return {
    target: client,
    start: (currentCheck) =>
      restoringAll(['execute', 'executeMultiple', 'batch'].map((name) => replace(name, currentCheck))),
  }
}
