// The life cycle of a session record. Each function takes the stored record and the time, and returns the next record:
// `current` itself if nothing needs to be written, or undefined if the session has ended and the write is refused.
import { hasLibraryData, isLibraryRecord, TOMBSTONE_MS, tombstone } from './ending.ts'
import { applyPatch, EMPTY_BODY, joinFields, type Patch, splitFields } from './fields.ts'
import { generationIn } from './generation.ts'
import { isLive, type SessionRecord } from './record.ts'
import {
  type Change,
  changeOf,
  newRecord,
  ownerOf,
  type Snapshot,
  snapshotOf,
  type Timeouts,
  updateRecord,
} from './update.ts'

/** The application's options, in the form that the transitions need. */
export interface Rules extends Timeouts {
  /** Returns the key of the user that a body names. Throws if `userOf` fails. */
  userKeyIn(body: string): string | undefined
  /** Like `userKeyIn`, for a body that may be older than `userOf`. If that fails on it, the body names no user. */
  storedUserKeyIn(body: string): string | undefined
  /** False if the patch cannot change the user, which saves parsing the body again. */
  affectsUser(patch: Patch): boolean
  /** Throws `SESSION_TOO_LARGE`. */
  checkSize(body: string, previous: string): void
}

/** True if `current` is live, and not another session that was created under the same id since `loaded` was read. */
export function isSameSession(
  current: SessionRecord | undefined,
  loaded: SessionRecord,
  nowMs: number,
): current is SessionRecord {
  return current !== undefined && isLive(current, nowMs) && current.createdAtMs === loaded.createdAtMs
}

/** Restarts the idle timeout. */
export function touchSession(
  current: SessionRecord | undefined,
  nowMs: number,
  rules: Rules,
): SessionRecord | undefined {
  if (current === undefined || !isLive(current, nowMs)) return undefined
  return complete(current, updateRecord(current, undefined, nowMs, rules), nowMs, rules)
}

/** Applies a request's change to the session that it has loaded. */
export function patchSession(
  current: SessionRecord | undefined,
  loaded: SessionRecord,
  change: Change,
  nowMs: number,
  rules: Rules,
): SessionRecord | undefined {
  if (!isSameSession(current, loaded, nowMs) || restoresUser(current.body, change, rules)) return undefined
  return complete(current, updateRecord(current, change, nowMs, rules), nowMs, rules, change.patch)
}

/**
 * Creates a session, or replaces all fields of a live one. A tombstone refuses that, unless a library stores a record of its own
 * again. `isDerived` says that the fields were loaded from this id, so that they are no new record.
 */
export function putSession(
  current: SessionRecord | undefined,
  after: Snapshot,
  isDerived: boolean,
  nowMs: number,
  rules: Rules,
): SessionRecord | undefined {
  if (current && isLive(current, nowMs)) {
    const change = changeOf(snapshotOf(current), after)
    return complete(current, updateRecord(current, change, nowMs, rules), nowMs, rules)
  }
  if (current === undefined || current.retainUntilMs <= nowMs)
    return complete(undefined, newRecord(after, nowMs, rules), nowMs, rules)

  if (isDerived || !isLibraryRecord(current)) return undefined
  const record = { ...newRecord(after, nowMs, rules), retainUntilMs: current.retainUntilMs }
  const next = complete(undefined, record, nowMs, rules)
  return isLibraryRecord(next) ? next : undefined
}

/**
 * The record under the new id of a regeneration: the latest fields of `source` with the request's change. `current` is the result
 * of an earlier attempt, if any.
 */
export function moveSession(
  current: SessionRecord | undefined,
  source: SessionRecord,
  change: Change,
  nowMs: number,
  rules: Rules,
): SessionRecord | undefined {
  if (current && !isLive(current, nowMs)) return undefined

  const body = restoresUser(source.body, change, rules) ? source.body : applyPatch(source.body, change.patch)
  const snapshot = { fields: splitFields(body), cookieExpiresAtMs: change.after.cookieExpiresAtMs }
  const record = newRecord(snapshot, nowMs, rules)
  const { createdAtMs, owner } = current ?? record
  return complete(undefined, { ...record, createdAtMs, owner }, nowMs, rules)
}

