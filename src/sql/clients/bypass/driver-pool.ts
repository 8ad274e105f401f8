import { asOwnWork, currentScopes, inScopes } from '../../../platform/async-context/internal.ts'
import type { Method } from '../orm.ts'
import { replaceMethod } from '../private-members.ts'
import { type Callback, withoutCallback } from '../proxy/callbacks.ts'
import { hasMethods } from '../shape.ts'
import {
  type ClientObserver,
  type CurrentCheck,
  type Restore,
  restoringAll,
  type WriteCheck,
} from './observer.ts'

/** The first argument of a method that sends a statement, unless that is the text itself. */
interface QueryConfig {
  /** `pg`. */
  readonly text?: unknown
  readonly callback?: Callback
  readonly submit?: unknown
  /** `pg-query-stream`. */
  readonly cursor?: { readonly text?: unknown }
  /** `mysql2`. */
  readonly sql?: unknown
}

/** Observes a pool of `pg`, or the callback pool of `mysql2`. `checkout` is its `connect` or `getConnection`. */
export function poolObserver(checkout: Method): ClientObserver {
  return { target: checkout[0], start: (currentCheck) => observePool(checkout, currentCheck) }
}

function observePool(checkout: Method, currentCheck: CurrentCheck): Restore {
  const [pool, name] = checkout
  let isObserving = true

  /** The connections that were last lent to a handler. The next checkout restores them. */
  const checked = new WeakMap<object, Restore>()
  const lend = (connection: object, check: WriteCheck | undefined): void => {
    checked.get(connection)?.()
    checked.delete(connection)
    if (!check) return
    const whileObserving: WriteCheck = (statement) => (isObserving ? check(statement) : undefined)
    checked.set(connection, checkConnection(connection, name === 'connect', whileObserving))
  }

  // A write on the pool fails at its checkout, which the pool's method starts synchronously. It thus waits for no connection,
  // and still works if the application's own version of the method passes it to the handler's transaction.
  let refusal: Error | undefined
  const restoreSending = replaceSending(pool, (values, original) => {
    refusal = currentCheck()?.(textOf(values))
    try {
      return original(...values)
    } finally {
      refusal = undefined
    }
  })

  const restoreCheckout = replaceMethod(checkout, (values, original) => {
    const [others, callback] = withoutCallback(values)
    if (refusal) return callback ? process.nextTick(callback, refusal) : Promise.reject(refusal)

    // A new socket keeps the context of its checkout, and a pool calls back in that of the caller that has released the connection.
    const check = currentCheck()
    const scopes = currentScopes()
    if (callback) {
      const lent: Callback = (error, ...results) => {
        if (results[0]) lend(results[0], check)
        inScopes(scopes, () => callback(error, ...results))
      }
      return asOwnWork(() => original(...others, lent))
    }

    const taking = asOwnWork(() => original(...values))
    // The caller gets a failure from `taking`.
    Promise.resolve(taking).then(
      (connection) => connection && lend(connection, check),
      () => {},
    )
    return taking
  })
  return restoringAll([restoreSending, restoreCheckout, () => (isObserving = false)])
}

/** Reports a refusal in the way in which the method reports a failure. One that returns a stream throws instead. */
function checkConnection(connection: object, hasPromises: boolean, check: WriteCheck): Restore {
  return replaceSending(connection, (values, original) => {
    const refusal = check(textOf(values))
    if (!refusal) return original(...values)

    const config = values[0] as QueryConfig
    const [, callback = config.callback] = withoutCallback(values)
    if (callback) return process.nextTick(callback, refusal)
    if (hasPromises && !config.submit) return Promise.reject(refusal)
    throw refusal
  })
}

/** Replaces the methods of a pool or a connection that take a statement. */
function replaceSending(sender: object, replacement: Parameters<typeof replaceMethod>[1]): Restore {
  const names = ['query', 'execute', 'prepare'].filter((name) => hasMethods(sender, name))
  return restoringAll(names.map((name) => replaceMethod([sender, name], replacement)))
}

function textOf([statement]: readonly unknown[]): unknown {
  const config = statement as QueryConfig | undefined
  return config?.text ?? config?.sql ?? config?.cursor?.text ?? statement
}
