import { Adoption } from './adoption.ts'
import {
  applyPatch,
  diffFields,
  EMPTY_BODY,
  type Ending,
  endingOf,
  generationIn,
  isLibraryRecord,
  isLive,
  joinFields,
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
import { type EndOptions, type Records, TOMBSTONE_MS, type Versioned } from './records.ts'
import { LEGACY_LIFETIME_MS_MAX, type LegacyStore } from './take-over.ts'
import { Touches } from './touches.ts'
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
  /** Set if a framework has regenerated this copy from a session of that device. */
  readonly device?: Device
}

interface Device {
  readonly userKey: string
  readonly origin: string
  /** Key of the session that the framework has destroyed. */
  readonly predecessor: string
}

/** The life cycle of sessions, the same on every back end: load, save as a patch, regenerate and destroy. */
export class Repository {
  readonly users: Users
  readonly adoption: Adoption
  readonly #records: Records
  readonly #legacy: LegacyStore | undefined
  readonly #options: ResolvedSessionsOptions
  readonly #problems: Problems
  readonly #touches: Touches
  discardedSaves = 0

  constructor(
    records: Records,
    legacy: LegacyStore | undefined,
    options: ResolvedSessionsOptions,
    problems: Problems,
  ) {
    this.users = new Users(records, options, problems)
    this.adoption = new Adoption(records, this.users, options, problems)
    this.#records = records
    this.#legacy = legacy
    this.#options = options
    this.#problems = problems
    this.#touches = new Touches(options.timeoutMs, problems)
  }