/** Replaces the generation `expected` of @fastify/session by a new session under the same id. */
export function replaceGeneration(
  current: SessionRecord | undefined,
  { id, expected }: { readonly id: string; readonly expected: string },
  after: Snapshot,
  nowMs: number,
  rules: Rules,
): SessionRecord | undefined {
  if (!current || !isLive(current, nowMs) || (generationIn(current.body) ?? id) !== expected) return undefined

  // With a later creation time, no request that has loaded the earlier generation can patch this one.
  const createdAtMs = Math.max(nowMs, current.createdAtMs + 1)
  const record = { ...newRecord(after, nowMs, rules), createdAtMs, retainUntilMs: current.retainUntilMs }
  return complete(undefined, record, nowMs, rules)
}

/**
 * The fields with which a request starts a new session after the loaded one has ended: those that it has changed. None if they
 * name the same user, because a change inside `user` is no login.
 */
export function changedFields({ before, after, patch }: Change, rules: Rules): Snapshot {
  const body = applyPatch(EMPTY_BODY, patch)
  const userKey = userKeyOf(before, rules)
  const isSameUser = userKey !== undefined && rules.userKeyIn(body) === userKey
  return { fields: splitFields(isSameUser ? EMPTY_BODY : body), cookieExpiresAtMs: after.cookieExpiresAtMs }
}

/** The key of the user whom a change removes or replaces, if it does. */
export function userRemovedBy({ before, after }: Change, rules: Rules): string | undefined {
  const userKey = userKeyOf(before, rules)
  return userKey !== undefined && rules.userKeyIn(joinFields(after.fields)) !== userKey ? userKey : undefined
}

/** False if a change is certainly neither a login nor a logout. Without a known user, any change may be one. */
export function mayChangeUser(change: Change, rules: Rules): boolean {
  if (userKeyOf(change.before, rules) === undefined) return change.patch.size > 0
  return userRemovedBy(change, rules) !== undefined
}

/**
 * True if a change would bring back the user that the request loaded, whom another request has removed or replaced since. A
 * change inside `user`, such as a refreshed token, is no login.
 */
function restoresUser(body: string, { before, patch }: Change, rules: Rules): boolean {
  if (body === before.body || patch.size === 0 || !rules.affectsUser(patch)) return false
  const userKey = userKeyOf(before, rules)
  return (
    userKey !== undefined &&
    rules.storedUserKeyIn(body) !== userKey &&
    rules.userKeyIn(applyPatch(body, patch)) === userKey
  )
}

function userKeyOf({ fields }: Snapshot, rules: Rules): string | undefined {
  return rules.storedUserKeyIn(joinFields(fields))
}

/** Checks the size of the next record and sets its owner. A record that has expired becomes a tombstone. */
function complete(
  current: SessionRecord | undefined,
  next: SessionRecord,
  nowMs: number,
  rules: Rules,
  patch?: Patch,
): SessionRecord {
  if (next === current) return next
  if (!isLive(next, nowMs)) {
    const retainUntilMs = Math.max(next.retainUntilMs, nowMs + TOMBSTONE_MS)
    return tombstone(retainUntilMs, hasLibraryData(next) ? { isReusable: true } : {})
  }

  const isChanged = next.body !== current?.body
  if (isChanged) rules.checkSize(next.body, current?.body ?? EMPTY_BODY)

  const needsUser = isChanged && (patch === undefined || rules.affectsUser(patch))
  const owner = ownerOf(next, needsUser ? rules.userKeyIn(next.body) : next.owner?.key, nowMs)
  return owner === next.owner ? next : { ...next, owner }
}
