import { describeError, isFenbuError, propertyOf } from '../platform/base/index.ts'
import { warn } from '../platform/telemetry/index.ts'

/** The same problem tends to occur in every request. */
const REPEAT_MS = 60_000

const MESSAGES = {
  save: 'a session could not be saved',
  destroy: 'a session could not be destroyed, and may still be valid',
  touch: 'a session could not be extended, and ends at its earlier expiry unless a later request extends it',
  takeOver:
    'the key of an ended session could not be deleted from connect-redis, whose instances may still accept it',
  except:
    'the id in `except` could not be looked up in connect-redis; a session that was not taken over ends with the others',
  userOf: 'userOf failed on a stored session, which is served without a new entry in the index of its user',
  revoked:
    'a login was discarded, because its request had loaded a session of the same user that has since been revoked or logged out; to keep the current device logged in, pass its id to destroyAllOf as `except`',
  value: 'a session was saved without the content of a value',
} as const

/** Warns of problems that the application may never see as an error. Each kind is reported at most once a minute. */
export class Problems {
  readonly #reportedAtMs = new Map<string, number>()

  report(problem: keyof typeof MESSAGES, error?: unknown): void {
    if (!this.#isDue(`${problem} ${String(propertyOf(error, 'code'))}`)) return
    const cause = error === undefined ? '' : `: ${describeError(error)}`
    warn(MESSAGES[problem] + cause, { type: 'FenbuSessionWarning' })
  }

  /** Returns `loaded` after a failed touch: a store that refuses writes still serves the requests that change nothing. */
  withoutTouch<Loaded>(loaded: Loaded, error: unknown): Loaded {
    if (!isFenbuError(error, 'SESSION_STORE_UNAVAILABLE')) throw error
    this.report('touch', error)
    return loaded
  }

  /** True if this kind of problem may be reported now, which starts its next interval. */
  #isDue(kind: string): boolean {
    const nowMs = performance.now()
    if (nowMs - (this.#reportedAtMs.get(kind) ?? -Infinity) < REPEAT_MS) return false
    this.#reportedAtMs.set(kind, nowMs)
    return true
  }
}
