import type { Session } from '../session.ts'

export type DefaultsSession = Pick<Session, 'query' | 'origin'>

/**
 * Returns a check of a default setting, which is true if the query `text` has a row. It asks once for each
 * `origin`, because a check before each statement would cost a round trip.
 */
export function connectionDefault(text: string): (session: DefaultsSession) => Promise<boolean> {
  const answers = new WeakMap<object, boolean>()
  return async (session) => {
    const origin = session.origin ?? session
    const answer = answers.get(origin) ?? (await session.query(text)).length > 0
    answers.set(origin, answer)
    return answer
  }
}
