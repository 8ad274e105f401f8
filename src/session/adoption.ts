import { endingOf, isLive, newRecord, ownerOf, type SessionRecord, tombstone } from './core/index.ts'
import type { ResolvedSessionsOptions } from './options.ts'
import type { Problems } from './problems.ts'
import type { Records, Transition, Versioned } from './records.ts'
import type { LegacyStore } from './take-over.ts'
import type { Users } from './users.ts'

/** connect-redis stores no login time, so its sessions count as older than every login and every revocation. */
const UNKNOWN_LOGIN_MS = 0

/**
 * Adds a session to its user's index when it is presented: one of connect-redis, or one that was saved with another `userOf`.
 * Revocations and the limit could not find it before, so they are applied here.
 */
export class Adoption {
  readonly #records: Records
  readonly #users: Users
  readonly #options: ResolvedSessionsOptions
  readonly #problems: Problems
  takenOver = 0

  constructor(records: Records, users: Users, options: ResolvedSessionsOptions, problems: Problems) {
    this.#records = records
    this.#users = users
    this.#options = options
    this.#problems = problems
  }

  /** Copies a session of connect-redis. The record outlasts the original, even as a tombstone, so it is copied only once. */
  async takeOver(store: Pick<LegacyStore, 'read'>, id: string, key: string): Promise<Versioned | undefined> {
    const legacy = await store.read(id)
    if (legacy === undefined) return undefined
    const snapshot = await legacy.parse()
    let isCopied = false
    const copy: Transition = async (current, nowMs) => {
      isCopied = false
      if (current) return current
      const record = { ...newRecord(snapshot, nowMs, this.#options), retainUntilMs: nowMs + legacy.retainMs }
      const userKey = this.#users.storedKeyIn(record.body)
      if (!isLive(record, nowMs) || (await this.#users.isRevoked(userKey, UNKNOWN_LOGIN_MS)))
        return tombstone(record.retainUntilMs)
      isCopied = true
      return withOwner(record, userKey, UNKNOWN_LOGIN_MS, nowMs)
    }
    // The copies may be what has filled the store, and must not lock the remaining users out.
    const stored = await this.#records.update(key, undefined, copy, 'force')
    if (!isCopied) return stored
    // A concurrent `destroyAllOf` may have listed the user's sessions before this one was written.
    if (await this.#users.isRevoked(stored!.record.owner?.key, UNKNOWN_LOGIN_MS))
      return this.#refuse(key, stored!.record.owner!.key)
    this.takenOver++
    return this.#withinLimit(key, stored!)
  }

  /** Makes the user that a session names its owner, unless that user was logged out everywhere. */
  async adopt(key: string, loaded: Versioned): Promise<Versioned | undefined> {
    const { body, createdAtMs, retainUntilMs, owner } = loaded.record
    const userKey = this.#users.storedKeyIn(body)
    if (userKey === undefined || userKey === owner?.key) return loaded
    // Only a copy from connect-redis is retained, and it was created after its login.
    const sinceMs = owner?.sinceMs ?? (retainUntilMs > 0 ? UNKNOWN_LOGIN_MS : createdAtMs)
    if (await this.#users.isRevoked(userKey, sinceMs)) return this.#refuse(key, userKey)
    const stored = await this.#records
      .update(key, loaded, (current, nowMs) => {
        if (!current || !isLive(current, nowMs) || current.owner?.key !== owner?.key) return current
        return this.#users.storedKeyIn(current.body) === userKey
          ? withOwner(current, userKey, sinceMs, nowMs)
          : current
      })
      .catch((error) => this.#problems.withoutTouch(loaded, error))
    if (await this.#users.isRevoked(userKey, sinceMs)) return this.#refuse(key, userKey)
    const kept = stored && stored !== loaded ? await this.#withinLimit(key, stored) : stored
    return kept && isLive(kept.record, Date.now()) ? kept : undefined
  }

  /** Applies `maxSessionsPerUser`, which may end this very session, and returns its record. */
  async #withinLimit(key: string, stored: Versioned): Promise<Versioned | undefined> {
    if (this.#options.maxSessionsPerUser === undefined) return stored
    await this.#users.enforceLimit(stored.record)
    return this.#records.read(key)
  }

  /** Ends a session that a revocation could not find in the index. Another request may be regenerating it. */
  async #refuse(key: string, userKey: string): Promise<undefined> {
    if (endingOf(await this.#records.end(key)).origin !== undefined)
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
