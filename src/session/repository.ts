import { isFenbuError } from '../base/index.ts'
import {
  applyPatch,
  diffFields,
  EMPTY_BODY,
  type Ending,
  endingOf,
  isLibraryRecord,
  isLive,
  newRecord,
  originOf,
  ownerOf,
  type Patch,
  type SessionRecord,
  type Snapshot,
  sessionError,
  snapshotOf,
  splitFields,
  tombstone,
  updateRecord,
} from './core/index.ts'
import { storeKey } from './keys.ts'
import { affectsUser, mayLackOwner, type ResolvedSessionsOptions, type UserId } from './options.ts'
import type { Problems } from './problems.ts'
import { type EndOptions, type Records, TOMBSTONE_MS, type Transition, type Versioned } from './records.ts'
import type { LegacyStore } from './take-over.ts'
import { Users } from './users.ts'

/** The state of one request's copy of a session. Each save advances it. */
export interface Checkout {
  readonly id: string
  readonly key: string
  /** The record as last read or written. Undefined if this copy was neither loaded nor saved. */
  stored: Versioned | undefined
  /** The fields that the request loaded or last saved. They lack what other requests have merged into `stored` since. */
  seen: Snapshot | undefined
  /** True for a copy without a version that is known to be based on a stored record. */
  readonly isDerived?: boolean
}

/** The life cycle of sessions, the same on every back end: load, save as a patch, regenerate and destroy. */
export class Repository {
  readonly users: Users
  readonly #records: Records
  readonly #legacy: LegacyStore | undefined
  readonly #options: ResolvedSessionsOptions
  readonly #problems: Problems
  discardedSaves = 0
  takenOver = 0

  constructor(
    records: Records,
    legacy: LegacyStore | undefined,
    options: ResolvedSessionsOptions,
    problems: Problems,
  ) {
    this.users = new Users(records, options)
    this.#records = records
    this.#legacy = legacy
    this.#options = options
    this.#problems = problems
  }

