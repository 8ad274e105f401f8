import {
  type Change,
  changeOf,
  deviceOf,
  type Ending,
  endingOf,
  generationIn,
  isLibraryRecord,
  isLive,
  isLoggedOut,
  isSameSession,
  loginOf,
  mayChangeUser,
  moveSession,
  patchSession,
  putSession,
  type Rules,
  replaceGeneration,
  type SessionRecord,
  type Snapshot,
  touchSession,
  updateRecord,
  userRemovedBy,
} from '../core/index.ts'
import { mayLackOwner, type ResolvedSessionsOptions, type UserId } from '../options.ts'
import type { Problems } from '../problems.ts'
import type { LegacyStore } from '../takeover/take-over.ts'
import { UnindexedSessions } from '../takeover/unindexed.ts'
import { Devices } from '../users/devices.ts'
import { UnidentifiedUsers } from '../users/unidentified.ts'
import { Users } from '../users/users.ts'
import { storeKey } from './keys.ts'
import { LEGACY_LIFETIME_MS_MAX, type Records, UNREADABLE, type Versioned } from './records.ts'
import { rulesOf } from './rules.ts'
import { Touches } from './touches.ts'
import { type EarlierLogin, loginsOf, NO_LOGINS, seenBy, type View, withLogin } from './view.ts'
import { type Ended, type EndingOf, hasSameLogin, type Purpose, Writer } from './writer.ts'

/** Loads, saves, regenerates and destroys sessions on any back end. It only orders the calls; `core` computes the records. */
export class Repository {
  readonly rules: Rules
  readonly users: Users
  readonly unindexed: UnindexedSessions
  readonly unidentified: UnidentifiedUsers
  readonly #records: Records
  readonly #devices: Devices
  readonly #writer: Writer
  readonly #touches: Touches
  readonly #legacy: LegacyStore | undefined
  readonly #options: ResolvedSessionsOptions
  readonly #problems: Problems
  discardedSaves = 0