  keyOf(id: string): string {
    return storeKey(this.#options.namespace, 'session', id)
  }

  /** Starts a copy that is not based on a stored session. */
  checkout(id: string): Checkout {
    return { id, key: this.keyOf(id), stored: undefined, seen: undefined }
  }

  /** Reads a live session and counts that as activity, because @fastify/session never calls `touch`. */
  async load(
    id: string,
    legacy: Pick<LegacyStore, 'read'> | undefined = this.#legacy,
  ): Promise<(Checkout & { stored: Versioned }) | undefined> {
    const key = this.keyOf(id)
    let stored = await this.#records.read(key)
    if (stored === undefined && legacy) stored = await this.adoption.takeOver(legacy, id, key)
    const nowMs = Date.now()
    if (stored === undefined || !isLive(stored.record, nowMs)) return undefined
    if (mayLackOwner(stored.record, this.#options)) stored = await this.adoption.adopt(key, stored)
    if (stored && updateRecord(stored.record, undefined, nowMs, this.#options) !== stored.record) {
      const loaded = stored
      stored = await this.#touches.run(key, loaded, () =>
        this.#records.update(key, loaded, (current, atMs) =>
          current && isLive(current, atMs)
            ? this.#finish(current, updateRecord(current, undefined, atMs, this.#options), atMs)
            : current,
        ),
      )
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
    if (!isSaved) {
      this.discardedSaves++
      await this.completeLogout(checkout, after)
    } else if (isLogin) {
      await this.users.enforceLimit(checkout.stored!.record)
      await this.#linkPredecessor(checkout)
    }
    return isSaved
  }

  /**
   * Moves the latest fields of a session, with the copy's changes, to the new id, in the steps that `Users` describes. Returns
   * undefined if the session has ended, and `superseded` if another request has done what this one was to do. After a failure it
   * can be called again with the same id.
   */
  async regenerate(old: Checkout, id: string, after: Snapshot): Promise<Checkout | 'superseded' | undefined> {
    const [key, before] = [this.keyOf(id), seenBy(old)!]
    const patch = diffFields(before.fields, after.fields)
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
        const isRenewal = this.#renewsLogin(before, patch, source.body)
        const fields = splitFields(isRenewal ? source.body : applyPatch(source.body, patch))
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
    const { successor = key } = endingOf(await this.#end(old.id, storeSuccessor))
    if (successor !== key) {
      if (stored) await this.#records.end(key)
      const userKey = this.#userIn(before)
      // Without a known user, any change may be a login or a logout.
      if (userKey === undefined ? patch.size === 0 : this.users.keyIn(joinFields(after.fields)) === userKey)
        return 'superseded'
      await this.completeLogout(old, after)
      return undefined
    }
    if (stored === undefined) return undefined
    const { owner } = stored.record
    if (!hasMoved || (owner?.origin !== undefined && (await this.users.isFenced(owner.key, owner.origin))))
      return void (await this.#records.end(key))
    await this.users.enforceLimit(stored.record)
    return { id, key, stored, seen: undefined }
  }

  /**
   * Replaces a session of the generation `expected` by a new one under the same id. Returns undefined if there is no such session.
   * The new one has a later creation time, so that no earlier copy can patch it.
   */
  async replaceGeneration(id: string, expected: string, after: Snapshot): Promise<Checkout | undefined> {
    const key = this.keyOf(id)
    let isReplaced = false
    const replace = async (current: SessionRecord | undefined, nowMs: number) => {
      isReplaced = false
      if (!current || !isLive(current, nowMs) || (generationIn(current.body) ?? id) !== expected)
        return current
      const createdAtMs = Math.max(nowMs, current.createdAtMs + 1)
      const record = {
        ...newRecord(after, nowMs, this.#options),
        createdAtMs,
        retainUntilMs: current.retainUntilMs,
      }
      const next = await this.#finish(undefined, record, nowMs)
      // The tombstone lets the handle of the old generation name the device.
      if (current.owner && expected !== id)
        await this.#records.end(this.keyOf(expected), { ending: () => ({ origin: key }) })
      isReplaced = true
      return next
    }
    const stored = await this.#records.inOrder(key, async () =>
      this.#records.update(key, await this.#records.read(key), replace),
    )
    if (!isReplaced) return undefined
    if (stored!.record.retainUntilMs > 0) await this.#deleteLegacy(id)
    await this.users.enforceLimit(stored!.record)
    return { id, key, stored, seen: after }
  }

  /**
   * Returns the fields for the successor of a session that has ended: those that the copy changed. None if they name the same
   * user, because a change inside `user` must not renew a revoked login.
   */
  changesOf(old: Checkout, after: Snapshot): Snapshot {
    const body = applyPatch(EMPTY_BODY, diffFields(seenBy(old)!.fields, after.fields))
    const userKey = this.#userIn(seenBy(old)!)
    const isRenewal = userKey !== undefined && this.users.keyIn(body) === userKey
    return { fields: splitFields(isRenewal ? EMPTY_BODY : body), cookieExpiresAtMs: after.cookieExpiresAtMs }
  }

  /** Returns true if the session was live. It spares a successor: applications destroy the old id after their own `regenerate`. */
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
    await this.#end(id, reusableEnding)
  }

  /** Ends a session that a framework regenerates. Returns its device, if it has a user. */
  async destroyPredecessor(id: string): Promise<Device | undefined> {
    const last = await this.#end(id, (current) =>
      current?.owner?.origin ? { origin: current.owner.origin } : reusableEnding(current),
    )
    const predecessor = this.keyOf(id)
    return last?.owner && { userKey: last.owner.key, origin: originOf(predecessor, last), predecessor }
  }

  async destroyAllOf(user: UserId, exceptId: string | undefined): Promise<number> {
    // An outage of the old Redis must not keep the other devices logged in.
    const read = async (id: string) =>
      this.#legacy?.read(id).catch((error) => void this.#problems.report('except', error))
    // A session that is in no index yet would be refused after the revocation.
    if (exceptId !== undefined) await this.load(exceptId, { read })
    return this.users.revokeAll(this.users.keyOf(user), exceptId && this.keyOf(exceptId))
  }

  /** If a copy that could not be saved has removed or replaced its user, that user must not stay logged in under a successor. */
  async completeLogout(checkout: Checkout, after: Snapshot): Promise<void> {
    const before = seenBy(checkout)
    const userKey = before && this.#userIn(before)
    if (userKey !== undefined && this.users.keyIn(joinFields(after.fields)) !== userKey)
      await this.users.revokeDevice(userKey, checkout.key)
  }

  /** Names a session that a framework has regenerated for the same user in the tombstone of its predecessor. */
  async #linkPredecessor({ key, device, stored }: Checkout): Promise<void> {
    if (device === undefined || stored?.record.owner?.origin !== device.origin) return
    await this.#records.end(device.predecessor, { ending: () => ({ successor: key, origin: device.origin }) })
  }

  /** Applies the copy's changes to the session that it was loaded from, if that is still live. */
  async #patch(checkout: Checkout, after: Snapshot): Promise<Versioned | undefined> {
    const [loaded, before] = [checkout.stored!, seenBy(checkout)!]
    const change = { before, after, patch: diffFields(before.fields, after.fields) }
    // Another request may have extended a session that looks expired from here.
    const expected = isLive(loaded.record, Date.now()) ? loaded : await this.#records.read(checkout.key)
    let hasEnded = false
    const write = () =>
      this.#records.update(checkout.key, expected, (current, nowMs) => {
        hasEnded =
          !isSameSession(current, loaded.record, nowMs) ||
          this.#renewsLogin(before, change.patch, current!.body)
        if (hasEnded) return current
        const next = updateRecord(current!, change, nowMs, this.#options)
        return next === current ? current : this.#finish(current, next, nowMs, change.patch)
      })
    const unchanged = change.patch.size === 0 ? expected?.record : undefined
    const touched =
      unchanged && isLive(unchanged, Date.now()) && updateRecord(unchanged, change, Date.now(), this.#options)
    const isTouch = touched && touched !== unchanged && touched.expiresAtMs >= unchanged.expiresAtMs
    const stored = await (isTouch ? this.#touches.run(checkout.key, loaded, write) : write())
    return hasEnded ? undefined : stored
  }

  /** Creates a session, or replaces all fields of a live one. */
  async #put({ key, isDerived, device }: Checkout, after: Snapshot): Promise<Versioned | undefined> {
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
      if (hasEnded) return current
      const { owner } = next
      return owner && owner.key === device?.userKey
        ? { ...next, owner: { ...owner, origin: device.origin } }
        : next
    })
    return hasEnded ? undefined : stored
  }

  /**
   * True if a copy's changes would bring back the user that it loaded, whom another request has removed or replaced since. A
   * change inside `user`, such as a refreshed token, is no login.
   */
  #renewsLogin(before: Snapshot, patch: Patch, body: string): boolean {
    if (body === before.body || patch.size === 0 || !affectsUser(patch, this.#options)) return false
    const userKey = this.#userIn(before)
    return (
      userKey !== undefined &&
      this.users.storedKeyIn(body) !== userKey &&
      this.users.keyIn(applyPatch(body, patch)) === userKey
    )
  }

  #userIn({ fields }: Snapshot): string | undefined {
    return this.users.storedKeyIn(joinFields(fields))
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
    let isUnreachable = false
    const legacy = await this.#legacy?.read(id).catch((error) => {
      this.#problems.report('takeOver', error)
      isUnreachable = true
      return { retainMs: LEGACY_LIFETIME_MS_MAX }
    })
    const last = await this.#records.end(this.keyOf(id), { retainMs: legacy?.retainMs, ending })
    if (legacy && !isUnreachable) await this.#deleteLegacy(id)
    return last
  }

  /** The session has ended in the store, so an outage of the old Redis is only a warning. */
  async #deleteLegacy(id: string): Promise<void> {
    await this.#legacy?.delete(id).catch((error) => this.#problems.report('takeOver', error))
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

function reusableEnding(current: SessionRecord | undefined): Ending {
  return !current || isLibraryRecord(current) ? { isReusable: true } : {}
}

/** True if `current` is live, and not another session that was created under the same id since `loaded` was read. */
function isSameSession(current: SessionRecord | undefined, loaded: SessionRecord, nowMs: number): boolean {
  return current !== undefined && isLive(current, nowMs) && current.createdAtMs === loaded.createdAtMs
}