  keyOf(id: string): string {
    return storeKey(this.#options.namespace, 'session', id)
  }

  /** Starts a copy that is not based on a stored session. */
  checkout(id: string): Checkout {
    return { id, key: this.keyOf(id), stored: undefined, seen: undefined }
  }

  /** Reads a live session and counts that as activity, because @fastify/session never calls `touch`. */
  async load(id: string): Promise<(Checkout & { stored: Versioned }) | undefined> {
    const key = this.keyOf(id)
    let stored = await this.#records.read(key)
    if (stored === undefined && this.#legacy) stored = await this.#takeOver(this.#legacy, id, key)
    const nowMs = Date.now()
    if (stored === undefined || !isLive(stored.record, nowMs)) return undefined
    if (stored.record.owner === undefined && mayLackOwner(stored.record.body, this.#options))
      stored = await this.#adopt(key, stored)
    if (stored && updateRecord(stored.record, undefined, nowMs, this.#options) !== stored.record) {
      const loaded = stored
      stored = await this.#records
        .update(key, loaded, (current, atMs) =>
          current && isLive(current, atMs)
            ? this.#finish(current, updateRecord(current, undefined, atMs, this.#options), atMs)
            : current,
        )
        .catch((error) => this.#withoutTouch(loaded, error))
    }
    return stored && isLive(stored.record, Date.now()) ? { id, key, stored, seen: undefined } : undefined
  }

  /** Saves a copy. Returns false if the session has ended, which no save can undo. */
  async save(checkout: Checkout, after: Snapshot): Promise<boolean> {
    let isLogin = false
    const isSaved = await this.#records.inOrder(checkout.key, async () => {
      const before = checkout.stored?.record.owner?.key
      const stored = await (checkout.stored ? this.#patch(checkout, after) : this.#put(checkout, after))
      if (stored === undefined) return false
      isLogin = stored.record.owner !== undefined && stored.record.owner.key !== before
      checkout.stored = stored
      checkout.seen = after
      return true
    })
    if (!isSaved) this.discardedSaves++
    if (isLogin) await this.users.enforceLimit(checkout.stored!.record)
    return isSaved
  }

  /**
   * Moves the latest fields of a session, with the copy's changes, to the new id, in the steps that `Users` describes. Returns
   * undefined if the session has ended. After a failure it can be called again with the same id.
   */
  async regenerate(old: Checkout, id: string, after: Snapshot): Promise<Checkout | undefined> {
    const key = this.keyOf(id)
    const patch = diffFields(seenBy(old)!.fields, after.fields)
    let stored: Versioned | undefined
    let hasMoved = false
    const storeSuccessor = async (current: SessionRecord | undefined, nowMs: number): Promise<Ending> => {
      // An earlier attempt may have written the tombstone and lost the reply.
      const isRepeated = endingOf(current).successor === key
      if (isRepeated) stored = await this.#records.read(key)
      hasMoved = false
      if (!isRepeated && !isSameSession(current, old.stored!.record, nowMs)) return {}
      stored = await this.#records.update(key, stored, async (existing, atMs) => {
        const source = isRepeated ? existing : current
        if (source === undefined || (existing && !isLive(existing, atMs))) return existing
        const fields = splitFields(applyPatch(source.body, patch))
        const snapshot = { fields, cookieExpiresAtMs: after.cookieExpiresAtMs }
        const next = await this.#finish(undefined, newRecord(snapshot, atMs, this.#options), atMs)
        if (next.owner === undefined || next.owner.key !== source.owner?.key) return next
        const origin = isRepeated ? source.owner.origin : originOf(old.key, source)
        return { ...next, owner: { ...next.owner, origin } }
      })
      hasMoved = stored !== undefined && isLive(stored.record, nowMs)
      const origin = stored?.record.owner?.origin
      return hasMoved ? { successor: key, ...(origin && { origin }) } : {}
    }
    await this.#end(old.id, storeSuccessor)
    if (stored === undefined) return undefined
    const { owner } = stored.record
    if (!hasMoved || (owner?.origin !== undefined && (await this.users.isFenced(owner.key, owner.origin))))
      return void (await this.#records.end(key))
    await this.users.enforceLimit(stored.record)
    return { id, key, stored, seen: undefined }
  }

  /**
   * Returns the fields for the successor of a session that has ended: those that the copy changed. None if they name the same
   * user, because a change inside `user` must not renew a revoked login.
   */
  changesOf(old: Checkout, after: Snapshot): Snapshot {
    const body = applyPatch(EMPTY_BODY, diffFields(seenBy(old)!.fields, after.fields))
    const userKey = old.stored!.record.owner?.key
    const isRenewal = userKey !== undefined && this.users.keyIn(body) === userKey
    return { fields: splitFields(isRenewal ? EMPTY_BODY : body), cookieExpiresAtMs: after.cookieExpiresAtMs }
  }

  /** Returns true if the session was live. */
  async destroy(id: string): Promise<boolean> {
    const last = await this.#end(id)
    return last !== undefined && isLive(last, Date.now())
  }

  /** Destroys the session of a copy, also if another request of the same user has regenerated it since the load. */
  async destroyCopy({ id, key, stored }: Checkout): Promise<void> {
    const last = await this.#end(id)
    const owner = stored?.record.owner
    if (owner && endingOf(last).origin !== undefined) await this.users.revokeDevice(owner.key, key)
  }

  /** Like `destroy`, but a library can use the id of its own record again. */
  async destroyEntry(id: string): Promise<void> {
    await this.#end(id, (current) => (!current || isLibraryRecord(current) ? { isReusable: true } : {}))
  }

  async destroyAllOf(user: UserId, exceptId: string | undefined): Promise<number> {
    // A session that is in no index yet would be refused after the revocation.
    if (exceptId !== undefined) await this.load(exceptId)
    return this.users.revokeAll(this.users.keyOf(user), exceptId && this.keyOf(exceptId))
  }

  /** Applies the copy's changes to the session that it was loaded from, if that is still live. */
  async #patch(checkout: Checkout, after: Snapshot): Promise<Versioned | undefined> {
    const [loaded, before] = [checkout.stored!, seenBy(checkout)!]
    const change = { before, after, patch: diffFields(before.fields, after.fields) }
    // Another request may have extended a session that looks expired from here.
    const expected = isLive(loaded.record, Date.now()) ? loaded : await this.#records.read(checkout.key)
    let hasEnded = false
    let isTouch = false
    let stored: Versioned | undefined
    try {
      stored = await this.#records.update(checkout.key, expected, (current, nowMs) => {
        hasEnded = !isSameSession(current, loaded.record, nowMs)
        if (hasEnded) return current
        const next = updateRecord(current!, change, nowMs, this.#options)
        isTouch = change.patch.size === 0 && next.expiresAtMs >= current!.expiresAtMs
        return next === current ? current : this.#finish(current, next, nowMs, change.patch)
      })
    } catch (error) {
      if (!isTouch) throw error
      return this.#withoutTouch(loaded, error)
    }
    return hasEnded ? undefined : stored
  }

  /** Creates a session, or replaces all fields of a live one. */
  async #put({ key, isDerived }: Checkout, after: Snapshot): Promise<Versioned | undefined> {
    let hasEnded = false
    const stored = await this.#records.update(key, undefined, async (current, nowMs) => {
      hasEnded = false
      if (current && isLive(current, nowMs)) {
        const before = snapshotOf(current)
        const change = { before, after, patch: diffFields(before.fields, after.fields) }
        return this.#finish(current, updateRecord(current, change, nowMs, this.#options), nowMs)
      }
      const retainUntilMs = current && current.retainUntilMs > nowMs ? current.retainUntilMs : 0
      hasEnded = retainUntilMs > 0 && (isDerived === true || !isLibraryRecord(current!))
      if (hasEnded) return current
      const record = { ...newRecord(after, nowMs, this.#options), retainUntilMs }
      const next = await this.#finish(undefined, record, nowMs)
      hasEnded = retainUntilMs > 0 && !isLibraryRecord(next)
      return hasEnded ? current : next
    })
    return hasEnded ? undefined : stored
  }

  /** A store that refuses writes still serves the requests that change nothing. */
  #withoutTouch(loaded: Versioned, error: unknown): Versioned {
    if (!isFenbuError(error, 'SESSION_STORE_UNAVAILABLE')) throw error
    this.#problems.report('touch', error)
    return loaded
  }

