import { randomBytes } from 'node:crypto'
import { checkRecord, isFenbuError } from '../platform/base/index.ts'
import {
  changedFields,
  changeOf,
  joinFields,
  parseBody,
  type Snapshot,
  serializeFields,
} from './core/index.ts'
import { assignedIn, isWatched, watchAssignments } from './frameworks/assignments.ts'
import type { SessionData } from './options.ts'
import type { Repository } from './records/repository.ts'
import { loginsOf, seenBy, type View } from './records/view.ts'

const ID_BYTES = 32

/** Runs an operation of an open session client. */
export type WithRepository = <Result>(work: (repository: Repository) => Promise<Result>) => Promise<Result>

/** The cookie that fenbu's own middleware sets. */
export interface OwnCookie {
  /** Lifetime from the session's creation or regeneration. Undefined until the browser closes. */
  readonly maxAgeMs: number | undefined
}

/** A session, as one request or socket has loaded it. */
export class Session<Data extends object = SessionData> {
  /** The fields. Change them in place, or assign a new object, and then call `save`. */
  declare data: Partial<Data>
  #data: object = {}
  /** True from a save until the next use of `data`. */
  #isUnusedSinceSave = false
  readonly #run: WithRepository
  readonly #cookie: OwnCookie | undefined
  #view: View
  #hasEnded = false
  /** The new session of a regeneration that the store failed. */
  #pending: View | undefined

  /**
   * The property `data`. It watches assignments only from its first use after a save: most objects are not used again, and accessors
   * for all their fields would take half as long as the load and the save together. All objects share it, which keeps them fast.
   */
  static readonly #DATA: PropertyDescriptor & ThisType<Session> = {
    enumerable: true,
    configurable: true,
    get() {
      if (this.#isUnusedSinceSave) watchAssignments(this.#data)
      this.#isUnusedSinceSave = false
      return this.#data
    },
    set(data: object) {
      this.#isUnusedSinceSave = false
      this.#data = data
    },
  }

