import { invalidOption } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import { parseBody, type Rules, sessionError } from '../core/index.ts'
import { affectsUser, isUserId, type ResolvedSessionsOptions } from '../options.ts'
import type { Problems } from '../problems.ts'
import { storeKey } from './keys.ts'

const USER_OF = new UserHook('userOf')

/** Turns the options into the `Rules` of the transitions. */
export function rulesOf(options: ResolvedSessionsOptions, problems: Problems): Rules {
  const { idleTimeoutMs, absoluteTimeoutMs, touchIntervalMs, maxBytes } = options

  function userKeyIn(body: string): string | undefined {
    const user = USER_OF.value(options.userOf, options.userOf(parseBody(body)))
    if (user === undefined || user === null) return undefined
    if (isUserId(user)) return storeKey(options.namespace, 'user', `${user}`)
    throw invalidOption('sessions', 'the result of userOf', user, 'a non-empty string, a number or undefined')
  }

  function storedUserKeyIn(body: string): string | undefined {
    try {
      return userKeyIn(body)
    } catch (error) {
      problems.report('userOf', error)
      return undefined
    }
  }

  function checkSize(body: string, previous: string): void {
    // A UTF-16 code unit takes at most three bytes.
    if (body.length * 3 <= maxBytes) return

    // A session that is over the limit already may still shrink.
    const bytes = Buffer.byteLength(body)
    if (bytes > maxBytes && bytes > Buffer.byteLength(previous))
      throw sessionError(
        'SESSION_TOO_LARGE',
        `the session would have ${bytes} bytes, and maxBytes is ${maxBytes}; keep large data outside the session`,
      )
  }

  return {
    idleTimeoutMs,
    absoluteTimeoutMs,
    touchIntervalMs,
    userKeyIn,
    storedUserKeyIn,
    affectsUser: (patch) => affectsUser(patch, options),
    checkSize,
  }
}
