import { isLive, newRecord, ownerOf, type Rules, type SessionRecord, tombstone } from '../core/index.ts'
import type { Problems } from '../problems.ts'
import type { Records, Transition, Versioned } from '../records/records.ts'
import type { Users } from '../users/users.ts'
import type { LegacyStore } from './take-over.ts'

/** connect-redis stores no login time, so its sessions count as older than every login and every revocation. */
const UNKNOWN_LOGIN_MS = 0

/**
 * Adds a session to its user's index when it is presented: one of connect-redis, or one that was saved with another `userOf`.
 * Revocations and the limit could not find it before, so they are applied here.
 */
export class UnindexedSessions {
  readonly #records: Records
  readonly #users: Users
  readonly #rules: Rules
  readonly #problems: Problems
  takenOver = 0

  constructor(records: Records, users: Users, rules: Rules, problems: Problems) {
    this.#records = records
    this.#users = users
    this.#rules = rules
    this.#problems = problems
  }

  /** Copies a session of connect-redis. The record outlasts the original, even as a tombstone, so it is copied only once. */
  async takeOver(store: Pick<LegacyStore, 'read'>, id: string, key: string): Promise<Versioned | undefined> {
    const legacy = await store.read(id)
    if (legacy === undefined) return undefined

    const snapshot = await legacy.parse()
    const create: Transition = async (current, nowMs) => {
      if (current) return undefined
      const record = { ...newRecord(snapshot, nowMs, this.#rules), retainUntilMs: nowMs + legacy.retainMs }
      const userKey = this.#rules.storedUserKeyIn(record.body)
      const isValid = isLive(record, nowMs) && !(await this.#users.wasRevokedSince(userKey, UNKNOWN_LOGIN_MS))
      return isValid ? withOwner(record, userKey, UNKNOWN_LOGIN_MS, nowMs) : tombstone(record.retainUntilMs)
    }
    // The copies may be what has filled the store, and must not lock the remaining users out.
    const stored = await this.#records.update(key, undefined, create, 'force')
    if (stored === undefined) return this.#records.read(key)
    if (!isLive(stored.record, this.#records.environment.nowMs())) return undefined

    // A concurrent `destroyAllOf` may have listed the user's sessions before this one was written.
    const userKey = stored.record.owner?.key
    if (userKey && (await this.#users.wasRevokedSince(userKey, UNKNOWN_LOGIN_MS)))
      return this.#refuse(key, userKey)
    this.takenOver++
    return this.#withinLimit(key, stored)
  }

  /** Makes the user that a session names its owner, unless that user was logged out everywhere. */
  async index(key: string, loaded: Versioned): Promise<Versioned | undefined> {
    const { body, createdAtMs, retainUntilMs, owner } = loaded.record
    const userKey = this.#rules.storedUserKeyIn(body)
    if (userKey === undefined || userKey === owner?.key) return loaded

    // Only a session from connect-redis is retained, and it was created after its login.
    const sinceMs = owner?.sinceMs ?? (retainUntilMs > 0 ? UNKNOWN_LOGIN_MS : createdAtMs)
    if (await this.#users.wasRevokedSince(userKey, sinceMs)) return this.#refuse(key, userKey)

    const setOwner: Transition = (current, nowMs) => {
      if (!current || !isLive(current, nowMs)) return undefined
      const isUnchanged =
        current.owner?.key === owner?.key && this.#rules.storedUserKeyIn(current.body) === userKey
      return isUnchanged ? withOwner(current, userKey, sinceMs, nowMs) : current
    }
    const stored = await this.#records
      .update(key, loaded, setOwner)
      .catch((error) => this.#problems.withoutTouch(loaded, error))

    if (await this.#users.wasRevokedSince(userKey, sinceMs)) return this.#refuse(key, userKey)
    return stored && stored !== loaded ? this.#withinLimit(key, stored) : stored
  }

  /** Applies `maxSessionsPerUser`, which may end this very session, and returns its record. */
  async #withinLimit(key: string, stored: Versioned): Promise<Versioned | undefined> {
    return (await this.#users.enforceLimit(stored.record)) ? this.#records.read(key) : stored
  }

  /** Ends a session that a revocation could not find in the index. Another request may be regenerating it. */
  async #refuse(key: string, userKey: string): Promise<undefined> {
    await this.#records.end(key)
    await this.#users.revokeDevice(userKey, key)
    return undefined
  }
}

function withOwner(
  record: SessionRecord,
  userKey: string | undefined,
  sinceMs: number,
  nowMs: number,
): SessionRecord {
  const owner = ownerOf(record, userKey, nowMs)
  return { ...record, owner: owner && { ...owner, sinceMs } }
}