  /** @internal */
  constructor(run: WithRepository, view: View, cookie?: OwnCookie) {
    this.#run = run
    this.#cookie = cookie
    this.#view = view
    if (view.stored) this.#data = parseBody(view.stored.record.body)
    Object.defineProperty(this, 'data', Session.#DATA)
  }

  /** Makes `console.log` show the fields instead of an accessor. @internal */
  [Symbol.for('nodejs.util.inspect.custom')](): object {
    return { data: this.#data }
  }

  /** The secret that the client presents, in a cookie or a header. `regenerate` changes it. */
  get id(): string {
    return this.#view.id
  }

  /** True if the session is in the store, as far as this object knows: it was loaded or saved, and has not ended since. */
  get isStored(): boolean {
    return this.#view.stored !== undefined && !this.#hasEnded
  }

  /**
   * True if this object's own `destroy` ended the session.
   * @internal
   */
  get isDestroyed(): boolean {
    return this.#hasEnded && this.#view.stored === undefined
  }

  /**
   * Writes the fields that changed since the load, or were changed or assigned since the last save, and keeps what other requests
   * changed. Resolves with false, and saves nothing, if it finds that the session was destroyed, regenerated or has expired; if this object has removed
   * or replaced the user, the regenerated session ends too. After a `regenerate` that failed with
   * `SESSION_STORE_UNAVAILABLE` it repeats that call, so that a login is never stored under the old id.
   */
  async save(): Promise<boolean> {
    if (this.isDestroyed) return false
    if (this.#hasEnded) {
      await this.#run((repository) => repository.completeLogout(this.#view, this.#snapshot()))
      return false
    }
    if (this.#pending !== undefined) return this.regenerate()

    const view = this.#view
    const snapshot = this.#snapshot()
    const isSaved = await this.#run((repository) => repository.save(view, snapshot))
    if (!isSaved && view === this.#view) this.#hasEnded = true

    // The application may have kept a reference to fields that are watched already, and assign through that.
    if (isSaved && isWatched(this.#data)) watchAssignments(this.#data)
    else if (isSaved) this.#isUnusedSinceSave = true
    return isSaved
  }

  /**
   * Saves the session under a new id and destroys the old one. Call it at login, so that an id known before the login is
   * worthless after it. If the session has ended, the new one has only the fields that this request changed, and never the
   * same user.
   *
   * Resolves with false if a parallel request has regenerated the session first, and this one is neither a login nor a logout.
   * Nothing is saved then, and the client must keep the id that the other request gave it.
   */
  async regenerate(): Promise<boolean> {
    const old = this.#view
    const snapshot = this.#snapshot(true)
    return this.#run(async (repository) => {
      if (old.stored === undefined) return this.#startAnew(repository, snapshot)

      const next = this.#pending ?? repository.newView(newSessionId(), loginsOf(old))
      this.#pending = undefined
      const result = await repository.regenerate(old, next, snapshot).catch((error) => {
        if (isFenbuError(error, 'SESSION_STORE_UNAVAILABLE')) this.#pending = next
        throw error
      })

      switch (result) {
        case 'moved':
          this.#switchTo(next, next.stored!.record.body)
          return true
        case 'superseded':
          if (old === this.#view) this.#hasEnded = true
          return false
        case 'ended':
          return this.#startAnew(
            repository,
            changedFields(changeOf(seenBy(old)!, snapshot), repository.rules),
          )
      }
    })
  }

  /** Ends the session for every request, and empties `data`. To store new fields afterwards, call `regenerate`. */
  async destroy(): Promise<void> {
    await this.#run((repository) => repository.logOut(this.#view))
    this.#view = { ...this.#view, stored: undefined, seen: undefined, logins: loginsOf(this.#view) }
    this.#hasEnded = true
    this.#pending = undefined
    this.data = {}
  }

  /** Stores `first` under a new id, or an empty session if its login was revoked. If the store fails, `save` can repeat that. */
  async #startAnew(repository: Repository, first: Snapshot): Promise<true> {
    this.#switchTo(repository.newView(newSessionId(), loginsOf(this.#view)), joinFields(first.fields))
    const isSaved = await repository.save(this.#view, first)
    if (isSaved || first.fields.size === 0) return true
    return this.#startAnew(repository, { ...first, fields: new Map() })
  }

  #switchTo(view: View, body: string): void {
    this.#view = view
    this.#hasEnded = false
    this.data = parseBody(body) as Partial<Data>
  }

  #snapshot(isRegenerated = false): Snapshot {
    checkRecord('session', 'data', this.data, 'an object')
    // In a regeneration, only a changed field may count as a login.
    const assigned = isRegenerated ? undefined : assignedIn(this.data)
    return {
      fields: serializeFields(this.data),
      cookieExpiresAtMs: this.#cookieExpiry(isRegenerated),
      assigned,
    }
  }

  #cookieExpiry(isRegenerated: boolean): number | undefined {
    const { seen, stored } = this.#view
    const storedMs = (seen ?? stored?.record)?.cookieExpiresAtMs
    if (this.#cookie === undefined || (storedMs !== undefined && !isRegenerated)) return storedMs
    const { maxAgeMs } = this.#cookie
    const setAtMs = stored && !isRegenerated ? stored.record.createdAtMs : Date.now()
    return maxAgeMs && setAtMs + maxAgeMs
  }
}

export function newSessionId(): string {
  return randomBytes(ID_BYTES).toString('base64url')
}

/** Longer than any cookie that a browser keeps. */
const ID_LENGTH_MAX = 4_096

/** False for a value that cannot be the id of any session. */
export function isSessionId(id: unknown): id is string {
  return typeof id === 'string' && id !== '' && id.length <= ID_LENGTH_MAX
}

export const SESSION_ID_FORM: string = `a string of 1 to ${ID_LENGTH_MAX} characters`
