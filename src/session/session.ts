import { randomBytes } from 'node:crypto'
import { checkRecord, isFenbuError } from '../base/index.ts'
import { joinFields, parseBody, type Snapshot, serializeFields } from './core/index.ts'
import type { SessionData } from './options.ts'
import type { Checkout, Repository } from './repository.ts'

const ID_BYTES = 32

/** Runs an operation of an open session client. */
export type WithRepository = <Result>(work: (repository: Repository) => Promise<Result>) => Promise<Result>

/** The cookie that fenbu's own middleware sets. */
export interface OwnCookie {
  /** Lifetime from the session's creation or regeneration. Undefined until the browser closes. */
  readonly maxAgeMs: number | undefined
}

/** One request's copy of a session. */
export class Session<Data extends object = SessionData> {
  /** The fields. Change them in place, or assign a new object, and then call `save`. */
  data: Partial<Data>
  readonly #run: WithRepository
  readonly #cookie: OwnCookie | undefined
  #checkout: Checkout
  #hasEnded = false
  /** The new id of a regeneration that the store failed. */
  #pendingId: string | undefined

  /** @internal */
  constructor(run: WithRepository, checkout: Checkout, cookie?: OwnCookie) {
    this.#run = run
    this.#cookie = cookie
    this.#checkout = checkout
    this.data = (checkout.stored ? parseBody(checkout.stored.record.body) : {}) as Partial<Data>
  }

  /** The secret that the client presents, in a cookie or a header. `regenerate` changes it. */
  get id(): string {
    return this.#checkout.id
  }

  /** True if the session is in the store, as far as this copy knows: it was loaded or saved, and has not ended since. */
  get isStored(): boolean {
    return this.#checkout.stored !== undefined && !this.#hasEnded
  }

  /**
   * True if this copy's own `destroy` ended the session.
   * @internal
   */
  get isDestroyed(): boolean {
    return this.#hasEnded && this.#checkout.stored === undefined
  }

  /**
   * Writes the fields that changed since the load or the last save, and keeps what other requests changed. Resolves with
   * false, and saves nothing, if it finds that the session was destroyed, regenerated or has expired; if this copy has removed
   * or replaced the user, the regenerated session ends too. After a `regenerate` that failed with
   * `SESSION_STORE_UNAVAILABLE` it repeats that call, so that a login is never stored under the old id.
   */
  async save(): Promise<boolean> {
    if (this.isDestroyed) return false
    if (this.#hasEnded) {
      await this.#run((repository) => repository.completeLogout(this.#checkout, this.#snapshot()))
      return false
    }
    if (this.#pendingId !== undefined) return this.regenerate()
    const [checkout, snapshot] = [this.#checkout, this.#snapshot()]
    const isSaved = await this.#run((repository) => repository.save(checkout, snapshot))
    if (!isSaved && checkout === this.#checkout) this.#hasEnded = true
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
    const [old, snapshot] = [this.#checkout, this.#snapshot(true)]
    const id = this.#pendingId ?? newSessionId()
    this.#pendingId = undefined
    return this.#run(async (repository) => {
      let moved: Checkout | 'superseded' | undefined
      try {
        moved = old.stored && (await repository.regenerate(old, id, snapshot))
      } catch (error) {
        if (isFenbuError(error, 'SESSION_STORE_UNAVAILABLE')) this.#pendingId = id
        throw error
      }
      if (moved === 'superseded') {
        if (old === this.#checkout) this.#hasEnded = true
        return false
      }
      if (moved) {
        this.#switchTo(moved, moved.stored!.record.body)
        return true
      }
      const first = old.stored ? repository.changesOf(old, snapshot) : snapshot
      // If the save below fails, `save` can repeat it.
      this.#switchTo(repository.checkout(newSessionId()), joinFields(first.fields))
      await repository.save(this.#checkout, first)
      return true
    })
  }

  /** Ends the session for every request, and empties `data`. To store new fields afterwards, call `regenerate`. */
  async destroy(): Promise<void> {
    await this.#run((repository) => repository.destroyCopy(this.#checkout))
    this.#checkout = { ...this.#checkout, stored: undefined, seen: undefined }
    this.#hasEnded = true
    this.#pendingId = undefined
    this.data = {}
  }

  #switchTo(checkout: Checkout, body: string): void {
    this.#checkout = checkout
    this.#hasEnded = false
    this.data = parseBody(body) as Partial<Data>
  }

  #snapshot(isRegenerated = false): Snapshot {
    checkRecord('session', 'data', this.data, 'an object')
    return { fields: serializeFields(this.data), cookieExpiresAtMs: this.#cookieExpiry(isRegenerated) }
  }

  #cookieExpiry(isRegenerated: boolean): number | undefined {
    const { seen, stored } = this.#checkout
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
