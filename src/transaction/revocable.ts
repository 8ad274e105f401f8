import type { Revocation } from './database.ts'

/** The methods with which clients of `pg` and `mysql2` say something to their server. */
const SENDING: ReadonlySet<unknown> = new Set([
  ...['query', 'execute', 'prepare'],
  ...['beginTransaction', 'commit', 'rollback', 'changeUser', 'reset', 'end'],
])

/**
 * The same client, until it is revoked. After its transaction a statement would commit by itself, or with whoever has
 * borrowed the connection next. Each answer goes through `watched`.
 */
export function revocable<Client extends object>(
  client: Client,
  revocation: Revocation,
  watched = (answer: Promise<object>): Promise<object> => answer,
): Client {
  return new Proxy(client, {
    get(target, name) {
      if (name === 'release') return keep
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function' || !SENDING.has(name)) return member
      return (...values: unknown[]) => {
        const error = revocation()
        if (error) return refuse(error, values)
        const answer = watched(member.apply(target, values))
        return name === 'prepare'
          ? answer.then((statement) => revocable(statement, revocation, watched))
          : answer
      }
    },
  })
}

/** Given back by habit, it would be lent to others within the transaction, and what they write would be rolled back with it. */
function keep(): void {}

/** In the way in which the answer was expected. For a cursor or a stream, that is no promise. */
function refuse(error: Error, values: readonly unknown[]): Promise<never> | undefined {
  const statement = values[0] as { readonly submit?: unknown; readonly callback?: unknown } | undefined
  if (statement?.submit) throw error
  const callback = [...values, statement?.callback].find((value) => typeof value === 'function')
  if (callback === undefined) return Promise.reject(error)
  process.nextTick(callback, error)
  return undefined
}
