import {
  applyPatch,
  COOKIE_FIELD,
  diffFields,
  type Fields,
  joinFields,
  type Patch,
  splitFields,
} from './fields.ts'
import type { Owner, SessionRecord } from './record.ts'

/** Idle timeout of a session that has neither `idleTimeoutMs` nor a cookie with an expiry date. */
const IDLE_TIMEOUT_MS_DEFAULT = 86_400_000
/** A touch may be skipped only if it would add less than this share of the session's remaining lifetime. */
const TOUCH_SHARE = 0.1
/** The latest `Date`. Twice that is no safe integer, and a record with such a time could not be decoded. */
const DATE_MS_MAX = 8.64e15

export interface Timeouts {
  readonly idleTimeoutMs: number | undefined
  readonly absoluteTimeoutMs: number | undefined
  readonly touchIntervalMs: number
}

/** A session as one request sees it. */
export interface Snapshot {
  readonly fields: Fields
  readonly cookieExpiresAtMs: number | undefined
  /** The stored body that `fields` was split from, if any. */
  readonly body?: string
  /** Fields that are saved even if they equal those that the request last saw, because it has assigned them since. */
  readonly assigned?: readonly string[] | undefined
}

/** The difference between the session that a request loaded and the one that it saves. */
export interface Change {
  readonly before: Snapshot
  readonly after: Snapshot
  readonly patch: Patch
}

export function changeOf(before: Snapshot, after: Snapshot): Change {
  const patch = diffFields(before.fields, after.fields)
  if (after.assigned) for (const name of after.assigned) patch.set(name, after.fields.get(name))
  return { before, after, patch }
}

export function snapshotOf(record: SessionRecord): Snapshot {
  return { fields: splitFields(record.body), cookieExpiresAtMs: record.cookieExpiresAtMs, body: record.body }
}

/** Creates a record without an owner. */
export function newRecord(snapshot: Snapshot, nowMs: number, timeouts: Timeouts): SessionRecord {
  const { fields, cookieExpiresAtMs } = snapshot
  return {
    createdAtMs: nowMs,
    lastSeenAtMs: nowMs,
    expiresAtMs: expiryOf(nowMs, nowMs, cookieExpiresAtMs, timeouts),
    cookieExpiresAtMs,
    retainUntilMs: 0,
    owner: undefined,
    body: joinFields(fields),
  }
}

/**
 * Applies a request's change to the current record, which other requests may have changed since the load. Without a change
 * it is a touch. Returns `current` itself if no write is needed.
 */
export function updateRecord(
  current: SessionRecord,
  change: Change | undefined,
  nowMs: number,
  timeouts: Timeouts,
): SessionRecord {
  const lastSeenAtMs = Math.max(current.lastSeenAtMs, nowMs)
  const cookieExpiresAtMs = change ? mergeCookieExpiry(current, change) : current.cookieExpiresAtMs
  const expiresAtMs = expiryOf(current.createdAtMs, lastSeenAtMs, cookieExpiresAtMs, timeouts)
  if (!change?.patch.size) {
    const gainMs = expiresAtMs - current.expiresAtMs
    const intervalMs = Math.min(timeouts.touchIntervalMs, (expiresAtMs - nowMs) * TOUCH_SHARE)
    if (gainMs === 0 || (gainMs > 0 && gainMs < intervalMs)) return current
  }
  const body = change?.patch.size ? mergeBody(current.body, change) : current.body
  const { createdAtMs, retainUntilMs, owner } = current
  return { createdAtMs, lastSeenAtMs, expiresAtMs, cookieExpiresAtMs, retainUntilMs, owner, body }
}

function mergeBody(body: string, { before, after, patch }: Change): string {
  return body === before.body ? joinFields(after.fields) : applyPatch(body, patch)
}

/**
 * Returns the owner of a record whose data names the user `key`: the present one, unless the user's index needs a write.
 * An index entry lasts for twice the session's remaining lifetime, so that most touches need not renew it.
 */
export function ownerOf(record: SessionRecord, key: string | undefined, nowMs: number): Owner | undefined {
  if (key === undefined) return undefined
  const { owner, expiresAtMs } = record
  if (owner?.key === key && owner.indexedUntilMs >= expiresAtMs) return owner
  const indexedUntilMs = Math.min(expiresAtMs + (expiresAtMs - nowMs), DATE_MS_MAX)
  return owner?.key === key ? { ...owner, indexedUntilMs } : { key, sinceMs: nowMs, indexedUntilMs }
}

function expiryOf(
  createdAtMs: number,
  lastSeenAtMs: number,
  cookieExpiresAtMs: number | undefined,
  { idleTimeoutMs, absoluteTimeoutMs = Infinity }: Timeouts,
): number {
  const idleMs = idleTimeoutMs ?? (cookieExpiresAtMs === undefined ? IDLE_TIMEOUT_MS_DEFAULT : Infinity)
  return Math.min(lastSeenAtMs + idleMs, createdAtMs + absoluteTimeoutMs, cookieExpiresAtMs ?? Infinity)
}

/**
 * Frameworks move the cookie's date forward on every request. That must not undo a concurrent change of its lifetime, such
 * as "remember me", nor a later request's extension.
 */
function mergeCookieExpiry(current: SessionRecord, { before, after, patch }: Change): number | undefined {
  const [loaded, saved, stored] = [
    before.cookieExpiresAtMs,
    after.cookieExpiresAtMs,
    current.cookieExpiresAtMs,
  ]
  if (patch.has(COOKIE_FIELD)) return saved
  if (saved === loaded) return stored
  if (stored === loaded) return saved
  if (splitFields(current.body).get(COOKIE_FIELD) !== before.fields.get(COOKIE_FIELD)) return stored
  if (loaded === undefined || saved === undefined || saved < loaded) return saved
  return stored === undefined || stored < loaded ? stored : Math.max(saved, stored)
}
