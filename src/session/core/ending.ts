import { EMPTY_BODY } from './fields.ts'
import type { SessionRecord } from './record.ts'

/** The way in which a session ended. It is the body of the tombstone. */
export interface Ending {
  /** Key of the session that `regenerate` has put in this one's place. */
  readonly successor?: string
  /** Origin of the successor, if that belongs to the same user. */
  readonly origin?: string
  /** Set if the id was not that of a session, so that a library may store its own record under it again. */
  readonly isReusable?: true
}

/** The cookie of express-session and of @fastify/session always has these two attributes. */
const FRAMEWORK_COOKIE = /(?:^\{|\n)"cookie":(?=[^\n]*"originalMaxAge":)(?=[^\n]*"path":)/

export function tombstone(retainUntilMs: number, ending: Ending = {}): SessionRecord {
  return {
    createdAtMs: 0,
    lastSeenAtMs: 0,
    expiresAtMs: 0,
    cookieExpiresAtMs: undefined,
    retainUntilMs,
    owner: undefined,
    body: JSON.stringify(ending),
  }
}

export function isTombstone(record: SessionRecord): boolean {
  return record.expiresAtMs === 0
}

/** Empty for a record that is no tombstone, and for a damaged one. */
export function endingOf(record: SessionRecord | undefined): Ending {
  try {
    return JSON.parse(record && isTombstone(record) ? record.body : EMPTY_BODY)
  } catch {
    return {}
  }
}

/** The key of the first session in a chain of regenerations by one user. It identifies the device. */
export function originOf(key: string, record: SessionRecord | undefined): string {
  return record?.owner?.origin ?? endingOf(record).origin ?? key
}

/**
 * True for a record that a library keeps in the store, such as the marker of an OpenID back-channel logout, and for the
 * tombstone of one. It has neither a user nor the cookie of a framework.
 */
export function isLibraryRecord(record: SessionRecord): boolean {
  if (isTombstone(record)) return endingOf(record).isReusable === true
  return record.owner === undefined && !FRAMEWORK_COOKIE.test(record.body)
}