  /** Checks the size of the next record and sets its owner. A record that has expired becomes a tombstone. */
  #finish(
    current: SessionRecord | undefined,
    next: SessionRecord,
    nowMs: number,
    patch?: Patch,
  ): SessionRecord | Promise<SessionRecord> {
    if (next === current) return next
    if (!isLive(next, nowMs)) {
      const retainUntilMs = Math.max(next.retainUntilMs, nowMs + TOMBSTONE_MS)
      // A cookie date of 0 would make the record itself look like a tombstone.
      return tombstone(
        retainUntilMs,
        isLibraryRecord({ ...next, expiresAtMs: 1 }) ? { isReusable: true } : {},
      )
    }
    const isChanged = next.body !== current?.body
    if (isChanged) this.#checkSize(next.body, current?.body ?? EMPTY_BODY)
    const mayChangeUser = isChanged && (patch === undefined || affectsUser(patch, this.#options))
    const owner = ownerOf(next, mayChangeUser ? this.users.keyIn(next.body) : next.owner?.key, nowMs)
    if (owner === next.owner) return next
    if (
      owner === undefined ||
      owner.key === next.owner?.key ||
      this.#options.maxSessionsPerUser === undefined
    )
      return { ...next, owner }
    // A new login must count as the latest, even if the clock of another machine is ahead.
    return this.users.list(owner.key).then(([latest]) => {
      const sinceMs = Math.max(nowMs, (latest?.record.owner?.sinceMs ?? 0) + 1)
      return { ...next, owner: { ...owner, sinceMs } }
    })
  }

  /** Returns the record that the tombstone replaced. */
  async #end(id: string, ending?: EndOptions['ending']): Promise<SessionRecord | undefined> {
    // The tombstone outlasts the key of connect-redis, which a slow request of an old instance may write again.
    const legacy = await this.#legacy?.read(id)
    const last = await this.#records.end(this.keyOf(id), { retainMs: legacy?.retainMs, ending })
    if (legacy) await this.#legacy!.delete(id)
    return last
  }

  /** Copies a session of connect-redis. The record outlasts the original, even as a tombstone, so it is copied only once. */
  async #takeOver(store: LegacyStore, id: string, key: string): Promise<Versioned | undefined> {
    const legacy = await store.read(id)
    if (legacy === undefined) return undefined
    const snapshot = await legacy.parse()
    let isCopied = false
    const copy: Transition = async (current, nowMs) => {
      isCopied = false
      if (current) return current
      const record = { ...newRecord(snapshot, nowMs, this.#options), retainUntilMs: nowMs + legacy.retainMs }
      const userKey = this.users.keyIn(record.body)
      if (!isLive(record, nowMs) || (await this.users.isRevoked(userKey, 0)))
        return tombstone(record.retainUntilMs)
      isCopied = true
      return { ...record, owner: ownerOf(record, userKey, nowMs) }
    }
    // The copies may be what has filled the store, and must not lock the remaining users out.
    const stored = await this.#records.update(key, undefined, copy, 'force')
    if (!isCopied) return stored
    // A concurrent `destroyAllOf` may have listed the user's sessions before this one was written.
    if (await this.users.isRevoked(stored!.record.owner?.key, 0))
      return this.#refuse(key, stored!.record.owner!.key)
    this.takenOver++
    await this.users.enforceLimit(stored!.record)
    return stored
  }

  /** Adds a session that names a user, and has no owner, to that user's index, unless the user was logged out everywhere. */
  async #adopt(key: string, loaded: Versioned): Promise<Versioned | undefined> {
    const { body, createdAtMs } = loaded.record
    const userKey = this.users.keyIn(body)
    if (userKey === undefined) return loaded
    if (await this.users.isRevoked(userKey, createdAtMs)) return this.#refuse(key, userKey)
    const stored = await this.#records
      .update(key, loaded, (current, nowMs) => {
        if (!current || !isLive(current, nowMs) || current.owner) return current
        const owner = ownerOf(current, this.users.keyIn(current.body), nowMs)
        return owner ? { ...current, owner: { ...owner, sinceMs: createdAtMs } } : current
      })
      .catch((error) => this.#withoutTouch(loaded, error))
    if (await this.users.isRevoked(userKey, createdAtMs)) return this.#refuse(key, userKey)
    return stored && isLive(stored.record, Date.now()) ? stored : undefined
  }

  /** Ends a session that a revocation could not find in the index. Another request may be regenerating it. */
  async #refuse(key: string, userKey: string): Promise<undefined> {
    if (endingOf(await this.#records.end(key)).origin !== undefined)
      await this.users.revokeDevice(userKey, key)
    return undefined
  }

  /** A session that is over the limit already may still shrink. */
  #checkSize(body: string, previous: string): void {
    const { maxBytes } = this.#options
    // A UTF-16 code unit takes at most three bytes.
    if (body.length * 3 <= maxBytes) return
    const bytes = Buffer.byteLength(body)
    if (bytes > maxBytes && bytes > Buffer.byteLength(previous))
      throw sessionError(
        'SESSION_TOO_LARGE',
        `the session would have ${bytes} bytes, and maxBytes is ${maxBytes}; keep large data outside the session`,
      )
  }
}

/** The fields on which a copy's next patch is based. They are split on first use. */
export function seenBy(checkout: Checkout): Snapshot | undefined {
  checkout.seen ??= checkout.stored && snapshotOf(checkout.stored.record)
  return checkout.seen
}

/** True if `current` is live, and not another session that was created under the same id since `loaded` was read. */
function isSameSession(current: SessionRecord | undefined, loaded: SessionRecord, nowMs: number): boolean {
  return current !== undefined && isLive(current, nowMs) && current.createdAtMs === loaded.createdAtMs
}
