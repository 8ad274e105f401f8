import { isFenbuError } from '../../platform/base/index.ts'
import {
  type Ending,
  endRecord,
  isLive,
  type Login,
  loginOf,
  type SessionRecord,
  TOMBSTONE_MS,
} from '../core/index.ts'
import type { Problems } from '../problems.ts'
import type { Devices } from '../users/devices.ts'
import type { UnidentifiedUsers } from '../users/unidentified.ts'
import type { Users } from '../users/users.ts'
import { type Records, UNREADABLE, type Versioned } from './records.ts'
import { type EarlierLogin, type View, withLogin } from './view.ts'

/** A transition of `core`. */
type PureTransition = (current: SessionRecord | undefined, nowMs: number) => SessionRecord | undefined

/** Runs before each attempt to end a session, with the login that the session has. Returns the body of the tombstone. */
export type EndingOf = (
  current: SessionRecord | undefined,
  left: Login | undefined,
  nowMs: number,
) => Ending | Promise<Ending>

/** A full store still takes a logout, but not a regeneration. */
export type Purpose = 'logout' | 'regeneration'

export interface Ended {
  readonly replaced: SessionRecord | undefined
  readonly tombstone: SessionRecord
}

/**
 * Runs the transitions that a request applies to its session, and adds the steps of a logout and of a login where a transition
 * changes the user. Every framework writes through it, so none can store a revoked login again. Other writes cost nothing more.
 */
export class Writer {
  readonly #records: Records
  readonly #users: Users
  readonly #devices: Devices
  readonly #unidentified: UnidentifiedUsers
  readonly #problems: Problems

  constructor(
    records: Records,
    users: Users,
    devices: Devices,
    unidentified: UnidentifiedUsers,
    problems: Problems,
  ) {
    this.#unidentified = unidentified
    this.#records = records
    this.#users = users
    this.#devices = devices
    this.#problems = problems
  }

  /** Returns the stored record, or undefined if the write is refused. If `view.isUnconfirmed`, call `confirm` next. */
  write(
    view: View,
    expected: Versioned | undefined,
    transition: PureTransition,
  ): Promise<Versioned | undefined> {
    return this.#records.update(view.key, expected, async (current, nowMs) => {
      const next = transition(current, nowMs)
      if (next && this.#unidentified.needsMarker(next)) await this.#unidentified.mark(next)
      if (next === undefined || hasSameLogin(current, next)) return next

      const left = await this.#leave(view.key, current, next.owner ? 'regeneration' : 'logout')
      if (left) view.logins = withLogin(view.logins, left)
      return await this.#enter(view, current, next, nowMs)
    })
  }

  /**
   * Replaces a session by a tombstone. With `retainMs`, that is kept for so long, and stored even in a full store. Call it within
   * `Records.inOrder`.
   */
  async end(key: string, purpose: Purpose, retainMs: number | undefined, ending: EndingOf): Promise<Ended> {
    let replaced: SessionRecord | undefined
    const end = async (current: SessionRecord | undefined, nowMs: number): Promise<SessionRecord> => {
      replaced = current
      const left = await this.#leave(key, current, purpose)
      const body = { device: left?.device, ...(await ending(current, left, nowMs)) }
      return endRecord(current, nowMs + (retainMs ?? TOMBSTONE_MS), body)
    }

    const expected = await this.#records.read(key, UNREADABLE)
    const stored = await this.#records.update(
      key,
      expected,
      end,
      retainMs === undefined ? undefined : 'force',
    )
    return { replaced, tombstone: stored!.record }
  }

  /**
   * Completes a login that was stored, and returns false if it had to be ended. A revocation that ran since the check before the
   * write may have listed the user's sessions too early to find this one.
   */
  async confirm(view: View, record: SessionRecord): Promise<boolean> {
    const login = loginOf(view.key, record)
    const isContinued = login && earlierLogin(view, login.userKey)?.device === login.device
    if (isContinued && !(await this.#devices.isActive(login))) {
      this.#discardLogin()
      await this.#records.end(view.key)
      return false
    }

    await this.#users.enforceLimit(record)
    view.isUnconfirmed = false
    return true
  }

  /**
   * Renews the device record before a request ends the session `current` or takes its user out. Returns the login of that session,
   * if it is live and has one.
   */
  async #leave(
    key: string,
    current: SessionRecord | undefined,
    purpose: Purpose,
  ): Promise<Login | undefined> {
    const login = loginOf(key, current)
    if (!current || !login || !isLive(current, this.#records.environment.nowMs())) return undefined

    const handles = [key, this.#users.handleOf(key, current)]
    try {
      await this.#devices.renew(login, handles, purpose === 'logout' ? 'force' : 'refuse')
    } catch (error) {
      // A full store must still end sessions. Without the record, the request merely cannot log in again.
      const isRefused = isFenbuError(error) && isFenbuError(error.cause) && isRefusal(error.cause)
      if (purpose !== 'logout' || !isRefused) throw error
    }
    return login
  }

  /** Gives the user of `next` a device: that of the request's earlier login, unless it was revoked, or else a new one. */
  async #enter(
    view: View,
    current: SessionRecord | undefined,
    next: SessionRecord,
    nowMs: number,
  ): Promise<SessionRecord | undefined> {
    const { owner } = next
    if (owner === undefined) return next

    const earlier = earlierLogin(view, owner.key)
    if (earlier && !(await this.#mayContinue(earlier, nowMs))) return this.#discardLogin()

    view.isUnconfirmed = true
    // A key that was in use may be the id of a revoked device, so a fresh login under it needs another one.
    const device = earlier?.device ?? (current && this.#records.environment.newDeviceId())
    return { ...next, owner: { ...owner, device, sinceMs: await this.#users.loginTime(owner.key, nowMs) } }
  }

  /** False if the login was revoked. If no request has ended its session, the device record is written only here. */
  async #mayContinue(login: EarlierLogin, nowMs: number): Promise<boolean> {
    const { seenIn } = login
    if (seenIn && isLive(seenIn.record, nowMs)) {
      const current = (await this.#records.read(seenIn.key))?.record
      if (current?.owner?.key === login.userKey) await this.#leave(seenIn.key, current, 'regeneration')
    } else if (seenIn && nowMs - seenIn.atMs < TOMBSTONE_MS) {
      // The session has just expired. A `destroyAllOf` may then have missed it, but lists again after it has stored its time.
      await this.#devices.renew(login, [seenIn.key], 'refuse')
      if (await this.#users.wasRevokedSince(login.userKey, seenIn.record.lastSeenAtMs)) return false
    }
    return this.#devices.isActive(login)
  }

  #discardLogin(): undefined {
    this.#problems.report('revoked')
  }
}

/** False if the step from one record to the next is a login, a logout, or a new session of the same user. */
export function hasSameLogin(before: SessionRecord | undefined, after: SessionRecord): boolean {
  if (before?.owner?.key !== after.owner?.key) return false
  return after.owner === undefined || before?.createdAtMs === after.createdAtMs
}

function earlierLogin(view: View, userKey: string): EarlierLogin | undefined {
  return view.logins.find((login) => login.userKey === userKey)
}

function isRefusal(error: { readonly code: string }): boolean {
  return error.code === 'ENGINE_REFUSED' || error.code === 'KV_FULL'
}