  constructor(
    records: Records,
    legacy: LegacyStore | undefined,
    options: ResolvedSessionsOptions,
    problems: Problems,
  ) {
    this.rules = rulesOf(options, problems)
    this.#devices = new Devices(records, options.namespace)
    this.users = new Users(records, this.#devices, options)
    this.unindexed = new UnindexedSessions(records, this.users, this.rules, problems)
    this.unidentified = new UnidentifiedUsers(records, options)
    this.#records = records
    this.#writer = new Writer(records, this.users, this.#devices, this.unidentified, problems)
    this.#touches = new Touches(options.timeoutMs, problems)
    this.#legacy = legacy
    this.#options = options
    this.#problems = problems
  }

  nowMs(): number {
    return this.#records.environment.nowMs()
  }

  keyOf(id: string): string {
    return storeKey(this.#options.namespace, 'session', id)
  }

  /** The view of a session that is not stored yet, for a request that has had `logins`. */
  newView(id: string, logins: readonly EarlierLogin[] = NO_LOGINS): View {
    return { id, key: this.keyOf(id), openedAtMs: this.nowMs(), stored: undefined, seen: undefined, logins }
  }

  /** Reads a live session and counts that as activity, because @fastify/session never calls `touch`. */
  async load(
    id: string,
    legacy: Pick<LegacyStore, 'read'> | undefined = this.#legacy,
  ): Promise<(View & { stored: Versioned }) | undefined> {
    const key = this.keyOf(id)
    // express-session sends the headers of a response while it saves, so the client's next request can arrive before the write.
    let stored = await this.#records.readAfterWrites(key)
    if (stored === undefined && legacy) stored = await this.unindexed.takeOver(legacy, id, key)
    if (stored && mayLackOwner(stored.record, this.#options) && this.#isLive(stored))
      stored = await this.unindexed.index(key, stored)
    const openedAtMs = this.nowMs()
    if (stored === undefined || !isLive(stored.record, openedAtMs)) return undefined

    if (updateRecord(stored.record, undefined, openedAtMs, this.rules) !== stored.record) {
      const loaded = stored
      stored = await this.#touches.run(key, loaded, () =>
        this.#records.update(key, loaded, (current, nowMs) => touchSession(current, nowMs, this.rules)),
      )
      if (!this.#isLive(stored)) return undefined
    }
    if (this.unidentified.needsMarker(stored.record)) await this.#markUnidentified(stored)
    return { id, key, openedAtMs, stored, seen: undefined, logins: NO_LOGINS }
  }

  /** Saves the request's fields. Returns false if the session has ended or its login was revoked, which no save can undo. */
  async save(view: View, after: Snapshot): Promise<boolean> {
    const stored = await this.#records.inOrder(view.key, async () => {
      const written = await (view.stored ? this.#patch(view, view.stored, after) : this.#put(view, after))
      if (written) advance(view, written, after)
      return written
    })
    if (stored && (!view.isUnconfirmed || (await this.#writer.confirm(view, stored.record)))) return true

    this.discardedSaves++
    await this.completeLogout(view, after)
    return false
  }

  /**
   * Moves the latest fields of a session, with the request's changes, to the id of `next`. The old session ends only after the new
   * one is stored, and after a failure the call can be repeated with the same `next`. Returns `superseded` if another request has
   * done what this one was to do.
   */
  async regenerate(old: View, next: View, after: Snapshot): Promise<'moved' | 'superseded' | 'ended'> {
    const change = changeOf(seenBy(old)!, after)
    const storeUnderNewId = async (source: SessionRecord): Promise<void> => {
      next.stored = await this.#writer.write(next, next.stored, (current, nowMs) =>
        moveSession(current, source, change, nowMs, this.rules),
      )
    }

    const last = await this.#end(old.id, 'regeneration', async (current, left, nowMs) => {
      if (!isSameSession(current, old.stored!.record, nowMs)) return {}
      if (left) next.logins = withLogin(next.logins, left)
      await storeUnderNewId(current)
      return this.#isLive(next.stored) ? { movedTo: next.key } : {}
    })

    // An earlier call has written the tombstone and lost the reply.
    const isRepeated = endingOf(last.replaced).movedTo === next.key
    if (isRepeated && next.stored) await storeUnderNewId(next.stored.record)

    const { movedTo } = endingOf(last.tombstone)
    if (movedTo === next.key && this.#isLive(next.stored))
      return (await this.#writer.confirm(next, next.stored.record)) ? 'moved' : 'ended'

    if (next.stored || next.isUnconfirmed) await this.#records.end(next.key)
    if (movedTo === undefined || movedTo === next.key) return 'ended'
    if (!mayChangeUser(change, this.rules)) return 'superseded'
    await this.completeLogout(old, after)
    return 'ended'
  }

  /** For @fastify/session 11.2: replaces the generation `expected` by the new session `view`, under the same id. */
  async replaceGeneration(view: View, expected: string, after: Snapshot): Promise<boolean> {
    const { id, key } = view
    const stored = await this.#records.inOrder(key, async () => {
      const loaded = await this.#records.read(key)

      // The application may hold a handle from an earlier listing, and use it later to log this device out. That handle is the
      // hash of the generation being replaced, and no record is stored under it. A tombstone there leads to the device.
      if (loaded?.record.owner && generationIn(loaded.record.body) === expected)
        await this.#records.end(this.keyOf(expected), undefined, { device: deviceOf(key, loaded.record) })
      return this.#writer.write(view, loaded, (current, nowMs) =>
        replaceGeneration(current, { id, expected }, after, nowMs, this.rules),
      )
    })
    if (stored === undefined) return false

    advance(view, stored, after)
    if (stored.record.retainUntilMs > 0) await this.#deleteLegacy(id)
    if (stored.record.owner === undefined) await this.addHandle(view, this.users.handleOf(key, stored.record))
    return this.#writer.confirm(view, stored.record)
  }

  /** Lets the handle of a regenerated session name the request's device before that session has a user. */
  async addHandle({ logins }: View, handle: string): Promise<void> {
    const login = logins.at(-1)
    if (login) await this.#devices.addHandle(login, handle)
  }

  /**
   * Ends the session with this id, but not one that was regenerated from it: applications destroy the old id after their own
   * `regenerate`. Returns the record that it has replaced. With `isReusable`, a library can use the id of its own record again.
   */
  async destroy(id: string, isReusable = false): Promise<SessionRecord | undefined> {
    const ending = (current: SessionRecord | undefined): Ending =>
      isReusable && (!current || isLibraryRecord(current)) ? { isReusable: true } : {}
    return (await this.#end(id, 'logout', ending)).replaced
  }

  /** For the `regenerate` of express-session: ends the request's session, and returns the logins that its new one may continue. */
  async destroyToRegenerate(id: string, view: View | undefined): Promise<readonly EarlierLogin[]> {
    const replaced = await this.destroy(id, true)
    const logins = view ? loginsOf(view) : NO_LOGINS
    if (replaced === undefined) return logins

    // A request that has not logged out itself must not undo the logout of another one.
    const left = loginOf(this.keyOf(id), replaced)
    const loaded = view && loginOf(view.key, view.stored?.record)
    const hasLostUser = loaded && left?.userKey !== loaded.userKey && endingOf(replaced).device === undefined
    if (hasLostUser && !view.logins.some(({ userKey }) => userKey === loaded.userKey))
      await this.#devices.markRevoked(loaded)
    return left && isLive(replaced, this.nowMs()) ? withLogin(logins, left) : logins
  }

  /** Ends a request's session, also if another request of the same user has regenerated it since the load. */
  async logOut({ id, key, stored }: View): Promise<void> {
    const { replaced } = await this.#end(id, 'logout', () => ({ device: undefined }))
    const owner = stored?.record.owner
    if (owner && endingOf(replaced).device !== undefined) await this.users.revokeDevice(owner.key, key)
  }

  /** If a request that could not save has removed or replaced its user, that user must not stay logged in under a new id. */
  async completeLogout(view: View, after: Snapshot): Promise<void> {
    const before = seenBy(view)
    const userKey = before && userRemovedBy(changeOf(before, after), this.rules)
    if (userKey === undefined) return

    view.logins = loginsOf(view)
    // A login that follows another request's logout stays, as after a double click.
    const ended = await this.#records.read(view.key, UNREADABLE)
    if (!isLoggedOut(ended?.record)) await this.users.revokeDevice(userKey, view.key)
  }

  async destroyAllOf(user: UserId, exceptId: string | undefined): Promise<number> {
    // An outage of the old Redis must not keep the other devices logged in.
    const read = async (id: string) =>
      this.#legacy?.read(id).catch((error) => void this.#problems.report('except', error))
    // A session that is in no index yet would be refused after the revocation.
    if (exceptId !== undefined) await this.load(exceptId, { read })
    const count = await this.users.revokeAll(this.users.keyOf(user), exceptId && this.keyOf(exceptId))
    await this.unidentified.throwIfAny(`destroyAllOf has ended ${count} of the user's sessions`)
    return count
  }

  /** Like a touch, it does not fail or hold up a request that changes nothing. */
  #markUnidentified(loaded: Versioned): Promise<unknown> {
    const { unidentified } = this
    return this.#touches.run(unidentified.key, loaded, () =>
      unidentified.mark(loaded.record).then(() => loaded),
    )
  }

  #put(view: View, after: Snapshot): Promise<Versioned | undefined> {
    return this.#writer.write(view, undefined, (current, nowMs) =>
      putSession(current, after, view.isDerived === true, nowMs, this.rules),
    )
  }

  async #patch(view: View, loaded: Versioned, after: Snapshot): Promise<Versioned | undefined> {
    const change = changeOf(seenBy(view)!, after)
    // Another request may have extended a session that looks expired from here.
    const expected = isLive(loaded.record, this.nowMs()) ? loaded : await this.#records.read(view.key)
    const write = () =>
      this.#writer.write(view, expected, (current, nowMs) =>
        patchSession(current, loaded.record, change, nowMs, this.rules),
      )
    return await (this.#onlyExtends(expected, change) ? this.#touches.run(view.key, loaded, write) : write())
  }

  /** True if a save needs a write, but only to extend the session. A store that fails or is slow does not fail such a save. */
  #onlyExtends(stored: Versioned | undefined, change: Change): boolean {
    if (change.patch.size > 0 || !this.#isLive(stored)) return false
    const next = updateRecord(stored.record, change, this.nowMs(), this.rules)
    return next !== stored.record && next.expiresAtMs >= stored.record.expiresAtMs
  }

  /** Ends a session here and in connect-redis. */
  async #end(id: string, purpose: Purpose, ending: EndingOf): Promise<Ended> {
    const key = this.keyOf(id)
    const { legacy, ended } = await this.#records.inOrder(key, async () => {
      const legacy = await this.#findLegacy(id)
      return { legacy, ended: await this.#writer.end(key, purpose, legacy?.retainMs, ending) }
    })
    if (legacy?.isReachable) await this.#deleteLegacy(id)
    return ended
  }

  /** A tombstone must outlast the key of connect-redis, which a slow request of an old instance may write again. */
  async #findLegacy(
    id: string,
  ): Promise<{ readonly retainMs: number; readonly isReachable: boolean } | undefined> {
    try {
      const legacy = await this.#legacy?.read(id)
      return legacy && { retainMs: legacy.retainMs, isReachable: true }
    } catch (error) {
      this.#problems.report('takeOver', error)
      return { retainMs: LEGACY_LIFETIME_MS_MAX, isReachable: false }
    }
  }

  /** The session has ended in the store, so an outage of the old Redis is only a warning. */
  async #deleteLegacy(id: string): Promise<void> {
    await this.#legacy?.delete(id).catch((error) => this.#problems.report('takeOver', error))
  }

  #isLive(stored: Versioned | undefined): stored is Versioned {
    return stored !== undefined && isLive(stored.record, this.nowMs())
  }
}

/** Records a write in the view. A login that the record no longer has stays among the request's logins. */
function advance(view: View, stored: Versioned, seen: Snapshot): void {
  const before = view.stored?.record
  if (before && !hasSameLogin(before, stored.record)) view.logins = loginsOf(view)
  view.stored = stored
  view.seen = seen
}
