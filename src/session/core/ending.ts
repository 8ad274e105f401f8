import { EMPTY_BODY } from './fields.ts'
import type { SessionRecord } from './record.ts'

/** Lifetime of a tombstone and of a device record, in ms. */
export const TOMBSTONE_MS = 3_600_000

/** The body of a tombstone. */
export interface Ending {
  /**
   * The device of a session that may have been regenerated. A revocation that is given the handle of this ended session finds
   * the device here, and with it the session under the new id. Absent after a logout.
   */
  readonly device?: string | undefined
  /** Key under which `Session.regenerate` has stored the fields. A repeated call recognizes its own work by it. */
  readonly movedTo?: string | undefined
  /** Set if the id was not that of a session, so that a library may store its own record under it again. */
  readonly isReusable?: true | undefined
  /** In a device record, the handles of the device's latest sessions. */
  readonly handles?: readonly string[] | undefined
}

/** The cookie of express-session and of @fastify/session always has these two attributes. */
const FRAMEWORK_COOKIE = /(?:^\{|\n)"cookie":(?=[^\n]*"originalMaxAge":)(?=[^\n]*"path":)/

export function tombstone(retainUntilMs: number, ending: Ending = {}): SessionRecord {
  // In the stored JSON, `device` is named `origin` and `movedTo` is named `successor`.
  const { device: origin, movedTo: successor, isReusable, handles } = ending
  return {
    createdAtMs: 0,
    lastSeenAtMs: 0,
    expiresAtMs: 0,
    cookieExpiresAtMs: undefined,
    retainUntilMs,
    owner: undefined,
    body: JSON.stringify({ successor, origin, isReusable, handles }),
  }
}

/** True if the session has ended by a logout or a revocation, so that it was not regenerated. */
export function isLoggedOut(record: SessionRecord | undefined): boolean {
  return record !== undefined && isTombstone(record) && endingOf(record).device === undefined
}

export function isTombstone(record: SessionRecord): boolean {
  return record.expiresAtMs === 0
}

/** Empty for a record that is no tombstone, and for a damaged one. */
export function endingOf(record: SessionRecord | undefined): Ending {
  try {
    const { origin, successor, isReusable, handles } = JSON.parse(
      record && isTombstone(record) ? record.body : EMPTY_BODY,
    )
    return { device: origin, movedTo: successor, isReusable, handles }
  } catch {
    return {}
  }
}

/** The tombstone that replaces any record. An earlier tombstone keeps its device and `movedTo`, and is never shortened. */
export function endRecord(
  current: SessionRecord | undefined,
  retainUntilMs: number,
  ending: Ending = {},
): SessionRecord {
  const given = { device: current?.owner?.device, ...ending }
  const { device = given.device, movedTo = given.movedTo } = endingOf(current)
  const untilMs = Math.max(current?.retainUntilMs ?? 0, retainUntilMs)
  return tombstone(untilMs, { device, movedTo, isReusable: ending.isReusable })
}

/**
 * True for a library record, and for the tombstone of one. That is data which is not a session, but which a library keeps in
 * the session store, such as the marker of an OpenID back-channel logout. It has neither a user nor the cookie of a framework.
 * Unlike the id of a session, its id may be used again after it was destroyed.
 */
export function isLibraryRecord(record: SessionRecord): boolean {
  return isTombstone(record) ? endingOf(record).isReusable === true : hasLibraryData(record)
}

/** Like `isLibraryRecord`, for a record whose body holds fields. */
export function hasLibraryData({ owner, body }: SessionRecord): boolean {
  return owner === undefined && !FRAMEWORK_COOKIE.test(body)
}
